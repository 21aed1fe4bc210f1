package localkafka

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

// reachable reports whether addr responds within a second. A refused connection counts; a routing error fails the test.
func reachable(t *testing.T, addr string) bool {
	t.Helper()
	c, err := net.DialTimeout("tcp", net.JoinHostPort(addr, "1"), time.Second)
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
func reachableFromNamespace(t *testing.T, l *link) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	args := append(l.execPrefix(), "bash", "-c", "exec 3<>/dev/tcp/"+l.nearAddr+"/1")
	err := exec.CommandContext(ctx, args[0], args[1:]...).Run()
	require.Error(t, err, "unexpected listener on %s", l.nearAddr)
	return ctx.Err() == nil
}

func TestLinkPartition(t *testing.T) {
	tier.Full(t)
	tier.Root(t)
	l, err := newLink()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.remove()) })
	both := func(want bool, when string) {
		t.Helper()
		require.Equal(t, want, reachable(t, l.farAddr), when)
		require.Equal(t, want, reachableFromNamespace(t, l), when)
	}
	both(true, "at first")
	l.isCut.Store(true)
	both(false, "when it is cut")
	l.isCut.Store(false)
	both(true, "after reconnecting")
}

func TestLinkLatency(t *testing.T) {
	tier.Full(t)
	tier.Root(t)
	l, err := newLink()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.remove()) })
	answer := func() time.Duration {
		begin := time.Now()
		require.True(t, reachable(t, l.farAddr))
		return time.Since(begin)
	}
	l.delay.Store(int64(100 * time.Millisecond))
	require.GreaterOrEqual(t, answer(), 200*time.Millisecond)
}
