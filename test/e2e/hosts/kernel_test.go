//go:build linux

package hosts

import (
	"errors"
	"os/exec"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A kernel is the answer of an older Linux to the query for the version of Landlock. A program then requests only the
// restrictions of that version, and the real kernel enforces them as the older one would.
type kernel struct {
	version int64
	errno   unix.Errno
}

var (
	thisKernel      = kernel{}
	withoutLandlock = kernel{errno: unix.ENOSYS}
	linux513        = kernel{version: 1}
	linux61         = kernel{version: 2}
)

// run runs cmd, and answers the queries of all its processes. See seccomp_unotify(2).
func (k kernel) run(cmd *exec.Cmd) error {
	if k == thisKernel {
		return cmd.Run()
	}

	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the filtered thread exits with this goroutine
		listener, err := interceptQueries()
		if err == nil {
			go k.answer(listener)
			err = cmd.Run()
		}
		result <- err
	}()
	return <-result
}

// interceptQueries returns a file descriptor that receives the queries of the calling thread and its descendants.
func interceptQueries() (uintptr, error) {
	const number, thirdArgument = 0, 32 // offsets in struct seccomp_data
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_ABS, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_LANDLOCK_CREATE_RULESET, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_ABS, K: thirdArgument},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.LANDLOCK_CREATE_RULESET_VERSION, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

// answer answers queries until all filtered threads have exited.
func (k kernel) answer(listener uintptr) {
	defer unix.Close(int(listener))
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); errors.Is(err, unix.EINTR) {
			continue
		}
		if events[0].Revents&unix.POLLIN == 0 {
			return
		}

		// These calls fail if a signal has interrupted the query, which is then repeated.
		var query struct {
			id uint64
			_  [72]byte
		}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&query)))
		reply := struct {
			id       uint64
			value    int64
			errno, _ int32
		}{id: query.id, value: k.version, errno: -int32(k.errno)}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&reply)))
	}
}
