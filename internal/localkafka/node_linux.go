package localkafka

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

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
