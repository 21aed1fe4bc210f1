// This file contains the cluster and the checks that the tests of refused truncations share.

package minimal

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
)

// refusalMessage is part of the error that a replica logs when it stops.
const refusalMessage = "has lost records after"

// A guardedCluster has the full replicas 1 to 3, and observer 4. Broker 5 never fails, so it shows when the sessions of
// the others have expired. With ZooKeeper, it is the controller.
type guardedCluster struct {
	*operator
	profile versions.Profile
}

func guardedSpec(mode versions.Mode) localtest.Spec {
	return localtest.Spec{Mode: mode, Brokers: 5, First: 5, Properties: map[string]string{
		"log.cleaner.backoff.ms":                        "200",
		"replica.high.watermark.checkpoint.interval.ms": "500",
	}}
}

func newGuardedCluster(f framework.Fixture) guardedCluster {
	c := guardedCluster{operator: newOperator(f), profile: f.Profile(5)}
	c.Connection = []string{"--bootstrap-server", c.Cluster.Node(5).Addr()}
	c.Set("observer.broker.ids", "4")
	return c
}

// subtest runs a subtest on the same cluster.
func (c guardedCluster) subtest(name string, test func(guardedCluster)) {
	c.Subtest(name, func(f framework.Fixture) {
		o := *c.operator
		o.Fixture = f
		test(guardedCluster{operator: &o, profile: c.profile})
	})
}

// commit appends records with the keys from to until-1, which must also be their offsets. It waits until the brokers
// have checkpointed them as committed, and returns the log of the first.
func (c guardedCluster) commit(topic string, from, until int64, brokers ...int32) framework.Batches {
	c.writeSequence(topic, from, until)
	for _, broker := range brokers {
		c.AwaitCommitted(broker, topic, until)
	}
	return c.log(c, brokers[0], topic)
}

func (c guardedCluster) writeSequence(topic string, from, until int64) {
	client := c.Client()
	defer client.Close()
	for key := from; key < until; key++ {
		require.NoError(c, c.Produce(client, topic, fmt.Sprint(key), 100))
	}
}

// loseFrom removes the records from offset on, as a power loss does. The brokers must not be running.
func (c guardedCluster) loseFrom(offset int64, topic string, brokers ...int32) {
	for _, broker := range brokers {
		require.NoError(c, segment.Truncate(c.ReplicaDir(c, broker, topic), offset))
	}
}

// log is like Replica, for any log directory.
func (c guardedCluster) log(t require.TestingT, broker int32, topic string) framework.Batches {
	return framework.ReadBatches(t, c.Segments(t, broker, topic)...)
}

// records returns the records in a replica's files, in order.
func (c guardedCluster) records(t require.TestingT, broker int32, topic string) (records []segment.Record) {
	for _, file := range c.Segments(t, broker, topic) {
		batches, err := os.ReadFile(file)
		require.NoError(t, err)
		decoded, err := segment.Decode(batches)
		require.NoError(t, err)
		records = append(records, decoded...)
	}
	return records
}

func (c guardedCluster) leader(topic string) int32 {
	c.AwaitPartitions(topic, "a leader", func(p localkafka.Partition) bool { return p.Leader >= 0 })
	return c.Describe(c, 5, topic).Partitions[0].Leader
}

// divergence returns what a broker reports about its stopped replica, or "" if the replica has not stopped.
func (c guardedCluster) divergence(broker int32, topic string) string {
	return c.ObserverState(broker)["diverged."+topic+"-0"]
}

// logLines returns the lines about a topic that contain text, from all runs of a broker.
func (c guardedCluster) logLines(broker int32, topic, text string) []string {
	log, err := os.ReadFile(c.Cluster.Node(broker).LogPath())
	require.NoError(c, err)
	return lo.Filter(strings.Split(string(log), "\n"), func(line string, _ int) bool {
		return strings.Contains(line, text) && strings.Contains(line, topic+"-0")
	})
}

// awaitFetches waits until a broker has replicated a new topic from the leader of the given one. One thread fetches all
// partitions of a leader, so by then the broker has also fetched the given topic, if it is going to.
func (c guardedCluster) awaitFetches(broker int32, topic string) {
	witness := "witness-" + rand.Text()
	c.Create(witness, []int32{c.leader(topic), broker}, "min.insync.replicas=1")
	c.writeSequence(witness, 0, 1)
	c.Await("the new topic is replicated", func(t *assert.CollectT) {
		require.EqualValues(t, 1, c.HighWatermark(t, broker, witness))
	})
	c.Delete(witness)
}

// requireKept waits until the brokers, which have the acknowledged log, have met a leader that lost it from the offset
// fork on. With the minimal profile, each must stop with its log intact. The full profile may save the records instead.
func (c guardedCluster) requireKept(topic string, acknowledged framework.Batches, fork int64, brokers ...int32) {
	c.Helper()
	for _, broker := range brokers {
		c.Await(fmt.Sprintf("broker %d stops or changes %s", broker, topic), func(t *assert.CollectT) {
			if c.divergence(broker, topic) == "" {
				require.NotEqual(t, acknowledged, c.log(t, broker, topic))
			}
		})
		if c.profile == versions.Minimal {
			c.requireStopped(broker, topic, acknowledged)
			// With ZooKeeper, a broker that starts does not learn the epoch of a partition without a leader.
			require.Regexp(c, fmt.Sprintf(`^(-1|\d+):%d:unsaved$`, fork), c.divergence(broker, topic))
		}
	}
	c.requireOnSomeDisk(topic, acknowledged)
}

func (c guardedCluster) requireStopped(broker int32, topic string, kept framework.Batches) {
	c.Helper()
	log := c.log(c, broker, topic)
	require.True(c, maps.Equal(kept, log), "broker %d had %d batches of %s, and now has %d, of which %d are the same",
		broker, len(kept), topic, len(log), len(kept)-len(missing(kept, log)))
	require.NotEmpty(c, c.divergence(broker, topic), "broker %d reports that %s has stopped", broker, topic)
	_, err := os.Stat(filepath.Join(c.ReplicaDir(c, broker, topic), framework.RefusalFile))
	assert.NoError(c, err)
}

// requireOnSomeDisk requires that each batch is in the log of a replica, or in a file that a broker has saved.
func (c guardedCluster) requireOnSomeDisk(topic string, acknowledged framework.Batches) {
	c.Helper()
	require.NotEmpty(c, acknowledged)
	c.Await("each record of "+topic+" is in a log or in a saved file", func(t *assert.CollectT) {
		lost := acknowledged
		for _, broker := range c.Describe(t, 5, topic).Partitions[0].Replicas {
			for _, file := range append(c.Segments(t, broker, topic), c.Glob(broker, "*."+topic+"-0.saved.log")...) {
				lost = missing(lost, framework.ReadBatches(t, file))
			}
		}
		require.Empty(t, lost)
	})
}

// requireFollowing waits until the brokers have exactly the given log, and requires that they have not stopped.
func (c guardedCluster) requireFollowing(topic string, want framework.Batches, brokers ...int32) {
	c.Helper()
	last := slices.Max(lo.Keys(want))
	for _, broker := range brokers {
		var log framework.Batches
		c.Await(fmt.Sprintf("broker %d has the last record of %s", broker, topic), func(t *assert.CollectT) {
			log = c.log(t, broker, topic)
			require.Equal(t, want.From(last), log.From(last))
		})
		require.Empty(c, slices.Sorted(maps.Keys(missing(want, log))), "offsets of %s that broker %d lacks", topic, broker)
		require.Len(c, log, len(want))
		require.Empty(c, c.divergence(broker, topic))
		require.NoFileExists(c, filepath.Join(c.ReplicaDir(c, broker, topic), framework.RefusalFile))
	}
}

// missing returns the batches of want that log lacks.
func missing(want, log framework.Batches) framework.Batches {
	return lo.PickBy(want, func(offset int64, checksum uint32) bool { return log[offset] != checksum })
}
