//go:build cluster

package compatibility

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/robustness/lab"
)

var (
	tool    = flag.String("tool", "", "observer-patch binary")
	bundle  = flag.String("bundle", "", "bundle of the release")
	version = flag.String("release", "4.1.0", "KRaft release")
	timeout = flag.Duration("await", 4*time.Minute, "timeout of each awaited condition")
	protect = flag.Bool("protect-all", true, "false leaves the internal topics unprotected, so that the test fails")
)

// fixture is a cluster, bound to a test that its methods fail.
type fixture struct {
	*testing.T
	cluster *localkafka.Cluster
	// classpath has the stock jars of Streams and Connect.
	classpath []string
	began     time.Time
}

func newFixture(t *testing.T) fixture {
	jars := func(use string) (paths []string) {
		for _, a := range maventest.Resolve(t.Context(), t, *version, use, nil) {
			paths = append(paths, a.Path)
		}
		return paths
	}
	stock := jars("lab/2.13")
	patched, err := lab.Overlay(stock, *bundle)
	require.NoError(t, err)
	f := fixture{T: t, classpath: slices.Concat(stock, jars(release.ExtraClasspath)), began: time.Now()}
	dir, err := os.MkdirTemp("", "observer-patch-compatibility-")
	require.NoError(t, err)
	f.cluster, err = localkafka.Start(t.Context(), localkafka.Spec{
		Mode: release.KRaft, Brokers: 4, Controllers: 1, Classpath: patched, Java: "java",
		Properties: map[string]string{"default.replication.factor": "3"},
	}, dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err, "logs are in %s", dir)
	t.Cleanup(func() {
		require.NoError(t, f.cluster.Close())
		if t.Failed() {
			t.Log("logs and data are in", dir)
			return
		}
		require.NoError(t, f.cluster.Remove())
	})
	return f
}

// parallel runs a parallel subtest on the same cluster.
func (f fixture) parallel(name string, test func(fixture)) {
	f.Run(name, func(t *testing.T) {
		t.Parallel()
		f.T = t
		test(f)
	})
}

func (f fixture) logf(format string, args ...any) {
	f.Helper()
	f.Logf("%3.0f s  %s", time.Since(f.began).Seconds(), fmt.Sprintf(format, args...))
}

// await polls check until its assertions hold.
func (f fixture) await(what string, check func(t *assert.CollectT)) {
	f.Helper()
	require.EventuallyWithT(f, check, *timeout, 500*time.Millisecond, what)
	f.logf("%s", what)
}

func (f fixture) path(name string) string { return filepath.Join(f.cluster.Dir, name) }

func (f fixture) bootstrap() string { return strings.Join(f.cluster.Addrs(), ",") }

func (f fixture) command(args ...string) *exec.Cmd {
	return exec.CommandContext(f.Context(), *tool, append(args, "--bootstrap-server", f.bootstrap())...)
}

func (f fixture) mustRun(args ...string) {
	f.Helper()
	out, err := f.command(args...).CombinedOutput()
	f.logf("observer-patch %s\n%s", strings.Join(args, " "), out)
	require.NoError(f, err)
}

func (f fixture) status(t require.TestingT) (report struct {
	Partitions int
	Protection status.Protection
}) {
	out, err := f.command("status", "-o", "json").Output() // exits with 1 unless the cluster is healthy
	require.NoError(t, json.Unmarshal(out, &report), "status: %v", err)
	require.Positive(t, report.Partitions, "%s", out)
	return report
}

func (f fixture) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.cluster.Addrs()...), kgo.MetadataMinAge(time.Second))...)
	require.NoError(f, err)
	f.Cleanup(client.Close)
	return client
}

// startJVM runs a main class or source file whose argument is a properties file. It logs to NAME.log.
func (f fixture) startJVM(name, main string, properties ...string) (kill func()) {
	config := f.path(name + ".properties")
	text := "bootstrap.servers=" + f.bootstrap() + "\n" + strings.Join(properties, "\n")
	require.NoError(f, os.WriteFile(config, []byte(text), 0o600))
	// RocksDB unpacks its library to the temporary directory, and a killed JVM leaves it there.
	kill, err := f.cluster.StartClient(f.path(name+".log"), f.classpath, "-Djava.io.tmpdir="+f.cluster.Dir, main, config)
	require.NoError(f, err)
	f.Cleanup(kill)
	return kill
}

// load emits the numbers 1, 2, 3 and so on, 100 per second.
type load struct {
	// last is the highest number that has been, or is being, emitted.
	last atomic.Int64
	stop func()
}

func (f fixture) startLoad(emit func(n int64)) *load {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	l := &load{stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			emit(l.last.Add(1))
		}
	})
	f.Cleanup(l.stop)
	return l
}
