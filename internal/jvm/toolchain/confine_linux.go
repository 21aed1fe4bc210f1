package toolchain

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

// Under root, each sandboxed command runs with a random user ID from systemd's dynamic range, so that other
// processes cannot write to its output.
const (
	firstUser = 61184
	lastUser  = 65519
)

// confine drops privileges on the calling thread, for the command to inherit. It returns the credentials to run
// with (nil for the current user), and the privileges that it could not drop.
//
// Landlock and seccomp need neither privileges nor namespaces, so they also work in containers.
func confine(c Command) (user *syscall.Credential, retained []string, err error) {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, nil, fmt.Errorf("prctl: %w", err)
	}

	// The calling thread shares the command's sandbox, so Landlock alone would let the command reach this process's
	// memory and environment through that thread.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return nil, nil, fmt.Errorf("prctl: %w", err)
	}

	if os.Geteuid() == 0 {
		id := firstUser + rand.IntN(lastUser-firstUser+1)
		if mayChangeUser() && c.runsAsAnyUser() && chownTree(c.Writable, id) == nil {
			user = &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}
		} else {
			retained = append(retained, PrivilegeRoot)
		}
	}

	restricted, err := restrictFiles(c.Writable, c.Secrets)
	if err != nil {
		return nil, nil, err
	}
	isolated := c.Network != Loopback || isolateNetwork() == nil
	filtered := filterSystemCalls(c.Network) == nil
	if !filtered || !restricted {
		retained = append(retained, PrivilegeWrite)
	}
	if !filtered || !isolated {
		retained = append(retained, PrivilegeNetwork)
	}

	switch {
	case len(c.Secrets) == 0:
		return user, retained, nil
	case slices.Contains(retained, PrivilegeWrite):
		return nil, nil, fmt.Errorf("%w: it needs Linux 5.13 or later, with Landlock and seccomp enabled", ErrUnconfined)
	case slices.Contains(retained, PrivilegeRoot):
		return nil, nil, fmt.Errorf("%w: to drop root, it needs permission to switch users, and a JDK and TMPDIR "+
			"that other users can access", ErrUnconfined)
	}
	return user, retained, checkHidden(c.Secrets)
}

// mayChangeUser reports whether this process can start another one as any user.
func mayChangeUser() bool {
	return capable(1<<unix.CAP_CHOWN | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID)
}

// capable reports whether this process has all capabilities in the bit mask need.
func capable(need uint32) bool {
	h := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var have [2]unix.CapUserData
	return unix.Capget(&h, &have[0]) == nil && have[0].Effective&need == need
}

// restrictFiles uses Landlock to restrict writes to one directory and /dev/null, and to deny reading the secrets. It
// returns false if Landlock is unavailable.
func restrictFiles(below string, secrets []string) (restricted bool, err error) {
	abi, _ := ll.LandlockGetABIVersion()
	if abi < 1 { // the kernel lacks Landlock, or has it disabled
		return false, nil
	}

	// The library's best-effort mode is not used, because it would restrict nothing on version 1 of the ABI.
	// Versions after 2 are not needed, because of [denyTruncation]. The sandbox is thus the same from Linux 5.19 on.
	config := []landlock.Config{landlock.V1, landlock.V2}[min(abi, 2)-1]
	config.HandledAccessFS &^= ll.AccessFSExecute | ll.AccessFSReadDir
	if len(secrets) == 0 {
		config.HandledAccessFS &^= ll.AccessFSReadFile
	}

	ruleset, flags, err := config.NewRulesetFD(
		landlock.PathAccess(config.HandledAccessFS, below),
		landlock.RWFiles(os.DevNull),
		landlock.ROFiles(allExcept(secrets)...).IgnoreIfMissing(),
	)
	if err != nil {
		return false, fmt.Errorf("create a Landlock ruleset: %w", err)
	}
	defer unix.Close(ruleset)

	// Unlike config.Restrict, this affects only the calling thread.
	if err := ll.LandlockRestrictSelf(ruleset, flags); err != nil {
		return false, fmt.Errorf("apply a Landlock ruleset: %w", err)
	}
	return true, nil
}

// isolateNetwork moves the calling thread into a new network namespace that has only a loopback interface.
func isolateNetwork() error {
	if !capable(1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN) {
		return unix.EPERM
	}
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}

	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}

	loopback.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, loopback)
}

// runsAsAnyUser reports whether a user who owns only c.Writable can access all files that the command needs.
func (c Command) runsAsAnyUser() bool {
	for _, path := range append([]string{c.Path, c.Dir, filepath.Dir(c.Writable)}, c.Reads...) {
		if !strings.HasPrefix(path+"/", c.Writable+"/") && !worldAccessible(path) {
			return false
		}
	}
	return true
}

// chownTree changes the owner of a directory and its contents, without following symbolic links.
func chownTree(dir string, id int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, id, id)
	})
}
