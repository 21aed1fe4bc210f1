package toolchain

import (
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A filter is a part of a seccomp program. It either decides on a system call, or continues with the next part.
type filter []unix.SockFilter

// The instructions of classic BPF that the filters use. A jump skips Jt instructions if its condition holds, and Jf
// otherwise.
const (
	load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	and     = unix.BPF_ALU | unix.BPF_AND | unix.BPF_K
	equal   = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	atLeast = unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K
	ret     = unix.BPF_RET | unix.BPF_K
)

// The offsets in struct seccomp_data (linux/seccomp.h). Each argument takes 8 bytes.
const (
	numberOffset    = 0
	archOffset      = 4
	argumentsOffset = 16
)

// filterSystemCalls makes the system calls fail with which the calling thread could open a socket that network does not
// allow, or truncate a file that it cannot open for writing.
func filterSystemCalls(network Network) error {
	arch, ok := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	if !ok {
		return unix.ENOTSUP
	}

	all := slices.Concat(
		denyOtherABIs(arch),
		onCall(unix.SYS_IO_URING_SETUP, fail(unix.EACCES)), // its operations would bypass the filter
		denySockets(network),
		denyTruncation(),
		filter{{Code: ret, K: unix.SECCOMP_RET_ALLOW}},
	)
	program := unix.SockFprog{Len: uint16(len(all)), Filter: &all[0]}
	return unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)), 0, 0)
}

// denyOtherABIs rejects 32-bit system calls, because they have other numbers.
func denyOtherABIs(arch uint32) filter {
	const x32 = 0x40000000
	return filter{
		{Code: load, K: archOffset},
		{Code: equal, K: arch, Jf: 2},
		{Code: load, K: numberOffset},
		{Code: atLeast, K: x32, Jf: 1},
		fail(unix.EACCES),
	}
}

func denySockets(network Network) filter {
	if network == NoNetwork {
		return onCall(unix.SYS_SOCKET, fail(unix.EACCES))
	}
	return onCall(unix.SYS_SOCKET, filter{
		{Code: load, K: argumentsOffset},
		{Code: equal, K: unix.AF_INET, Jt: 3},
		{Code: equal, K: unix.AF_INET6, Jt: 2},
		{Code: equal, K: unix.AF_NETLINK, Jt: 1}, // getaddrinfo uses netlink to list interfaces
		fail(unix.EACCES),
	}...)
}

// denyTruncation rejects the ways to truncate a file without opening it for writing, which Landlock does not restrict
// before Linux 6.2. See "Truncating files" in landlock(7).
func denyTruncation() filter {
	open := func(number, flagsArgument uint32) filter {
		return onCall(number, filter{
			{Code: load, K: argumentsOffset + 8*flagsArgument},
			{Code: and, K: unix.O_TRUNC | unix.O_ACCMODE},
			{Code: equal, K: unix.O_TRUNC | unix.O_RDONLY, Jt: 1},
			{Code: equal, K: unix.O_TRUNC | unix.O_ACCMODE, Jf: 1}, // opens for neither reading nor writing
			fail(unix.EACCES),
		}...)
	}

	rules := slices.Concat(
		onCall(unix.SYS_TRUNCATE, fail(unix.EACCES)),
		onCall(unix.SYS_OPENAT2, fail(unix.ENOSYS)), // a filter cannot read its flags; callers fall back to openat
		open(unix.SYS_OPENAT, 2),
		open(unix.SYS_OPEN_BY_HANDLE_AT, 2),
	)
	if runtime.GOARCH == "amd64" {
		const sysOpen = 2 // arm64 has no such call
		rules = append(rules, open(sysOpen, 1)...)
	}
	return rules
}

// onCall runs the instructions only for the system call with the given number.
func onCall(number uint32, instructions ...unix.SockFilter) filter {
	return append(filter{
		{Code: load, K: numberOffset},
		{Code: equal, K: number, Jf: uint8(len(instructions))},
	}, instructions...)
}

func fail(errno unix.Errno) unix.SockFilter {
	return unix.SockFilter{Code: ret, K: unix.SECCOMP_RET_ERRNO | uint32(errno)}
}
