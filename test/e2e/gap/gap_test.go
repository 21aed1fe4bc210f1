// Package gap tests offset gaps on real brokers; see docs/operate/offset-gap.md. With an offset gap, the new leader
// skips a range of offsets after a failover, so that new records do not reuse the offsets of lost records.
//
// Every test writes 1,000 replicated records and 500 that only the old leader (east) receives. It then fails over to
// the observer (west), writes 700 new records, and checks what consumers and replicas see.
package gap

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// The topics. No offset gap is requested for notAsked, and the gap of tooSmall does not cover all lost offsets.
const (
	plain         = "plain"
	notAsked      = "not-asked"
	tooSmall      = "too-small"
	electedTwice  = "elected-twice"
	compacted     = "compacted"
	tiered        = "tiered"
	transactional = "transactional"
)

// gapEnd is the offset of the first new record.
const gapEnd = cut + recovery.MinEstimatedGap

var replicas = []int32{east, west}

func toWest(more ...string) []string {
	return append([]string{"failover", "--to", "west", "--fenced"}, more...)
}

// TestReaders checks that consumers of several client libraries receive every new record if the topic has an offset
// gap, and skip new records if it does not.
func TestReaders(t *testing.T) {
	tier.Shard(t, "guard")
	clients := libraries(t)
	f := start(t, framework.ClusterDir(t), localkafka.Spec{
		FormatArgs: []string{"--feature", "share.version=1"},
		Properties: map[string]string{
			"share.coordinator.state.topic.num.partitions": "1",
			"share.coordinator.state.topic.min.isr":        "1",
		},
	})
	f.Create(plain, replicas)
	f.Create(notAsked, replicas)
	f.Command(exit.Done, "policy", "--offset-gap", "auto", "--topic", plain, "--yes")
	f.Create("__share_group_state", []int32{east, bystander})
	f.CreatePartitions("__consumer_offsets", slices.Repeat([][]int32{{east, bystander}}, 3))

	running := lo.MapValues(clients, func(consume library, _ string) reader { return consume(f, plain, 0) })
	shared := java(f, plain, "share")
	fallBehind(f, plain, notAsked)
	for _, r := range append(lo.Values(running), shared) {
		r.await(f, lost)
	}

	loseEast(f, plain, notAsked)
	outcome := run(f, toWest()...).GapOutcome
	reusing := []recovery.Resumption{{PartitionID: kafka.PartitionID{Topic: notAsked}, ResumeFrom: cut}}
	assert.Equal(f, recovery.GapOutcome{Written: 1, Reusing: reusing}, outcome)
	write(f, fresh, plain, notAsked)

	for name, consume := range clients {
		f.Subtest(name+" keeps running", func(f framework.Fixture) {
			running[name].requireExactly(f, replicated, lost, fresh)
		})
		f.Subtest(name+" restarts", func(f framework.Fixture) {
			consume(f, plain, eastEnd).requireExactly(f, fresh)
		})
		f.Subtest(name+" skips records without a gap", func(f framework.Fixture) {
			consume(f, notAsked, eastEnd).requireExactly(f, fresh[len(lost):])
		})
	}
	f.Subtest("a share group", func(f framework.Fixture) {
		// A share consumer does not guarantee any order.
		f.Await("all new records arrive", func(t *assert.CollectT) { require.Zero(t, len(lo.Without(fresh, shared(t)...))) })
	})
}

// TestKindsOfTopics checks offset gaps on transactional, tiered and compacted topics, and across a second election.
func TestKindsOfTopics(t *testing.T) {
	tier.Shard(t, "guard")
	dir := framework.ClusterDir(t)
	f := start(t, dir, localkafka.Spec{Properties: lo.Assign(framework.TieredStorage(t, dir), map[string]string{
		"log.cleaner.backoff.ms":          "200",
		"log.initial.task.delay.ms":       "0",
		"log.retention.check.interval.ms": "500",
	})})
	for _, topic := range []string{tooSmall, electedTwice, transactional} {
		f.Create(topic, replicas)
	}
	f.Create(compacted, replicas, smallSegments,
		"cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0")
	f.Create(tiered, replicas, smallSegments, "remote.storage.enable=true")
	f.CreatePartitions("__transaction_state", slices.Repeat([][]int32{{east, bystander}}, 3))

	// West has the records of the first transaction, but not its marker.
	inEast := beginTransaction(f, "east", replicated)
	f.AwaitCommitted(west, transactional, cut)
	topics := []string{tooSmall, electedTwice, compacted, tiered}
	fallBehind(f, topics...)
	require.NoError(f, inEast.EndTransaction(f.Context(), kgo.TryCommit))
	require.NoError(f, beginTransaction(f, "lost", lost).EndTransaction(f.Context(), kgo.TryCommit))
	f.AwaitCommitted(east, transactional, eastEnd+2)
	f.Await("east has uploaded lost records", func(t *assert.CollectT) {
		uploaded, err := filepath.Glob(filepath.Join(dir, "kafka-tiered-storage", "*", "*.log"))
		require.NoError(t, err)
		require.NotEmpty(t, framework.ReadBatches(t, uploaded...).From(cut))
	})

	loseEast(f, append(topics, transactional)...)
	result := run(f, toWest("--offset-gap", "auto",
		"--offset-gap", tooSmall+"=300", "--offset-gap", electedTwice+"=5000000")...)
	assert.Equal(f, recovery.GapOutcome{Written: 5}, result.GapOutcome)
	write(f, fresh, topics...)

	f.Subtest("transactional", transactionsEndAfterTheGap)
	f.Subtest("tiered", remoteSegmentsHaveTheGap)
	f.Subtest("compacted", markersSurviveTheCleaner)
	f.Subtest("a second election", secondGapEndsBeyondTheFirst)
	f.Subtest("east returns", eastReturns)
}

func beginTransaction(f framework.Fixture, id string, keys []string) *kgo.Client {
	client := f.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(framework.Patience))
	require.NoError(f, client.BeginTransaction())
	produce(f, client, transactional, keys)
	return client
}

func transactionsEndAfterTheGap(f framework.Fixture) {
	require.NoError(f, beginTransaction(f, "aborted", keys("aborted", 10)).EndTransaction(f.Context(), kgo.TryAbort))
	require.NoError(f, beginTransaction(f, "west", fresh).EndTransaction(f.Context(), kgo.TryCommit))

	franzGo(f, transactional, eastEnd).requireExactly(f, fresh)
	franzGo(f, transactional, 0).requireExactly(f, replicated, fresh)
	java(f, transactional, "0").requireExactly(f, replicated, fresh)
}

func remoteSegmentsHaveTheGap(f framework.Fixture) {
	f.ConfigureTopics("local.retention.bytes", "1", tiered)
	f.Await("the gap is only in remote storage", func(t *assert.CollectT) {
		offsets := lo.Keys(f.Replica(t, west, tiered))
		require.NotEmpty(t, offsets)
		require.Greater(t, slices.Min(offsets), int64(gapEnd))
	})

	franzGo(f, tiered, eastEnd).requireExactly(f, fresh)

	// Kafka serves a remote segment to its end, so a segment that east has uploaded may deliver some lost records.
	all := franzGo(f, tiered, 0).await(f, fresh)
	assert.Equal(f, slices.Concat(replicated, fresh), lo.Without(all, lost...))
	f.Delete(tiered)
}

// markersSurviveTheCleaner checks that compaction keeps the control records that enclose a gap. A new replica derives
// the start of a leader epoch from the first batch that it copies. Without the first marker, the epoch would start
// after the gap, and Kafka would not detect that east's lost records have diverged.
func markersSurviveTheCleaner(f framework.Fixture) {
	franzGo(f, compacted, eastEnd).requireExactly(f, fresh)

	// Overwrite all keys three times to force several cleaner passes, because the cleaner removes an ordinary control
	// record only in its second pass.
	previous := int64(gapEnd)
	for range 3 {
		next := logEnd(f, f, west, compacted)
		write(f, fresh, compacted)
		f.Await(fmt.Sprint("the cleaner removes offset ", previous), func(t *assert.CollectT) {
			log := f.Replica(t, west, compacted)
			require.Contains(t, log, next)
			require.NotContains(t, log, previous)
		})
		previous = next
	}

	f.Reassign(compacted, bystander, west, east)
	f.AwaitISR(compacted, west, bystander)
	require.NoError(f, f.ElectPreferred(compacted))
	f.AwaitLeader(compacted, bystander)
	f.Await("the copy has both markers", func(t *assert.CollectT) {
		require.Subset(t, lo.Keys(f.Replica(t, bystander, compacted)), []int64{cut, gapEnd - 1})
	})
}

// secondGapEndsBeyondTheFirst fails back to east, which has never replicated the first gap. The second gap must still
// end after all offsets that west has used.
func secondGapEndsBeyondTheFirst(f framework.Fixture) {
	used := logEnd(f, f, west, electedTwice)
	f.Stop(west)
	f.Restart(east)
	require.EqualValues(f, eastEnd, logEnd(f, f, east, electedTwice))

	run(f, "failover", "--elect-only", electedTwice, "--fenced", "--revert-failover", "--offset-gap", "auto")
	require.Greater(f, logEnd(f, f, east, electedTwice), used)

	newest := keys("newest", 10)
	write(f, newest, electedTwice)
	franzGo(f, electedTwice, used).requireExactly(f, newest)
	f.Delete(electedTwice)
	f.Restart(west)
}

func eastReturns(f framework.Fixture) {
	awaitOffsetCheck(f, state.OffsetCheck{Covered: 2, Reused: []state.ReusedOffsets{{
		PartitionID: kafka.PartitionID{Topic: tooSmall},
		OffsetRange: kafka.OffsetRange{From: cut + 300, Until: eastEnd},
	}}})

	dir := f.TempDir()
	result := run(f, "salvage", "--export-dir", dir)
	f.CopyBack(dir, tooSmall, transactional)
	diverged := lo.KeyBy(result.Diverged, func(d recovery.Divergence) string { return d.Topic })
	assert.Equal(f, bystander, diverged[compacted].Leader)
	assert.EqualValues(f, len(lost), diverged[compacted].OnlyObserver.Value)
	assert.EqualValues(f, len(fresh), diverged[tooSmall].OnlyLeader.Value)

	franzGo(f, transactional, 0).requireExactly(f, replicated, fresh, lost)
	assert.NotContains(f, f.Defaults(f, west), kafka.SettingOffsetGap.Key(transactional))
	f.AwaitSameLogs()
}

func TestGapWithZooKeeper(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, framework.ClusterDir(t), localkafka.Spec{
		Mode:       versions.ZK,
		First:      bystander, // the broker that starts first becomes the controller
		Properties: map[string]string{"zookeeper.session.timeout.ms": "9000"},
	})
	f.Create(plain, replicas)
	f.Create(notAsked, replicas)
	f.Command(exit.Refused, "policy", "--offset-gap", "auto", "--yes")
	fallBehind(f, plain)
	loseEast(f, plain)

	f.Command(exit.Refused, toWest("--dry-run", "--offset-gap", plain+"=auto")...)
	first := run(f, "failover", "--elect-only", plain, "--fenced", "--offset-gap", "auto")
	assert.Equal(f, recovery.GapOutcome{Written: 1}, first.GapOutcome)
	run(f, toWest()...)
	assert.Zero(f, logEnd(f, f, west, notAsked))
	assert.NotContains(f, f.Defaults(f, west), "observer.offset.gap")

	write(f, fresh, plain)
	franzGo(f, plain, eastEnd).requireExactly(f, fresh)

	f.Restart(east)
	awaitOffsetCheck(f, state.OffsetCheck{Covered: 1})
}
