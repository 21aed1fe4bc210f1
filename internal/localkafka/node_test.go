package localkafka

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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
