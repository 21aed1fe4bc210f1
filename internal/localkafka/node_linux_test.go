package localkafka

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
)

func TestPauseWaitsForTheStop(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sleep", "3600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // like a node
	require.NoError(t, cmd.Start())
	n := &Node{cmd: cmd, exited: make(chan struct{})}
	process, err := procfs.NewProc(n.PID())
	require.NoError(t, err)

	for range 200 {
		require.NoError(t, n.Resume())
		require.NoError(t, n.Pause())

		stat, err := process.Stat()
		require.NoError(t, err)
		require.Equal(t, "T", stat.State)
	}
	require.NoError(t, n.Pause(), "the process has stopped already")

	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	require.NoError(t, n.Pause(), "the process has just exited")
}
