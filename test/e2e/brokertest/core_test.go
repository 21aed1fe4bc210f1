//go:build cluster

package brokertest

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

// TestCore is the part that 'make test' runs.
func TestCore(t *testing.T) {
	// A busy machine must not shrink an ISR or move a leader.
	f := newFixture(t, clusterDir(t), localkafka.Spec{Mode: release.KRaft, Brokers: 3, Properties: map[string]string{
		"replica.lag.time.max.ms": "120000", "broker.session.timeout.ms": "18000",
	}})
	f.set("observer.broker.ids", "2,3")
	f.run("LeaderGauges", testLeaderGauges)
	f.run("RollingRestartOfObservers", testRollingRestart)
	f.run("Save", testSave)
}

// testLeaderGauges requires a cluster without topics, in which brokers 2 and 3 are observers.
func testLeaderGauges(f fixture) {
	f.create("promoted", []int32{1, 2}, "min.insync.replicas=2")
	f.create("observed", []int32{1, 2, 3})
	f.write("observed", 3)
	healthy := gauges{
		"ObserverCount": 3, "ObserverInIsrCount": 1, "ObserverCaughtUpCount": 3, "ObserverMaxLagRecords": 0,
		"ObserverMaxLagMs": 0, "ObserverDivergedCount": 0, "ObserverSavedBytes": 0, "ObserverPatchGeneration": 2,
		"UnderReplicatedPartitions": 0,
	}
	f.awaitGauges(1, healthy)
	f.awaitGauges(3, gauges{"ObserverCount": 0, "ObserverPatchGeneration": 2})

	stopped := time.Now()
	f.stop(3)
	f.write("observed", 7)
	f.awaitGauges(1, gauges{
		"ObserverCount": 3, "ObserverCaughtUpCount": 2, "ObserverMaxLagRecords": 7, "UnderReplicatedPartitions": 1,
	})
	f.await("the lag in milliseconds grows", func(t *assert.CollectT) {
		lag := f.gauge(t, 1, "ObserverMaxLagMs")
		require.Greater(t, lag, int64(1000))
		require.Less(t, lag, (time.Since(stopped) + time.Minute).Milliseconds())
	})
	f.start(3)
	f.awaitGauges(1, healthy)
}

// testRollingRestart restarts the observers of a partition that has fewer full replicas than min.insync.replicas.
func testRollingRestart(f fixture) {
	const topic = "minimal"
	f.create(topic, []int32{1, 2, 3}, "min.insync.replicas=2")
	f.awaitISR(topic, 1, 2, 3)
	w := f.startTraffic(topic, 10)
	for _, observer := range []int32{2, 3} {
		f.awaitWrites(w, 10)
		f.stop(observer)
		f.awaitWrites(w, 10)
		f.start(observer)
		f.awaitISR(topic, 1, 2, 3)
	}
	f.requireAcknowledged(topic, w)
	// The client retries, so only the leader knows whether it rejected a write.
	rejected, err := f.cluster.Node(1).CountLines(0, "NotEnoughReplicas")
	require.NoError(f, err)
	require.Zero(f, rejected, "rejected writes")
}

func testSave(f fixture) {
	l := f.newLedger("ledger", 3)
	f.powerLoss(kept, l)
	f.start(1)
	f.awaitStopped(l)
	f.awaitSaved(l, kept)
	var size int64
	for _, file := range f.glob(3, "*.saved.log") {
		info, err := os.Stat(file)
		require.NoError(f, err)
		size += info.Size()
	}
	f.awaitGauges(3, gauges{"ObserverDivergedCount": 1, "ObserverSavedBytes": size})
}
