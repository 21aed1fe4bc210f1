package toolchain

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// Attributes returns the attributes of a command in a group of its own. The kernel ends it when this process dies, even by
// kill -9, because the next run may remove what the command writes into. The kernel does so as soon as the thread dies that
// started the command. So keep that thread, as Run does.
//
// A confined command has a session of its own as well, so no terminal: it could type commands there, for this process's
// user. With a process namespace, the kernel also ends everything that it leaves running.
func Attributes(confined bool) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setpgid: !confined, Setsid: confined, Pdeathsig: syscall.SIGKILL}
	if confined && capable(1<<unix.CAP_SYS_ADMIN) {
		attr.Cloneflags = syscall.CLONE_NEWPID
	}
	return attr
}
