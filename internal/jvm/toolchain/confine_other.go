//go:build !linux

package toolchain

import (
	"fmt"
	"os"
	"syscall"
)

// confine drops no privileges: the sandbox requires Linux.
func confine(c Command) (*syscall.Credential, []string, error) {
	if len(c.Secrets) > 0 {
		return nil, nil, fmt.Errorf("%w: it needs Linux", ErrUnconfined)
	}

	retained := []string{PrivilegeWrite, PrivilegeNetwork}
	if os.Geteuid() == 0 {
		retained = append(retained, PrivilegeRoot)
	}
	return nil, retained, nil
}
