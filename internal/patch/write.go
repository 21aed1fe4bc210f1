package patch

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"observer-patch/internal/errkind"
)

// Write copies fsys to the empty directory dir, with the patch applied. It skips .git directories. Special files, and
// symbolic links that point outside the tree, are [errkind.Refused].
func (t Tree) Write(ctx context.Context, fsys fs.FS, dir string) error {
	changed := map[string][]byte{}
	for _, f := range t.Files {
		changed[f.Path] = f.After
	}

	err := fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}

		to := filepath.Join(dir, filepath.FromSlash(name))
		switch {
		case d.IsDir() && d.Name() == ".git":
			return fs.SkipDir
		case d.IsDir():
			return nil
		case d.Type()&fs.ModeSymlink != 0:
			return copyLink(fsys, name, to)
		case !d.Type().IsRegular():
			return errkind.Refused.Errorf("refused: %s is a %s; expected files, directories and links", name, d.Type())
		}

		info, err := d.Info()
		if err != nil {
			return err
		}

		text, ours := changed[name]
		delete(changed, name)
		if !ours {
			if text, err = fs.ReadFile(fsys, name); err != nil {
				return err
			}
		} else if len(text) == 0 { // deleted
			return nil
		}
		return writeFile(to, text, info.Mode().Perm())
	})

	for name, text := range changed { // the remaining files are new
		err = cmp.Or(err, writeFile(filepath.Join(dir, filepath.FromSlash(name)), text, 0o644))
	}
	return err
}

func writeFile(to string, text []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.WriteFile(to, text, mode)
}

func copyLink(fsys fs.FS, name, to string) error {
	target, err := fs.ReadLink(fsys, name)
	if err != nil {
		return err
	}
	if path.IsAbs(target) || !fs.ValidPath(path.Join(path.Dir(name), target)) {
		return errkind.Refused.Errorf("refused: the link %s leads out of the tree, to %s", name, target)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.Symlink(target, to)
}
