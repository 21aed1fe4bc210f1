package bundle

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/outdir"
)

// Write writes rendered files to dir, which must pass [CheckDir]. If signingKey is not empty, it is the path of an SSH
// key with which to sign SHA256SUMS. On error, dir is left unchanged.
func Write(ctx context.Context, dir string, files map[string][]byte, signingKey string) error {
	return outdir.Write(ctx, dir, requireBundle(dir), func(tmp string) error {
		for name, content := range files {
			if err := os.WriteFile(filepath.Join(tmp, name), content, 0o644); err != nil {
				return err
			}
		}

		if signingKey != "" {
			if err := SignFile(ctx, filepath.Join(tmp, SumsFile), signingKey); err != nil {
				return err
			}
		}
		return syncFiles(tmp)
	})
}

// CheckDir refuses an output directory unless it is missing, empty, or holds an earlier bundle and nothing else.
func CheckDir(dir string) error { return outdir.Check(dir, requireBundle(dir)) }

func requireBundle(dir string) func() error {
	return func() error {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}

		// If SHA256SUMS is unreadable, listed is empty, so the loop below refuses to overwrite any file.
		text, _ := os.ReadFile(filepath.Join(dir, SumsFile))
		listed, _ := readSums(text)
		for _, e := range entries {
			name := e.Name()
			ours := listed[name] != "" || name == SumsFile || name == SignatureFile || outdir.IsTemp(e)
			if !ours || listed[ProvenanceFile] == "" {
				return errkind.Refused.Errorf(
					"output %s contains %s, which is not a bundle's file; move it away, or choose another directory",
					dir, name)
			}
		}
		return nil
	}
}

// syncFiles makes the files in dir world-readable, regardless of the umask, and flushes them to disk.
func syncFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		file := filepath.Join(dir, e.Name())
		err = cmp.Or(err, os.Chmod(file, 0o644), outdir.Sync(file))
	}
	return err
}
