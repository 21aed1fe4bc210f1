//go:build !linux

package outdir

import (
	"errors"
	"io/fs"
	"os"
)

// exchange moves tmp to dir. If dir exists, the two are swapped, though not atomically.
func exchange(tmp, dir string) error {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return os.Rename(tmp, dir)
	}
	return renameAside(tmp, dir)
}

// isMountRoot always returns false. These systems have no bind mounts, so the caller's comparison of device numbers
// already detects every mount point.
func isMountRoot(string) bool { return false }
