//go:build !linux

package toolchain

import (
	"os"
	"syscall"
)

// confine drops no privileges: the sandbox requires Linux.
func confine(Command) (*syscall.Credential, []string, error) {
	retained := []string{PrivilegeWrite, PrivilegeNetwork}
	if os.Geteuid() == 0 {
		retained = append(retained, PrivilegeRoot)
	}
	return nil, retained, nil
}
