package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"observer-patch/internal/errkind"
)

// ActAsOwner drops root's rights for good: the process continues as the user who owns the Kafka home. Whatever
// that user prepared there, it can reach nothing that he could not reach himself.
func (h *Home) ActAsOwner() error {
	info, err := h.root.Stat(".")
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	uid, gid := owner(info)
	return become(uid, gid, nil)
}

// DropPrivileges drops root's rights for good: the process continues as a user, who is given by name or number.
func DropPrivileges(name string) error {
	u, err := user.Lookup(name)
	if err != nil {
		u, err = user.LookupId(name)
	}
	if _, number := strconv.ParseUint(name, 10, 31); err != nil && number == nil {
		u, err = &user.User{Uid: name, Gid: name}, nil // containers have users that only have a number
	}
	if err != nil {
		return errkind.Invalid.Errorf("no such user: %s", name)
	}
	uid, uerr := strconv.Atoi(u.Uid)
	gid, gerr := strconv.Atoi(u.Gid)
	if err := errors.Join(uerr, gerr); err != nil || uid == os.Geteuid() {
		return err
	}
	if os.Geteuid() != 0 {
		return errkind.Invalid.Errorf("only root can act as another user: run this as root or as %s", name)
	}
	var groups []int
	ids, _ := u.GroupIds() // a user that only has a number is in no further group
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil {
			groups = append(groups, n)
		}
	}
	return become(uid, gid, groups)
}

// become changes the user and the groups of the whole process. The kernel takes the capabilities away with user 0, and
// keeps the new user from tracing the process.
func become(uid, gid int, groups []int) error {
	if uid == 0 {
		return nil
	}
	err := syscall.Setgroups(groups)
	if err == nil {
		err = syscall.Setgid(gid)
	}
	if err == nil {
		err = syscall.Setuid(uid)
	}
	if err != nil {
		return fmt.Errorf("continue as user %d, who owns the files: %w; run this as that user", uid, err)
	}
	if syscall.Setuid(0) == nil {
		return errors.New("could not drop root's rights; run this as the user who owns the files")
	}
	return nil
}

// checkRights refuses a home that belongs to somebody else, and for root one that others can write to: they could
// exchange files while root works on them.
func (h *Home) checkRights() error {
	for _, name := range []string{".", "libs", keptDir} {
		info, err := h.root.Stat(name)
		if errors.Is(err, fs.ErrNotExist) && name == keptDir {
			continue
		}
		if err != nil {
			return err
		}
		if err := h.checkOwner(name); err != nil {
			return err
		}
		if os.Geteuid() == 0 && info.Mode().Perm()&0o022 != 0 {
			return refused("%s can be written by others than root (%s); remove that permission with 'chmod go-w', or "+
				"give the whole Kafka home to one user", h.path(name), info.Mode().Perm())
		}
	}
	return nil
}

// checkOwner refuses a file that belongs to another user than the one who runs this.
func (h *Home) checkOwner(name string) error {
	info, err := h.root.Stat(name)
	if err != nil {
		return err
	}
	if uid, _ := owner(info); uid != os.Geteuid() {
		return refused("%s belongs to user %d, but this runs as user %d; give the whole Kafka home to one user, and "+
			"run this as that user or as root", h.path(name), uid, os.Geteuid())
	}
	return nil
}

func owner(info fs.FileInfo) (uid, gid int) {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid), int(s.Gid)
	}
	return -1, -1
}
