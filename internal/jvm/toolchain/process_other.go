//go:build !linux

package toolchain

import "syscall"

// Attributes returns the attributes of a command in a group of its own.
func Attributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
