package localkafka

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// dropDACOverride makes children subject to file permissions even as root, so that an unreadable observer ids file
// can be tested.
func dropDACOverride() error {
	if os.Geteuid() != 0 {
		return nil
	}
	for _, c := range []uintptr{unix.CAP_DAC_OVERRIDE, unix.CAP_DAC_READ_SEARCH} {
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil {
			return fmt.Errorf("drop capability %d from the bounding set: %w", c, err)
		}
	}
	return nil
}

// awaitStopped waits until a child has stopped or exited. It leaves the exit status to [os/exec.Cmd.Wait].
func awaitStopped(pid int) error {
	for {
		err := unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
		if err == nil || errors.Is(err, unix.ECHILD) {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("wait until process %d has stopped: %w", pid, err)
		}
	}
}
