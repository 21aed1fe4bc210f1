//go:build !linux

package toolchain

import "syscall"

// Attributes returns attributes that start a command in its own process group. The argument, which requests a sandbox,
// is ignored, because the sandbox exists only on Linux.
func Attributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
