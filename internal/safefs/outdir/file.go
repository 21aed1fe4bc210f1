package outdir

import (
	"os"

	"observer-patch/internal/errkind"

	"github.com/google/renameio/v2"
)

// CheckFile returns an error with errkind.Refused if path is a link or a special file. Output files are renamed into
// place, which would destroy a symbolic link, a named pipe or a device such as /dev/null.
func CheckFile(path string) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return errkind.Refused.Errorf("output %s is a symbolic link or special file; use a regular file or a new one", path)
	}
	return nil
}

// WriteFile atomically writes an output file. The path must pass [CheckFile].
func WriteFile(path string, data []byte) error {
	if err := CheckFile(path); err != nil {
		return err
	}
	return renameio.WriteFile(path, data, 0o644)
}
