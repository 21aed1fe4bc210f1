//go:build !linux

package toolchain

import (
	"os"
	"syscall"
)

// confine drops no privileges: the sandbox requires Linux.
func confine(Command) (*syscall.Credential, []string, error) {
	kept := []string{RightToWrite, RightToConnect}
	if os.Geteuid() == 0 {
		kept = append(kept, RightsOfRoot)
	}
	return nil, kept, nil
}
