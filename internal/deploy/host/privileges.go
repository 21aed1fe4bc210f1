package host

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"observer-patch/internal/errkind"
)

// ActAsOwner permanently switches a root process to the user who owns the Kafka home. Otherwise that user could place
// links or files in the home that make this process act with root's privileges. It is a no-op if the process is not
// root.
func (h *Home) ActAsOwner() error {
	info, err := h.home.Stat(".")
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	uid, gid := owner(info)
	return setCredentials(uid, gid, nil)
}

// dropPrivileges permanently switches the process to a user, given by name or UID. The error is [errkind.Invalid] if
// the user is unknown or the switch requires root.
func dropPrivileges(name string) error {
	u, err := lookUpUser(name)
	if err != nil {
		return err
	}

	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil || uid == os.Geteuid() {
		return err
	}
	if os.Geteuid() != 0 {
		return errkind.Invalid.Errorf("only root can act as another user: run this as root or as %s", name)
	}

	var groups []int
	ids, _ := u.GroupIds() // a user without a passwd entry has no supplementary groups
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil {
			groups = append(groups, n)
		}
	}
	return setCredentials(uid, gid, groups)
}

func lookUpUser(name string) (*user.User, error) {
	if u, err := user.Lookup(name); err == nil {
		return u, nil
	}
	if u, err := user.LookupId(name); err == nil {
		return u, nil
	}

	// Container users often have no passwd entry.
	if _, err := strconv.ParseUint(name, 10, 31); err == nil {
		return &user.User{Uid: name, Gid: name}, nil
	}
	return nil, errkind.Invalid.Errorf("no such user: %s", name)
}

// setCredentials sets the UID, GID and groups of all threads. Leaving UID 0 clears the capabilities and blocks ptrace
// by the new user.
func setCredentials(uid, gid int, groups []int) error {
	if uid == 0 {
		return nil
	}

	if err := setIDs(uid, gid, groups); err != nil {
		return fmt.Errorf("switch to user %d, who owns the files: %w; run this as that user", uid, err)
	}

	if syscall.Setuid(0) == nil {
		return errors.New("could not drop root privileges; run this as the user who owns the files")
	}
	return nil
}

// checkPermissions refuses a home owned by another user. As root it also refuses a group- or world-writable home, where
// files could be swapped concurrently.
func (h *Home) checkPermissions() error {
	home, homeErr := h.home.Stat(".")
	libs, libsErr := h.root.Stat(".")
	if err := errors.Join(homeErr, libsErr); err != nil {
		return err
	}
	if err := cmp.Or(checkDirectory(h.Dir, home), checkDirectory(h.Libs, libs)); err != nil {
		return err
	}

	backups, err := h.root.Stat(backupDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return checkDirectory(h.path(backupDir), backups)
}

func checkDirectory(path string, info fs.FileInfo) error {
	if err := checkOwnerOf(path, info); err != nil {
		return err
	}
	if os.Geteuid() == 0 && info.Mode().Perm()&0o022 != 0 {
		return refusef("%s is writable by non-root users (%s); remove that permission with 'chmod go-w', or "+
			"chown the entire Kafka home to one user", path, info.Mode().Perm())
	}
	return nil
}

// checkOwner refuses a file below libs that the effective user does not own.
func (h *Home) checkOwner(name string) error {
	info, err := h.root.Stat(name)
	if err != nil {
		return err
	}
	return checkOwnerOf(h.path(name), info)
}

func checkOwnerOf(path string, info fs.FileInfo) error {
	if uid, _ := owner(info); uid != os.Geteuid() {
		return refusef("%s belongs to user %d, but this runs as user %d; chown the entire Kafka home to one user, and "+
			"run this as that user or as root", path, uid, os.Geteuid())
	}
	return nil
}

func owner(info fs.FileInfo) (uid, gid int) {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid), int(s.Gid)
	}
	return -1, -1
}

// setIDs sets the groups, the GID and the UID. The UID comes last, because the other two calls require root.
func setIDs(uid, gid int, groups []int) error {
	if err := syscall.Setgroups(groups); err != nil {
		return err
	}
	if err := syscall.Setgid(gid); err != nil {
		return err
	}
	return syscall.Setuid(uid)
}

// ActAsBroker switches from root to the user that the broker probably runs as. That is asUser if it is set, and
// otherwise the owner of the home. If root owns the home, it is the user of the running broker. ActAsBroker returns the
// path of the broker's observer.ids file.
func (h *Home) ActAsBroker(procDir, asUser string) (idsFile string, err error) {
	broker, brokersFile := h.Broker(procDir, IDsFileVariable)
	idsFile = cmp.Or(os.Getenv(IDsFileVariable), brokersFile, DefaultIDsFile)
	if asUser != "" {
		return idsFile, dropPrivileges(asUser)
	}
	if err := h.ActAsOwner(); err != nil {
		return "", err
	}
	if os.Geteuid() == 0 && broker != nil { // root owns the home
		return idsFile, dropPrivileges(strconv.Itoa(broker.UID))
	}
	return idsFile, nil
}
