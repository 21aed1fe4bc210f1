package localkafka

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPortsUnique(t *testing.T) {
	seen := map[int]bool{}
	for range 300 {
		port, release, err := ReservePort()
		require.NoError(t, err)
		t.Cleanup(release)
		require.False(t, seen[port], "port %d twice", port)
		seen[port] = true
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
