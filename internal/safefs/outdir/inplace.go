package outdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// needsInPlace reports whether dir exists and must be filled in place instead of being replaced by a rename; see
// [Write].
func needsInPlace(dir string) (bool, error) {
	info, err := os.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	entries, err := os.ReadDir(dir)
	link := info.Mode()&fs.ModeSymlink != 0
	if link && errors.Is(err, fs.ErrNotExist) {
		return false, errors.New("the target of this symbolic link does not exist; create it or remove the link")
	}
	if err != nil {
		return false, err
	}

	parent, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return false, err
	}

	mounted := info.Sys().(*syscall.Stat_t).Dev != parent.Sys().(*syscall.Stat_t).Dev || isMountRoot(dir)
	inUse := slices.ContainsFunc(entries, IsTemp) // another run is writing to dir in place
	return len(entries) == 0 || link || mounted || inUse || containsWorkingDir(dir), nil
}

// containsWorkingDir reports whether path is the working directory or one of its ancestors.
func containsWorkingDir(path string) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return false
	}

	wd, err := syscall.Getwd() // unlike os.Getwd, without symbolic links
	if err != nil {
		return false
	}

	for ; ; wd = filepath.Dir(wd) {
		if ancestor, err := os.Stat(wd); err == nil && os.SameFile(info, ancestor) {
			return true
		}
		if wd == filepath.Dir(wd) {
			return false
		}
	}
}

// replaceContents replaces the entries of dir by those of tmp, a temporary directory in dir. On error, it restores
// the old entries. The caller holds the lock on dir.
func replaceContents(tmp, dir string) error {
	old, err := os.MkdirTemp(dir, tempPrefix+"*")
	if err != nil {
		return err
	}

	var log renameLog
	err = log.moveEntries(dir, old)
	if err == nil {
		err = log.moveEntries(tmp, dir)
	}
	if err != nil {
		if undoErr := log.undo(); undoErr != nil {
			return fmt.Errorf("%w; recover the previous contents from %s before the next run: %w", err, old, undoErr)
		}
	}
	return errors.Join(err, os.RemoveAll(old))
}

// renameLog records completed renames so that they can be undone.
type renameLog []rename

type rename struct {
	from string
	to   string
}

// moveEntries moves the entries of src into dst. Directories on the path to the working directory stay where they
// are; only their entries move.
func (l *renameLog) moveEntries(src, dst string) error {
	entries, err := contents(src)
	if err != nil {
		return err
	}

	for _, e := range entries {
		from := filepath.Join(src, e.Name())
		to := filepath.Join(dst, e.Name())
		if e.IsDir() && (containsWorkingDir(from) || containsWorkingDir(to)) {
			if err := os.MkdirAll(to, 0o755); err != nil {
				return err
			}
			if err := l.moveEntries(from, to); err != nil {
				return err
			}
			continue
		}

		if err := os.Rename(from, to); err != nil {
			return err
		}
		*l = append(*l, rename{from: from, to: to})
	}
	return nil
}

func (l renameLog) undo() (err error) {
	for _, r := range slices.Backward(l) {
		err = errors.Join(err, os.Rename(r.to, r.from))
	}
	return err
}
