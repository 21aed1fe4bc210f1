//go:build !linux

package toolchain

import "syscall"

// Attributes returns attributes that start a command in its own process group.
func Attributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
