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

// isMountRoot reports false: without bind mounts, the device number identifies every mount point.
func isMountRoot(string) bool { return false }
