package localkafka

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCountLinesFromOffset(t *testing.T) {
	n := &Node{ID: 1, Dir: t.TempDir()}
	end := int64(len("old word\n"))
	require.NoError(t, os.WriteFile(filepath.Join(n.Dir, "node.log"), []byte("old word\n"), 0o644))
	count := func(from int64, text string) int {
		lines, err := n.CountLines(from, text)
		require.NoError(t, err)
		return lines
	}
	require.Zero(t, count(end, "word"))
	require.Equal(t, 1, count(0, "word"))
	require.NoError(t, os.WriteFile(filepath.Join(n.Dir, "node.log"), []byte("old word\nhalf a wor"), 0o644))
	require.Zero(t, count(end, "half"), "a line without an end is still being written")
}

func TestPortsUnique(t *testing.T) {
	p, err := newPorts()
	require.NoError(t, err)
	defer p.release()
	q, err := newPorts()
	require.NoError(t, err)
	defer q.release()
	seen := map[int]bool{}
	for range 50 {
		for _, from := range []*ports{p, q} {
			port, err := from.reserve()
			require.NoError(t, err)
			require.False(t, seen[port], "port %d twice", port)
			seen[port] = true
		}
	}
}

// LiveBrokers lists the longest-running broker first.
func TestLiveBrokersOrder(t *testing.T) {
	c := &Cluster{byID: map[int32]*Node{}}
	began := time.Now()
	for id, since := range []time.Duration{1: 3, 2: 1, 3: 2} {
		if id > 0 {
			n := &Node{ID: int32(id), role: roleBroker, cmd: &exec.Cmd{}, exited: make(chan struct{}), since: began.Add(since)}
			c.Nodes = append(c.Nodes, n)
			c.byID[n.ID] = n
		}
	}
	require.Equal(t, []int32{2, 3, 1}, c.LiveBrokers())
}
