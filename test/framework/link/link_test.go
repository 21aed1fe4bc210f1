package link

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"observer-patch/test/framework/tier"
)

// probeTimeout is short only if no answer is expected, so that a busy machine cannot fail a test.
func probeTimeout(expectAnswer bool) time.Duration {
	if expectAnswer {
		return time.Minute
	}
	return time.Second
}

// reachable reports whether addr responds in time. Nothing listens on the port, so the expected response is a refused
// connection. A routing error fails the test.
func reachable(t *testing.T, addr, port string, limit time.Duration) bool {
	t.Helper()
	c, err := net.DialTimeout("tcp", net.JoinHostPort(addr, port), limit)
	if err == nil {
		require.NoError(t, c.Close())
		t.Fatalf("unexpected listener on %s", addr)
	}
	if errors.Is(err, unix.ECONNREFUSED) {
		return true
	}
	var timeout net.Error
	require.ErrorAs(t, err, &timeout)
	require.True(t, timeout.Timeout(), "%v", err)
	return false
}

// reachableFromNamespace probes the host from inside the namespace.
func reachableFromNamespace(t *testing.T, l *Link, port string, limit time.Duration) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	args := append(l.execPrefix(), "bash", "-c", "exec 3<>/dev/tcp/"+l.nearAddr+"/"+port)
	err := exec.CommandContext(ctx, args[0], args[1:]...).Run()
	require.Error(t, err, "unexpected listener on %s", l.nearAddr)
	return ctx.Err() == nil
}

func TestLinkPartition(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	l := &Link{Nodes: []int32{1}}
	require.NoError(t, l.Open())
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	l.brokerPorts.Store(1, true)
	l.controllerPorts.Store(2, true)
	l.controllerPorts.Store(4, true)
	for _, tt := range []struct {
		name string
		cut  Cut
	}{
		{name: "all traffic is blocked", cut: CutAll},
		{name: "connections to the linked brokers are blocked", cut: CutInbound},
		{name: "connections from the namespace to other brokers are blocked", cut: CutOutbound},
		{name: "connections to controllers are blocked", cut: CutControllers},
		{name: "nothing is blocked", cut: CutNothing},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l.cut.Store(int64(tt.cut))
			inbound := tt.cut&CutInbound == 0
			outbound := tt.cut&CutOutbound == 0
			controllers := tt.cut&CutControllers == 0
			require.Equal(t, inbound, reachable(t, l.farAddr, "1", probeTimeout(inbound)), "the linked broker")
			require.Equal(t, controllers, reachable(t, l.farAddr, "2", probeTimeout(controllers)), "the linked controller")
			require.Equal(t, outbound, reachableFromNamespace(t, l, "3", probeTimeout(outbound)), "the other broker")
			require.Equal(t, controllers, reachableFromNamespace(t, l, "4", probeTimeout(controllers)), "the other controller")
		})
	}
}

func TestLinkLatency(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	l := &Link{Nodes: []int32{1}}
	require.NoError(t, l.Open())
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	answer := func() time.Duration {
		begin := time.Now()
		require.True(t, reachable(t, l.farAddr, "1", probeTimeout(true)))
		return time.Since(begin)
	}
	l.delay.Store(int64(100 * time.Millisecond))
	require.GreaterOrEqual(t, answer(), 200*time.Millisecond)
}
