package framework

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// Patience is the timeout of every wait. It is long, because it only costs time when a test fails.
const Patience = 4 * time.Minute

// Fixture is a running cluster that belongs to a test. Its methods fail the test on error. Starting JVMs takes most of
// a test's time, so related cases should share one Fixture and run in sequence with [Fixture.Subtest].
type Fixture struct {
	*testing.T
	Cluster *localtest.Cluster
	Admin   *kadm.Client
	// Connection holds the connection flags that [Fixture.Command] passes to observerctl.
	Connection []string

	jmx *jmxClient
}

// Start starts a cluster with the full profile, and stops it when the test ends. If the test fails, the cluster's files
// are kept. Start applies these defaults in addition to those of [Launcher.Launch]:
//   - the mode is KRaft, and [VersionFor] selects the Kafka version
//   - a KRaft cluster has one dedicated controller, unless the spec has controllers or voters
//   - in ZooKeeper mode, broker 1 is the controller
//
// The patched jars are built only if spec.Classpath is nil.
func Start(t *testing.T, spec localtest.Spec) Fixture {
	t.Helper()
	return StartIn(t, ClusterDir(t), spec)
}

// StartIn is like [Start], in a directory from [ClusterDir] that the test has prepared.
func StartIn(t *testing.T, dir string, spec localtest.Spec) Fixture {
	t.Helper()
	return start(t, dir, VersionFor(spec.Mode), versions.Full, spec)
}

// StartVersion is like [Start], but uses the given Kafka version.
func StartVersion(t *testing.T, version string, spec localtest.Spec) Fixture {
	t.Helper()
	return start(t, ClusterDir(t), version, versions.Full, spec)
}

// StartMinimal is like [Start], for the default profile. Use it unless the test needs a feature of the full profile.
func StartMinimal(t *testing.T, spec localtest.Spec) Fixture {
	t.Helper()
	return start(t, ClusterDir(t), MinimalVersionFor(spec.Mode), versions.Minimal, spec)
}

func start(t *testing.T, dir, version string, profile versions.Profile, spec localtest.Spec) Fixture {
	t.Helper()
	if spec.Mode == "" {
		spec.Mode = versions.KRaft
	}
	if spec.Mode == versions.KRaft && spec.Controllers == 0 && spec.Voters == 0 {
		spec.Controllers = 1
	}
	if spec.Mode == versions.ZK && spec.First == 0 {
		spec.First = 1
	}
	launcher := Launcher{Distribution: Stock(t, version)}
	if spec.Classpath == nil {
		launcher = PatchedWith(t, version, profile)
	}
	c, err := launcher.Launch(t.Context(), spec, dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })

	f := Fixture{T: t, Cluster: c}
	f.Connection = []string{"--bootstrap-server", f.Bootstrap()}
	f.Admin, err = c.Admin()
	require.NoError(t, err)
	if spec.JMX {
		f.jmx = f.startJMXClient()
	}
	return f
}

// ClusterDir returns a temporary directory that is kept if the test fails.
func ClusterDir(t testing.TB) string {
	t.Helper()
	tier.Full(t)
	dir, err := os.MkdirTemp(ClusterRoot(), "observer-patch-test-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("logs and data are in", dir)
			return
		}
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}

// ClusterRoot returns the parent directory for the files of test clusters. Unless TMPDIR is set, it prefers /dev/shm if
// there is enough space, because a slow disk can stall brokers until their sessions expire.
func ClusterRoot() string {
	const (
		memory      = "/dev/shm"
		neededBytes = 4 << 30
	)
	var stat unix.Statfs_t
	if os.Getenv("TMPDIR") != "" || unix.Statfs(memory, &stat) != nil || stat.Bavail*uint64(stat.Bsize) < neededBytes {
		return os.TempDir()
	}
	// RocksDB, in the test of Kafka Streams, loads its native library from the cluster's directory.
	if stat.Flags&unix.ST_NOEXEC != 0 {
		return os.TempDir()
	}
	return memory
}

// Subtest runs a subtest on the same cluster.
func (f Fixture) Subtest(name string, test func(Fixture)) {
	f.Run(name, func(t *testing.T) {
		f.T = t
		test(f)
	})
}

// Await polls check until its assertions hold, for at most [Patience].
func (f Fixture) Await(what string, check func(t *assert.CollectT)) {
	f.Helper()
	require.EventuallyWithT(f, check, Patience, 250*time.Millisecond, what)
}

// Converge waits until all live brokers return the same metadata. After [Fixture.Kill], it therefore also waits until
// the sessions of the killed brokers have expired.
func (f Fixture) Converge() {
	f.Helper()
	require.NoError(f, f.Cluster.AwaitConvergence(f.Context()))
}

// Bootstrap returns the addresses of all brokers, separated by commas.
func (f Fixture) Bootstrap() string { return strings.Join(f.Cluster.Addrs(), ",") }

// File writes a file into the cluster's directory, and returns its path.
func (f Fixture) File(name, text string) string {
	f.Helper()
	path := filepath.Join(f.Cluster.Dir, name)
	require.NoError(f, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// Stop shuts nodes down cleanly, one after the other.
func (f Fixture) Stop(ids ...int32) {
	f.Helper()
	for _, id := range ids {
		require.NoError(f, f.Cluster.Node(id).Stop(f.Context()))
	}
}

// Kill sends SIGKILL to the nodes, and waits for them to exit. It ignores nodes that are not running.
func (f Fixture) Kill(ids ...int32) {
	f.Helper()
	for _, id := range ids {
		require.NoError(f, f.Cluster.Node(id).Kill())
	}
}

// Restart starts stopped nodes at the same time, and waits until they are ready.
func (f Fixture) Restart(ids ...int32) {
	f.Helper()
	var restarts errgroup.Group
	for _, id := range ids {
		restarts.Go(func() error { return f.Cluster.Restart(f.Context(), id) })
	}
	require.NoError(f, restarts.Wait())
}

// RestartOnStockJars rolls a running broker back to the published jars.
func (f Fixture) RestartOnStockJars(broker int32) {
	f.Helper()
	f.Stop(broker)
	require.NoError(f, f.Cluster.SetClasspath(broker, StockJars))
	f.Restart(broker)
}

// LogLines counts the lines containing text that a node has logged since its last start.
func (f Fixture) LogLines(t require.TestingT, id int32, text string) int {
	node := f.Cluster.Node(id)
	count, err := CountLogLines(node, node.LogStart(), text)
	require.NoError(t, err)
	return count
}

// AwaitLogLine waits until a node's current process has logged text.
func (f Fixture) AwaitLogLine(id int32, text string) {
	f.Helper()
	f.Await(fmt.Sprintf("node %d logs %q", id, text), func(t *assert.CollectT) {
		require.Positive(t, f.LogLines(t, id, text))
	})
}
