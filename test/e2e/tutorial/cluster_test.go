package tutorial

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestUpAfterACrash kills the demo's supervisor process, which leaves the same stale files as a reboot, and checks that
// 'demo up' works again. The second cluster uses a topology that the tutorial mentions but does not run.
func TestUpAfterACrash(t *testing.T) {
	tier.Shard(t, "layout")
	r := newReader(t)
	r.enter(exit.Done, `export PATH="$PWD/bin:$PATH" OBSERVER_PATCH_CONTEXT=demo`)
	r.enter(exit.Done, "observer-patch demo up")
	r.enter(exit.Refused, "observer-patch demo up")

	crashed := r.state()
	require.NoError(t, syscall.Kill(crashed.SupervisorPID, syscall.SIGKILL))
	allEnded := func() bool { return !slices.ContainsFunc(processes(crashed), isRunning) }
	require.Eventually(t, allEnded, framework.Patience, 100*time.Millisecond)
	r.enter(exit.Done, "flock state/observer-patch-demo true") // waits until the killed process has exited
	r.enter(exit.Refused, "observer-patch demo status")

	r.enter(exit.Done, "observer-patch demo up --topology 3+1")
	state := r.state()
	r.enter(exit.Done, "observerctl protect --all --rack d")
	r.enter(exit.Done, "observerctl policy on")
	r.enter(exit.Done, "observer-patch demo stop a b")
	r.enter(exit.Done, "observer-patch demo wait")
	r.requireISR(3, 4)

	r.enter(exit.Done, "observer-patch demo down")
	r.requireRemoved(state)
}

// BenchmarkDemoUp measures the time until a practice cluster is ready, and the sum of its processes' peak resident
// memory once the observers have caught up.
func BenchmarkDemoUp(b *testing.B) {
	r := newReader(b)
	for b.Loop() {
		began := time.Now()
		r.enter(exit.Done, "bin/observer-patch demo up")
		b.ReportMetric(time.Since(began).Seconds(), "s-until-ready")

		r.enter(exit.Done, "bin/observerctl protect --all --rack west --count 2 --context demo")
		r.enter(exit.Done, "bin/observer-patch demo wait")
		b.ReportMetric(r.peakMemoryBytes()/1e9, "GB")

		r.enter(exit.Done, "bin/observer-patch demo down")
	}
}

func (r *reader) peakMemoryBytes() (total float64) {
	for _, pid := range processes(r.state()) {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		require.NoError(r, err)

		var kibibytes float64
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(peak, &kibibytes)
		require.NoError(r, err)
		total += 1024 * kibibytes
	}
	return total
}

// requireOnlyLoopback checks that each node listens on its Kafka port of 127.0.0.1 and on no other port, such as one
// for JMX, and that the supervisor listens on none.
func (r *reader) requireOnlyLoopback() {
	state := r.state()
	require.Empty(r, r.listeners(state.SupervisorPID))

	for _, node := range state.Nodes {
		loopback := fmt.Sprintf("0100007F:%04X", netip.MustParseAddrPort(node.Address).Port())
		require.Equal(r, []string{loopback}, r.listeners(node.PID), "node %d", node.ID)
	}
}

// listeners returns the TCP addresses on which a process listens, in the hexadecimal notation of proc_net(5).
func (r *reader) listeners(pid int) (addresses []string) {
	const (
		addressColumn = 1
		stateColumn   = 3
		inodeColumn   = 9
		listening     = "0A"
	)

	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	require.NoError(r, err)
	require.NotEmpty(r, descriptors)
	open := map[string]bool{}
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // a connection may have been closed meanwhile
		open[target] = true
	}

	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the kernel has no IPv6
		}
		require.NoError(r, err)

		for line := range strings.Lines(string(table)) {
			columns := strings.Fields(line)
			if columns[stateColumn] == listening && open["socket:["+columns[inodeColumn]+"]"] {
				addresses = append(addresses, columns[addressColumn])
			}
		}
	}
	return addresses
}
