// Package divergence checks that a former leader keeps its lost records when Kafka alone cannot see that its log has
// diverged. In these tests, the leader, east, fails with records that the observer, west, has not fetched.
package divergence

import (
	"fmt"
	"maps"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// The broker IDs. East leads every topic, and west is its observer. The bystander is in west's rack, and initially
// observes only the internal topics. It never stops, so committed offsets survive the loss of east.
const (
	east      int32 = 1
	west      int32 = 2
	bystander int32 = 3
)

// West's logs end at cut, and east's at eastEnd.
const (
	cut     = 1000
	eastEnd = 1500
)

// The keys of the records that both sites have, that only east has, and that are written after the failover.
var (
	replicated = keys("replicated", cut)
	lost       = keys("lost", eastEnd-cut)
	fresh      = keys("new", 700)
)

// The values are large enough that each list of keys above fills more than two segments of Kafka 4's minimum size.
const valueBytes = 5000

func keys(prefix string, count int) []string {
	return lo.Times(count, func(i int) string { return fmt.Sprint(prefix, "-", i) })
}

func start(t *testing.T, dir string, spec localtest.Spec) framework.Fixture {
	spec.Brokers = 3
	spec.Racks = map[int32]string{east: "east", west: "west", bystander: "west"}
	maps.Copy(spec.Properties, framework.LedgerProperties(nil))

	f := framework.StartIn(t, dir, spec)
	t.Chdir(t.TempDir()) // for exports
	f.Set("observer.broker.ids", fmt.Sprint(west, ",", bystander))
	return f
}

func write(f framework.Fixture, keys []string, topics ...string) {
	f.Helper()
	client := f.Client(kgo.ProducerBatchMaxBytes(20 * valueBytes))
	defer client.Close()

	for _, topic := range topics {
		produce(f, client, topic, keys)
	}
}

func produce(f framework.Fixture, client *kgo.Client, topic string, keys []string) {
	f.Helper()
	records := lo.Map(keys, func(key string, _ int) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: []byte(key), Value: make([]byte, valueBytes)}
	})
	require.NoError(f, client.ProduceSync(f.Context(), records...).FirstErr())
}

func logEnd(t require.TestingT, f framework.Fixture, broker int32, topic string) int64 {
	end, err := framework.LogEnd(f.Context(), f.Cluster, broker, topic)
	require.NoError(t, err)
	return end
}

// fallBehind writes the replicated records, stops west, and writes the lost ones.
func fallBehind(f framework.Fixture, topics ...string) {
	write(f, replicated, topics...)
	for _, topic := range topics {
		f.AwaitCommitted(west, topic, cut)
	}

	f.Stop(west)
	write(f, lost, topics...)
	for _, topic := range topics {
		f.AwaitCommitted(east, topic, eastEnd)
	}
}

// loseEast kills east and restarts west. Call it after fallBehind.
func loseEast(f framework.Fixture, topics ...string) {
	f.Kill(east)
	f.Restart(west)
	for _, topic := range topics {
		f.AwaitLeader(topic, -1)
		// With ZooKeeper, a restarted broker knows the metadata before it serves its replicas.
		f.Await("west serves "+topic, func(t *assert.CollectT) { require.EqualValues(t, cut, logEnd(t, f, west, topic)) })
	}
}

// run runs a failover or salvage command, which must succeed.
func run(f framework.Fixture, args ...string) {
	f.Helper()
	f.Converge()
	out := f.TryCommand(append(args, "--yes")...)
	f.Log(out.Output())
	require.Equal(f, exit.Done, out.Code)
}
