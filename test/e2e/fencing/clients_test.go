package fencing

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

const orders = "orders"

// TestClientsLeaveAFencedSite isolates east from the other nodes, but not from the clients, and fails over to west.
// Clients with default settings must move to west on their own. 'make bench' prints how long each client took.
func TestClientsLeaveAFencedSite(t *testing.T) {
	tier.Shard(t, "fencing")
	tier.Program(t, "kcat")
	s := startSites(t)
	s.Set("observer.lease.ms", "9000")
	s.Create("__consumer_offsets", replicas, "cleanup.policy=compact")
	s.Create(orders, replicas)
	clients := s.startClients()
	s.awaitWorking(clients, "healthy", 1)

	// Clients must keep working while only the controller is down.
	s.Kill(localkafka.FirstController)
	probe := s.ProbeWrites(1, orders)
	s.AwaitAnswer(probe, time.Now().Add(10*time.Second), nil)
	probe.Stop()
	s.awaitWorking(clients, "no-controller", 2)
	s.Restart(localkafka.FirstController)
	s.Await("the cluster is healthy", func(t *assert.CollectT) { require.Zero(t, s.TryCommand("status").Code) })

	s.cut(aroundEast)
	s.awaitLeaderless(orders)
	failOver(s.Fixture, exit.Done)
	inEast := len(s.Replica(s, 1, orders))
	took := s.awaitWorking(clients, "failed-over", 3)

	assert.Len(s, s.Replica(s, 1, orders), inEast, "east must append nothing, whatever the acks")
	assert.EqualValues(s, 1, s.Describe(s, 1, orders).Partitions[0].Leader, "east must not know of the failover")
	table := report.NewTable("client that reaches both sites", "works in west after failover")
	for _, name := range slices.Sorted(maps.Keys(took)) {
		table.Row(name, fmt.Sprintf("%.1f s", took[name].Seconds()))
	}
	t.Logf("\n%s", table)

	// With west down, status must detect the expired leases from the isolated brokers alone.
	s.Kill(3, 4)
	var diagnosis status.Report
	s.CommandJSON(s, &diagnosis, "status", "--command-config", s.File("client.properties", "client.id=on-call"))
	assert.Positive(s, diagnosis.Refused.Lease)
}

type clients struct {
	// producers use their names as keys.
	producers []string
	// consumers maps each consumer's name to the file that lists the keys it has read.
	consumers map[string]string
}

// startClients starts several clients of each kind, because each client requests metadata from a random broker.
func (s sites) startClients() clients {
	c := clients{consumers: map[string]string{}}
	java := []string{framework.RepositoryPath(s, "test/e2e/fencing/testdata/Clients.java"), s.Bootstrap(), orders}
	version := framework.VersionFor(versions.KRaft)

	for i, acks := range []string{"all", "all", "all", "1"} {
		name := fmt.Sprintf("producer-%d-acks-%s", i, acks)
		c.producers = append(c.producers, "java-"+name, "librdkafka-"+name)
		java = append(java, "produce java-"+name+" acks="+acks)

		// The padding fills the buffer in which kcat collects its input. -E keeps it from exiting at a lost connection.
		const feed = `exec "$@" < <(while printf '%1024s\n' x; do sleep 0.2; done)`
		framework.StartDaemon(s, "bash", "-c", feed, "producer",
			"kcat", "-P", "-E", "-b", s.Bootstrap(), "-t", orders, "-k", "librdkafka-"+name, "-X", "acks="+acks)
	}

	for i := range 3 {
		name := fmt.Sprint("java-consumer-", i)
		c.consumers[name] = s.File(name, "")
		protocol := "classic"
		if i == 0 && version >= "4" {
			protocol = "consumer"
		}
		java = append(java, "consume "+c.consumers[name]+" group.id="+name+" group.protocol="+protocol)

		name = fmt.Sprint("librdkafka-consumer-", i)
		consumer := framework.StartDaemon(s, "kcat", "-E", "-u", "-b", s.Bootstrap(), "-f", `%k\n`, "-G", name, orders)
		c.consumers[name] = consumer.LogPath
	}

	log := filepath.Join(s.Cluster.Dir, "java.log")
	kill, err := s.Cluster.StartClient(log, framework.Stock(s, version).Stock, java...)
	require.NoError(s, err)
	s.Cleanup(kill)
	return c
}

// awaitWorking waits until every client uses the leader in broker's metadata, and returns how long each client took.
// Each producer must write a new record to that leader, and each consumer must read a new record whose key is phase.
func (s sites) awaitWorking(c clients, phase string, broker int32) map[string]time.Duration {
	s.Helper()
	began := time.Now()
	witness := s.Client(
		kgo.SeedBrokers(s.Cluster.Node(broker).Addr()),
		kgo.DisableIdempotentWrite(), // allocating a producer ID may need the controller, which may be down
		kgo.ConsumeTopics(orders),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
	)
	defer witness.Close()

	took := map[string]time.Duration{}
	all := slices.Concat(c.producers, lo.Keys(c.consumers))
	works := func(name string) {
		if slices.Contains(all, name) && !lo.HasKey(took, name) {
			took[name] = time.Since(began)
		}
	}

	s.Await("all clients work: "+phase, func(t *assert.CollectT) {
		require.NoError(t, s.Produce(witness, orders, phase, 1))
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		witness.PollFetches(ctx).EachRecord(func(r *kgo.Record) { works(string(r.Key)) })

		for name, file := range c.consumers {
			keys, err := os.ReadFile(file)
			require.NoError(t, err)
			if slices.Contains(strings.Fields(string(keys)), phase) {
				works(name)
			}
		}
		require.Empty(t, lo.Without(all, lo.Keys(took)...))
	})
	return took
}
