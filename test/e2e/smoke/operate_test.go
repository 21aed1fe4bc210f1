//go:build cluster

package smoke

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/robustness/lab"
)

// bothDiverged is what status prints once the observer has fetched from the new leader of each partition.
const bothDiverged = "Observer 4 has stopped replicating orders-0 and orders-1"

const healthy = "✓ HEALTHY"

// fixture is a cluster and its operator.
type fixture struct {
	*testing.T
	cluster *localkafka.Cluster
	dir     string
}

// testOperations replaces an observer, then follows the advice of status through zone failures and a disk
// replacement.
func testOperations(t *testing.T, version string, mode release.Mode, bundle string) {
	s := newFixture(t, version, mode, bundle)
	t.Chdir(s.dir) // elect exports below the working directory
	s.run(0, "demote", "3", "4")
	require.NoError(t, s.cluster.CreateTopic(t.Context(), "orders", [][]int32{{1, 2, 3}, {2, 1, 3}}))
	s.awaitISR(1, 2)
	s.produce(100)
	s.awaitStatus(healthy, "Protection    2 of 2")
	s.reassign()
	s.watchCycle()

	// One of two full replicas is lost: writes stop until the observer is promoted.
	s.kill(2)
	offline := "offline: broker 2 (rack zone-2)."
	if mode == release.ZK { // ZooKeeper mode does not report the racks of offline brokers
		offline = "offline: broker 2."
	}
	s.awaitStatus("WRITES ARE FAILING   2 of 2 partitions are below min.insync.replicas", offline,
		"observer-patch promote 4 --bootstrap-server", "Do not restart broker 1: it is the only leader left.")
	require.Contains(t, s.run(0, "promote", "4"), "writes work on all partitions")
	s.produce(100)
	s.restart(2)
	s.awaitISR(1, 2, 4)
	s.awaitStatus("DEGRADED", "Protection    0 of 2")
	s.run(0, "demote", "4")
	s.awaitISR(1, 2)

	// The last in-sync replica returns with an empty disk. Only the observer retains the records.
	s.kill(2)
	s.awaitStatus("2 of 2 partitions are below")
	s.kill(1)
	s.awaitStatus("2 of 2 partitions have no leader", "observer-patch elect --bootstrap-server")
	s.run(exit.Refused, "promote", "1")
	require.NoError(t, s.cluster.ReplaceDisk(1))
	s.restart(1)
	s.restart(2) // with ELR, Kafka elects broker 1 when the others have come back after it
	s.awaitISR(1, 2)
	s.awaitStatus(bothDiverged, "Do not promote observer 4")
	s.run(exit.Refused, "promote", "4")
	out := s.run(0, "elect")
	require.Contains(t, out, "4  200 records")
	require.Contains(t, out, "stop brokers 1 and 2")

	// Fail over to the observer, then fail back.
	s.kill(1, 2)
	s.awaitStatus("2 of 2 partitions have no leader", "offline: broker 1", ", broker 2")
	require.Contains(t, s.run(0, "elect", "orders-0", "--yes"), "observer lists and assignments are as before")
	require.Regexp(t, `orders-0 +4 +leader +200 +0`, s.run(0, "lag", "orders-0"))
	s.run(0, "elect", "--yes")
	s.restart(1, 2)
	s.awaitISR(1, 2)
	s.awaitStatus(healthy)
	require.Equal(t, 6, strings.Count(s.run(0, "lag", "orders"), " 200 "), "every replica has every record again")

	// Automatic promotion.
	s.run(0, "auto", "on")
	s.kill(2)
	s.awaitStatus("DEGRADED", "Observer 4 replaces 2 missing in-sync replicas.")
	s.produce(100)
	s.restart(2)
	s.awaitISR(1, 2)
	s.awaitStatus(healthy)
	s.run(0, "auto", "off")
	if mode == release.ZK {
		require.Contains(t, s.run(exit.Refused, "promote", "4", "--topic", "orders"), "require KRaft")
		s.run(0, "protect", "--all", "--count", "2")
		s.run(0, "switchover", "--all", "--to", "zone-3,zone-4")
		s.awaitISR(3, 4)
		s.produce(1)
		return // the rest is independent of the metadata mode
	}

	// Diverge again, and discard the observer's records this time.
	s.kill(2)
	s.awaitStatus("2 of 2 partitions are below")
	s.kill(1)
	require.NoError(t, s.cluster.ReplaceDisk(1))
	s.restart(1)
	s.restart(2)
	s.awaitISR(1, 2)
	s.awaitStatus(bothDiverged)
	s.run(0, "elect", "--discard-diverged", "4", "--export-dir", "export", "--yes")
	s.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	s.awaitStatus(healthy)
	require.Regexp(t, `orders-0 +4 +observer +0 +0`, s.run(0, "lag", "orders-0"))
	s.run(0, "salvage", "replay", "export", "--yes")
	require.Regexp(t, `orders-0 +\d +leader +300 `, s.run(0, "lag", "orders-0"))
	s.racksAndOverrides()
}

// racksAndOverrides switches orders over to other observers and back, while a second topic follows the default.
func (s *fixture) racksAndOverrides() {
	awaitOther := func(isr ...int32) {
		require.NoError(s, s.cluster.AwaitPartitions(s.Context(), "orders.racks", 1, fmt.Sprint("ISR ", isr),
			func(p localkafka.Partition) bool { return slices.Equal(p.ISR, isr) }))
	}
	require.Contains(s, s.run(0, "demote", "--rack", "zone-4"), "observers: 3 4 -> 3, rack zone-4")
	require.NoError(s, s.cluster.CreateTopic(s.Context(), "orders.racks", [][]int32{{1, 2, 4}}))
	s.run(0, "promote", "--rack", "zone-4", "--topic", "orders")
	s.awaitISR(1, 2, 4)
	s.run(0, "demote", "--rack", "zone-2", "--topic", "orders")
	s.awaitISR(1, 4)
	s.produce(1)
	awaitOther(1, 2)
	s.awaitStatus(healthy, "Protection    3 of 3")

	// With a single full replica, all observers join.
	require.Contains(s, s.run(0, "demote", "4", "--topic", "orders"), "observers stay in the ISR of 2 partitions")
	s.awaitISR(1, 2, 4)
	s.awaitStatus("3 of 3 partitions accept writes", "acks=all waits for the observers of orders-0 and orders-1")

	s.run(0, "auto", "under-replicated", "--topic", "orders")
	require.Contains(s, s.run(0, "reset", "--topic", "orders"), "observer.topic.orders.promotion=under-replicated")
	s.awaitISR(1, 2)
	require.Contains(s, s.run(0, "promote", "4"), "undo: observer-patch demote --rack zone-4")
	awaitOther(1, 2, 4)
}

// reassign replaces observer 3 with 4, exercising interruption, resumption, undo and cancellation.
func (s *fixture) reassign() {
	file := func(name, text string) string {
		path := filepath.Join(s.dir, name)
		require.NoError(s, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	placement := file("placement.json",
		`{"version": 2, "replicas": [{"count": 2}], "observers": [{"count": 1, "constraints": {"rack": "zone-4"}}]}`)
	wrong := file("wrong.json", `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,3,4]}]}`)
	before := filepath.Join(s.dir, "before.json")

	require.Contains(s, s.run(exit.Refused, "reassign", wrong), "min.insync.replicas is 2")
	require.Contains(s, s.run(0, "reassign", placement, "orders", "--dry-run"), "20 MB to copy")
	s.awaitAssignments([]int32{1, 2, 3}, []int32{2, 1, 3})
	require.Contains(s, s.interrupt("% of", "reassign", placement, "orders", "--throttle", "1", "--backup", before),
		"Run the same command again")
	s.stallMove(4)
	require.Contains(s, s.run(0, "reassign", placement, "orders", "--throttle", "0"), "2 partitions moved")
	s.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	s.interrupt("% of", "reassign", before, "--throttle", "1")
	s.stallMove(3)
	require.Regexp(s, `orders-0 +1 2 3 4 +1 2 4`, s.run(0, "reassign", "--cancel"),
		"the old observer stays while the new one copies")
	s.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	require.Contains(s, s.run(0, "reassign", placement, "orders"), "every partition is where it should be")
}

// awaitAssignments waits until the assignments have propagated, no observer is in the ISR, and throttles are removed.
// A new observer joins the ISR briefly, which completes the reassignment.
func (s *fixture) awaitAssignments(assignments ...[]int32) {
	s.Helper()
	admin, err := s.cluster.Admin()
	require.NoError(s, err)
	s.awaitPartitions(fmt.Sprint("replicas ", assignments, " and ISR [1 2]"), func(p localkafka.Partition) bool {
		return slices.Equal(p.Replicas, assignments[p.Partition]) && slices.Equal(p.ISR, []int32{1, 2})
	})
	require.NoError(s, s.cluster.Await(s.Context(), 4*time.Minute, "no throttle is left", func(ctx context.Context) error {
		configs, err := admin.DescribeTopicConfigs(ctx, "orders")
		if err != nil {
			return err
		}
		brokers, err := admin.DescribeBrokerConfigs(ctx, s.cluster.BrokerIDs()...)
		if err != nil {
			return err
		}
		for _, r := range append(configs, brokers...) {
			for _, entry := range r.Configs {
				if strings.Contains(entry.Key, "replication.throttled") && entry.MaybeValue() != "" &&
					entry.Source != kmsg.ConfigSourceDefaultConfig {
					return fmt.Errorf("%s has %s=%s", r.Name, entry.Key, entry.MaybeValue())
				}
			}
		}
		return nil
	}))
}

// startFixture starts a cluster on the patched jars.
func startFixture(t *testing.T, version, bundle string, spec localkafka.Spec) *fixture {
	dir := t.TempDir()
	var stock []string
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", nil) {
		stock = append(stock, a.Path)
	}
	patched, err := lab.Overlay(stock, bundle)
	require.NoError(t, err)
	spec.Classpath = patched
	spec.Java = "java"
	c, err := localkafka.Start(t.Context(), spec, filepath.Join(dir, "cluster"),
		slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, os.WriteFile(filepath.Join(dir, "client.properties"), nil, 0o600))
	return &fixture{T: t, cluster: c, dir: dir}
}

// newFixture starts four zones, and grants the operator only the documented ACLs.
func newFixture(t *testing.T, version string, mode release.Mode, bundle string) *fixture {
	// Sessions last 9 s, the default of KRaft. Shorter ones expire on a busy machine, which adds unplanned failovers.
	spec := localkafka.Spec{Mode: mode, Brokers: 4, Users: map[string]string{localkafka.Admin: "secret", "ops": "secret"}}
	if mode == release.KRaft {
		spec.Controllers = 1
	} else {
		spec.First = 4
		spec.Properties = map[string]string{"zookeeper.session.timeout.ms": "9000"}
	}
	s := startFixture(t, version, bundle, spec)
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "client.properties"), []byte(`security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ops" password="secret";`),
		0o600))
	admin, err := s.cluster.Admin()
	require.NoError(t, err)
	created := 0
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpAlter, kadm.OpAlterConfigs),
		kadm.NewACLs().Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe,
			kadm.OpDescribeConfigs, kadm.OpRead, kadm.OpWrite, kadm.OpAlterConfigs),
	} {
		results, err := admin.CreateACLs(t.Context(), acls.Allow("User:ops").AllowHosts("*"))
		require.NoError(t, err)
		for _, r := range results {
			require.NoError(t, r.Err)
		}
		created += len(results)
	}
	s.awaitACLs(created)
	return s
}

// awaitACLs waits until the authorizer of every broker has this many ACLs.
func (s *fixture) awaitACLs(want int) {
	s.Helper()
	require.NoError(s, s.cluster.AwaitEachBroker(s.Context(), "the ACLs apply", func(ctx context.Context, id int32) error {
		req := kmsg.NewPtrDescribeACLsRequest()
		req.ResourceType = kmsg.ACLResourceTypeAny
		req.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
		req.Operation = kmsg.ACLOperationAny
		req.PermissionType = kmsg.ACLPermissionTypeAny
		resp, err := s.cluster.RequestBroker(ctx, id, req)
		if err != nil {
			return err
		}
		got := 0
		for _, r := range resp.(*kmsg.DescribeACLsResponse).Resources {
			got += len(r.ACLs)
		}
		if got != want {
			return fmt.Errorf("%d of %d ACLs", got, want)
		}
		return nil
	}))
}

func (s *fixture) connectionFlags() []string {
	return []string{
		"--bootstrap-server", strings.Join(s.cluster.Addrs(), ","),
		"--command-config", filepath.Join(s.dir, "client.properties"),
	}
}

// tool runs a command as the operator, and returns its exit code.
func (s *fixture) tool(ctx context.Context, out io.Writer, args ...string) int {
	args = append(args, s.connectionFlags()...)
	return cli.Run(ctx, &cli.Env{Out: out, Err: out, Data: observerpatch.Data(), Version: "smoke-test"}, args)
}

// run runs a command once, requires its exit code, and returns what it printed. The brokers converge before and after.
func (s *fixture) run(code int, args ...string) string {
	s.Helper()
	s.converge()
	out := &bytes.Buffer{}
	began := time.Now()
	got := s.tool(s.Context(), out, args...)
	s.Logf("%v, %.1f s:\n%s", args, time.Since(began).Seconds(), out)
	require.Equal(s, code, got)
	s.converge()
	return out.String()
}

// awaitStatus waits until status prints all texts.
func (s *fixture) awaitStatus(texts ...string) {
	s.Helper()
	var out string
	began := time.Now()
	err := s.cluster.Await(s.Context(), 4*time.Minute, "status says "+strings.Join(texts, ", "),
		func(ctx context.Context) error {
			b := &bytes.Buffer{}
			s.tool(ctx, b, "status")
			out = b.String()
			if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
				return errors.New(out)
			}
			return nil
		})
	require.NoError(s, err)
	s.Logf("status, after %.1f s:\n%s", time.Since(began).Seconds(), out)
}

// interrupt runs a command until it has printed the text, and returns its output.
func (s *fixture) interrupt(text string, args ...string) string {
	s.Helper()
	s.converge()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	out := &watcher{text: text, found: stop}
	code := s.tool(ctx, out, args...)
	s.Logf("%v:\n%s", args, out.String())
	require.NotZero(s, code)
	return out.String()
}

// watcher buffers output and calls found once it contains text.
type watcher struct {
	bytes.Buffer
	text  string
	found func()
}

func (w *watcher) Write(p []byte) (int, error) {
	n, err := w.Buffer.Write(p)
	if strings.Contains(w.String(), w.text) {
		w.found()
	}
	return n, err
}

// kill kills the brokers and waits until their sessions have expired.
func (s *fixture) kill(ids ...int32) {
	for _, id := range ids {
		require.NoError(s, s.cluster.Node(id).Kill())
	}
	s.converge()
}

func (s *fixture) restart(ids ...int32) {
	began := time.Now()
	var g errgroup.Group
	for _, id := range ids {
		g.Go(func() error { return s.cluster.Restart(s.Context(), id) })
	}
	require.NoError(s, g.Wait())
	s.Logf("started %v, %.1f s", ids, time.Since(began).Seconds())
}

// converge waits until it no longer matters which broker the next command or producer asks.
func (s *fixture) converge() {
	s.Helper()
	require.NoError(s, s.cluster.AwaitConvergence(s.Context()))
}

// awaitISR waits until every broker reports this ISR, given in ascending order, for both partitions.
func (s *fixture) awaitISR(isr ...int32) {
	s.Helper()
	s.awaitPartitions(fmt.Sprint("ISR ", isr), func(p localkafka.Partition) bool {
		return p.Leader >= 0 && slices.Equal(p.ISR, isr)
	})
}

func (s *fixture) awaitPartitions(what string, cond func(localkafka.Partition) bool) {
	s.Helper()
	require.NoError(s, s.cluster.AwaitPartitions(s.Context(), "orders", 2, what, cond))
}

// stallMove keeps an interrupted reassignment to the broker from completing before the next command, and waits until
// every broker knows of it. At the lowest rate that the command accepts, it would complete within seconds.
func (s *fixture) stallMove(broker int32) {
	s.Helper()
	admin, err := s.cluster.Admin()
	require.NoError(s, err)
	rate := []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new("01")}}
	results, err := admin.AlterBrokerConfigs(s.Context(), rate, broker)
	require.NoError(s, err)
	require.NoError(s, results[0].Err)
	s.awaitPartitions("4 replicas", func(p localkafka.Partition) bool { return len(p.Replicas) == 4 })
}

// produce writes n records of 100 kB to each partition with acks=all.
func (s *fixture) produce(n int) {
	s.converge()
	client, err := kgo.NewClient(append(s.cluster.AuthOpts(), kgo.SeedBrokers(s.cluster.Addrs()...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(s, err)
	defer client.Close()
	var records []*kgo.Record
	for i := range 2 * n {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: make([]byte, 100_000)})
	}
	require.NoError(s, client.ProduceSync(s.Context(), records...).FirstErr())
}
