// A framework.Ledger is a topic with one full replica on broker 1 and one observer. NewLedger(topic, observer) creates
// it with framework.Written records, and PowerLoss(offset, ...) kills broker 1 and truncates its log to that offset,
// usually framework.Kept.

package broker

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestTruncationOnRequest makes a leader lose records three times. The diverged observer must keep its log until the
// truncation is approved for the current leader epoch. Each subtest starts in the state that the previous one left.
func TestTruncationOnRequest(t *testing.T) {
	tier.Shard(t, "guard")
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) {
			// With ZooKeeper, a restart needs a running broker to see that the old session has expired.
			f := start(t, localtest.Spec{Mode: mode, Brokers: 3})
			f.Set("observer.broker.ids", "2")
			l := divergeAcrossEpochs(f)
			first := currentApproval(f, l)

			f.Subtest("TailOverSeveralEpochs", func(f framework.Fixture) { testTruncationInPlace(f, l) })
			f.Subtest("StaleApproval", func(f framework.Fixture) { testStaleApproval(f, l, first) })
			f.Subtest("LimitOfSavedFiles", testSavedLimit)
			f.AwaitSameLogs()
		})
	}
}

// testTruncationInPlace runs salvage for a topic whose observer has diverged at offset framework.Kept. The observer
// must truncate its existing log, instead of being removed and added again.
func testTruncationInPlace(f framework.Fixture, l framework.Ledger) {
	// The test keeps the segment open, so that the file system cannot give its inode to a new file.
	path := f.Glob(l.Observer, l.Topic+"-0/*.log")[0]
	segment, err := os.Open(path)
	require.NoError(f, err)
	defer segment.Close()
	f.Converge()
	partition := f.Describe(f, 1, l.Topic).Partitions[0]
	end := logEnd(f, 1, l.Topic)

	dir := f.TempDir()
	f.Command(exit.Done, "salvage", l.Topic, "--yes", "--export-dir", dir)
	f.CopyBack(dir, l.Topic)

	f.AwaitReplicated(l.Observer, l.Topic, 0)
	assert.EqualValues(f, len(l.Acknowledged)-framework.Kept, logEnd(f, 1, l.Topic)-end, "copied records")
	// The leader epoch must be unchanged. It would have increased if salvage had removed the replica.
	assert.Equal(f, partition, f.Describe(f, 1, l.Topic).Partitions[0])

	before, err := segment.Stat()
	require.NoError(f, err)
	after, err := os.Stat(path)
	require.NoError(f, err)
	assert.True(f, os.SameFile(before, after), "the first segment is still the same file")

	f.AwaitSaved(l, framework.Kept)
	assert.NotContains(f, f.ObserverState(l.Observer), "diverged."+l.Topic+"-0")
	assert.NotContains(f, f.Defaults(f, 1), "observer.release.0")
}

// testStaleApproval checks that an observer ignores the truncation approval for an earlier loss. An interrupted salvage
// can leave such an approval in the cluster.
func testStaleApproval(f framework.Fixture, l framework.Ledger, stale kafka.TruncationApproval) {
	const key = "observer.release.7"
	f.Set(key, stale.String())
	witness := f.NewLedger("witness", l.Observer)
	f.AwaitCommitted(l.Observer, l.Topic, logEnd(f, 1, l.Topic))
	intact := f.Replica(f, l.Observer, l.Topic)

	f.PowerLoss(framework.Kept, l, witness)
	f.Restart(1)
	awaitDiverged(f, l, kafka.TailSaved)
	awaitDiverged(f, witness, kafka.TailSaved)

	// Both approvals are in one config value. Once the topic "witness" is truncated, the broker has read the stale one
	// too.
	f.Set(key, fmt.Sprintf("%s,%s", stale, currentApproval(f, witness)))
	f.AwaitSavedAndFollowing(witness, framework.Kept)
	require.Equal(f, intact, f.Replica(f, l.Observer, l.Topic))

	f.Set(key, currentApproval(f, l).String())
	f.AwaitReplicated(l.Observer, l.Topic, 0)
}

// testSavedLimit checks that hard links count toward the size limit for saved records. The limit leaves room for the
// ten records that the observer copies, but not for the twenty more that it saves as hard links.
func testSavedLimit(f framework.Fixture) {
	used := f.Gauge(f, 2, "ObserverSavedBytes")
	require.Greater(f, used, int64(30*framework.RecordSize), "earlier saved files must be larger than the new files")
	f.Set(kafka.SavedMaxBytesKey, fmt.Sprint(used+20*framework.RecordSize))
	l := f.NewLedger("limited", 2)

	f.PowerLoss(framework.Kept, l)
	f.Restart(1)
	awaitDiverged(f, l, kafka.TailUnsaved)
	assert.Empty(f, f.SavedFiles(l))
	assert.Equal(f, l.Acknowledged, f.Replica(f, 2, l.Topic))
	assert.Contains(f, f.Command(exit.Failed, "status"), kafka.SavedMaxBytesKey)

	// Raise the limit and restart the observer, as status recommends.
	f.Set(kafka.SavedMaxBytesKey, fmt.Sprint(used+100*framework.RecordSize))
	f.Stop(2)
	f.Restart(2)
	awaitDiverged(f, l, kafka.TailSaved)
	testTruncationInPlace(f, l)
}

// currentApproval returns the truncation approval for l's observer in the current leader epoch.
func currentApproval(f framework.Fixture, l framework.Ledger) kafka.TruncationApproval {
	topic := f.Describe(f, 1, l.Topic)
	epoch := topic.Partitions[0].LeaderEpoch
	return kafka.TruncationApproval{Broker: l.Observer, TopicID: topic.TopicID, LeaderEpoch: epoch}
}

// awaitDiverged waits until the observer reports that it has stopped at framework.Kept in the current leader epoch.
func awaitDiverged(f framework.Fixture, l framework.Ledger, tail kafka.Tail) (entry string) {
	f.Helper()
	f.AwaitLeader(l.Topic, 1)
	f.Await(fmt.Sprintf("the diverged records of %s are reported as %s", l.Topic, tail), func(t *assert.CollectT) {
		entry = fmt.Sprintf("%d:%d:%s", currentApproval(f, l).LeaderEpoch, framework.Kept, tail)
		require.Equal(t, entry, f.ObserverState(l.Observer)["diverged."+l.Topic+"-0"])
	})
	return entry
}

func logEnd(f framework.Fixture, broker int32, topic string) (end int64) {
	f.Helper()
	f.Await("the broker reports its log end", func(t *assert.CollectT) {
		var err error
		end, err = framework.LogEnd(f.Context(), f.Cluster, broker, topic)
		require.NoError(t, err)
	})
	return end
}
