package toolchain

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// allExcept returns paths that together cover every file except the secrets. This is needed because Landlock has allow
// rules but no deny rules. For the secret /home/me/key, the result lists the other entries of /, /home and /home/me. If
// there are no secrets, it returns nil.
func allExcept(secrets []string) []string {
	leadsToSecret := map[string]bool{}
	for _, secret := range secrets {
		for path := secret; !leadsToSecret[path]; path = filepath.Dir(path) {
			leadsToSecret[path] = true
		}
	}

	var others []string
	for dir := range leadsToSecret {
		entries, _ := os.ReadDir(dir) // on error, the directory's files are not allowed
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			info, err := entry.Info() // on error, as for a stale mount, the entry is not allowed
			if err == nil && !leadsToSecret[path] && info.Mode().Type() != fs.ModeSymlink {
				others = append(others, path)
			}
		}
	}
	return others
}

// checkHidden returns an error if the calling thread, which is already sandboxed, could still read a secret.
func checkHidden(secrets []string) error {
	for _, secret := range secrets {
		info, err := os.Stat(secret)
		if err != nil {
			return err
		}
		if info.Sys().(*syscall.Stat_t).Nlink > 1 {
			return fmt.Errorf("%w: %s has another hard link", ErrUnconfined, secret)
		}
		if isInherited(info) {
			return fmt.Errorf("%w: %s was passed as an open file descriptor", ErrUnconfined, secret)
		}
		if _, err := os.ReadFile(secret); err == nil {
			return fmt.Errorf("%w: %s stays readable, perhaps because it is mounted twice", ErrUnconfined, secret)
		}
	}
	return nil
}

// isInherited reports whether a child process would start with the file open, as after the shell's 3<key.
func isInherited(file fs.FileInfo) bool {
	descriptors, _ := filepath.Glob("/proc/self/fd/*") // the pattern is well formed
	for _, descriptor := range descriptors {
		open, err := os.Stat(descriptor)
		if err != nil || !os.SameFile(open, file) {
			continue
		}

		number, _ := strconv.Atoi(filepath.Base(descriptor))
		flags, err := unix.FcntlInt(uintptr(number), unix.F_GETFD, 0)
		if err == nil && flags&unix.FD_CLOEXEC == 0 {
			return true
		}
	}
	return false
}
