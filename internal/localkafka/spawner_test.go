package localkafka

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSpawnerProcessGroup(t *testing.T) {
	c := &Cluster{spawner: newSpawner()}
	defer c.Close()
	cmd := exec.Command("sleep", "60")
	require.NoError(t, c.Spawn(cmd))
	group, err := syscall.Getpgid(cmd.Process.Pid)
	require.NoError(t, err)
	require.Equal(t, cmd.Process.Pid, group)
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
}

// The test re-executes itself as a parent process that starts a child, and then kills the parent with SIGKILL.
func TestSpawnerParentDeath(t *testing.T) {
	if os.Getenv("LAB_OF_THE_TEST") == "1" {
		c := &Cluster{spawner: newSpawner()}
		cmd := exec.Command("sleep", "600")
		require.NoError(t, c.Spawn(cmd))
		_, err := os.Stdout.WriteString(strconv.Itoa(cmd.Process.Pid) + "\n")
		require.NoError(t, err)
		select {}
	}
	lab := exec.Command(os.Args[0], "-test.run=^TestSpawnerParentDeath$")
	lab.Env = append(os.Environ(), "LAB_OF_THE_TEST=1")
	out, err := lab.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, lab.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	child, err := strconv.Atoi(line[:len(line)-1])
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(child, 0), "the child runs")
	require.NoError(t, lab.Process.Kill())
	require.Error(t, lab.Wait())
	// The orphan is a zombie until it is reaped.
	require.Eventually(t, func() bool { return hasExited(child) }, 5*time.Minute, 10*time.Millisecond)
}

func hasExited(pid int) bool {
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return true
	}
	// The format is "pid (comm) state", and this comm has no parentheses.
	for i, c := range stat {
		if c == ')' {
			return stat[i+2] == 'Z'
		}
	}
	return false
}
