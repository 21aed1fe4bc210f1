// When a leader loses acknowledged records, an observer saves its copies to files before it truncates its log. These
// tests cause such losses, and check that the saved files contain the lost records.
//
// A framework.Ledger is a topic with one full replica on broker 1 and one observer. NewLedger(topic, observer) creates
// it with framework.Written records, and PowerLoss(offset, ...) kills broker 1 and truncates its log to that offset,
// usually framework.Kept.

package broker

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

// TestSavedRecordsSurvive checks that the saved files survive every operation that deletes the observer's replica.
func TestSavedRecordsSurvive(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, localtest.Spec{
		Brokers: 2,
		Properties: map[string]string{
			"log.retention.check.interval.ms": "500",
			"log.segment.delete.delay.ms":     "100",
		},
	})
	f.Set("observer.broker.ids", "2")
	var all []framework.Ledger
	add := func(topic string) framework.Ledger {
		all = append(all, f.NewLedger(topic, 2))
		return all[len(all)-1]
	}
	// Each subtest below uses one of these topics. "unlisted" will lose its observer list. "higher" and "lower" will be
	// truncated above and below the first saved offset. In the topic "passed", the leader's log start offset will move
	// beyond the observer's log end offset.
	plain := add("plain")
	long := add(strings.Repeat("n", 249))
	recreated := add("recreated")
	unlisted := add("unlisted")
	reassigned := add("reassigned")
	expired := add("expired")
	higher := add("higher")
	lower := add("lower")
	passed := add("passed")
	f.PowerLoss(framework.Kept, all...)
	f.Restart(1)
	for _, l := range all {
		f.AwaitFetchingStopped(l)
	}

	f.Subtest("SeveralSegments", func(f framework.Fixture) {
		f.AwaitSaved(plain, framework.Kept)
		require.Len(f, f.SavedFiles(plain), 4)
		f.AwaitGauges(2, framework.Gauges{"ObserverDivergedCount": int64(len(all))})
	})
	f.Subtest("LongTopicName", func(f framework.Fixture) { f.AwaitSaved(long, framework.Kept) })
	f.Subtest("DumpLogSegments", func(f framework.Fixture) { testDumpLog(f, plain) })
	f.Subtest("Reassignment", func(f framework.Fixture) {
		f.Reassign(reassigned.Topic, 1)
		f.Await("the replica is deleted", func(t *assert.CollectT) { require.Empty(t, f.Glob(2, "reassigned-0*")) })
		f.AwaitSaved(reassigned, framework.Kept)
	})
	f.Subtest("Retention", func(f framework.Fixture) {
		resp, err := f.Admin.AlterTopicConfigs(f.Context(),
			[]kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, expired.Topic)
		require.NoError(f, err)
		require.NoError(f, resp[0].Err)
		f.Await("the segments are deleted", func(t *assert.CollectT) {
			require.Empty(t, framework.ReadBatches(t, f.Glob(2, "expired-0/*.log*")...))
		})
		f.AwaitSaved(expired, framework.Kept)
	})

	// Recreate the topic. The new topic loses the same offsets in the same leader epoch as the deleted topic.
	f.Delete(recreated.Topic)
	successor := f.NewLedger(recreated.Topic, 2)
	f.Stop(2)
	f.PowerLoss(framework.Kept, successor)
	f.PowerLoss(framework.Kept-10, lower)
	f.Restart(1)
	advanceLogStart(f, higher, framework.Kept+10) // this offset is in a segment that was saved as a hard link
	advanceLogStart(f, passed, framework.Written+1)
	for _, l := range []framework.Ledger{unlisted, higher, lower} {
		clearObservers(f, l.Topic)
	}
	f.Restart(2)
	f.Subtest("Restart", func(f framework.Fixture) {
		f.AwaitFetchingStopped(plain)
		f.AwaitSaved(plain, framework.Kept)
		require.Len(f, f.SavedFiles(plain), 4)
	})
	f.Subtest("RecreatedTopic", func(f framework.Fixture) {
		f.AwaitSaved(successor, framework.Kept)
		f.AwaitSaved(recreated, framework.Kept)
	})
	f.Subtest("Unlisting", func(f framework.Fixture) { f.AwaitSavedAndFollowing(unlisted, framework.Kept) })
	f.Subtest("TruncationAtLowerOffset", func(f framework.Fixture) { f.AwaitSavedAndFollowing(lower, framework.Kept-10) })
	f.Subtest("TruncationAtHigherOffset", func(f framework.Fixture) {
		f.AwaitReplicated(2, higher.Topic, framework.Kept+10)
		f.AwaitSaved(higher, framework.Kept)
	})
	f.Subtest("LogStartPasses", func(f framework.Fixture) {
		f.AwaitReplicated(2, passed.Topic, framework.Written+1)
		f.AwaitSaved(passed, framework.Kept)
	})
	f.Subtest("RollbackToStockJars", func(f framework.Fixture) {
		f.RestartOnStockJars(2)
		f.AwaitSavedAndFollowing(plain, framework.Kept)
	})
}

// advanceLogStart refills the leader's log up to and including offset, and deletes the records before it.
func advanceLogStart(f framework.Fixture, l framework.Ledger, offset int64) {
	f.Helper()
	f.Write(l.Topic, int(offset)-framework.Kept+1)
	// Send the request directly to the leader, because the admin client might ask the stopped observer for metadata.
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: l.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}
	resp, err := f.Cluster.RequestPatiently(f.Context(), 1, req)
	require.NoError(f, err)
	require.Zero(f, resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
}

// testDumpLog reads the saved files with the unpatched kafka-dump-log.
func testDumpLog(f framework.Fixture, l framework.Ledger) {
	files := f.SavedFiles(l)
	require.NotEmpty(f, files, "saved files")
	stock := strings.Join(f.Cluster.Spec.Jars[framework.StockJars], ":")
	out := framework.Exec(f, f.Cluster.Spec.Java, "-XX:TieredStopAtLevel=1", "-cp", stock,
		"kafka.tools.DumpLogSegments", "--deep-iteration", "--files", strings.Join(files, ","))
	require.Equal(f, framework.Written-framework.Kept, strings.Count(out, "isvalid: true"), "%s", out)
	for offset := framework.Kept; offset < framework.Written; offset++ {
		require.Contains(f, out, fmt.Sprintf("| offset: %d ", offset))
	}
}

// TestSavingUnderFaults lets the leader lose records while observer 2 is offline and the disk of observer 3 is full.
func TestSavingUnderFaults(t *testing.T) {
	tier.Shard(t, "guard")
	dir := framework.ClusterDir(t)
	disk := mounttest.Tmpfs(t, "32m")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "node-3"), 0o755))
	require.NoError(t, os.Symlink(disk, filepath.Join(dir, "node-3", "data")))
	f := startIn(t, dir, localtest.Spec{Brokers: 3})
	f.Set("observer.broker.ids", "2,3")
	f.Set(kafka.SavedMaxBytesKey, "1000000000") // Only the free disk space should limit the saved files.
	unlisted := f.NewLedger("unlisted", 2)
	checkpoint := f.NewLedger("checkpoint", 2)
	linking := f.NewLedger("linking", 2)
	copying := f.NewLedger("copying", 2)
	compacted := f.NewLedger("compacted", 2, "cleanup.policy=compact")
	stale := f.NewLedger("stale", 2, "cleanup.policy=compact")
	// With unclean election, nothing but the failure to save prevents the truncation.
	full := f.NewLedger("full", 3, "unclean.leader.election.enable=true")
	f.Create("healthy", []int32{1, 3})

	f.Kill(2)
	f.RewindCheckpoint(checkpoint.Observer, checkpoint.Topic, framework.Written, framework.Kept-1)
	linkSegments(f, linking, 2)
	links := linkSegments(f, copying, 4)
	require.NoError(f, os.WriteFile(links[0]+".tmp", make([]byte, 7*framework.RecordSize), 0o644))
	filler := filepath.Join(disk, "filler")
	mounttest.Fill(f, disk, filler, 8*framework.RecordSize) // leaves room for 8 records, but the save copies 10

	// Broker 1 will later return with these records, which the observer has never fetched.
	f.Write(stale.Topic, 20)
	restoreStale := backUp(f, stale)
	f.PowerLoss(framework.Written, stale)
	f.PowerLoss(framework.Kept, unlisted, checkpoint, linking, copying, compacted, full)
	f.Restart(1)
	for _, l := range []framework.Ledger{unlisted, linking, copying} {
		clearObservers(f, l.Topic)
	}
	f.Restart(2)
	f.Subtest("UnlistedWhileOffline", func(f framework.Fixture) { f.AwaitSavedAndFollowing(unlisted, framework.Kept) })
	f.Subtest("StaleHighWatermark", func(f framework.Fixture) { f.AwaitSavedAndFollowing(checkpoint, framework.Kept) })
	f.Subtest("CrashWhileLinking", func(f framework.Fixture) { f.AwaitSavedAndFollowing(linking, framework.Kept) })
	f.Subtest("CrashWhileCopying", func(f framework.Fixture) { f.AwaitSavedAndFollowing(copying, framework.Kept) })
	f.Subtest("LossOnCompactedTopic", func(f framework.Fixture) {
		f.AwaitFetchingStopped(compacted)
		f.AwaitSaved(compacted, framework.Kept)
	})
	f.Subtest("FullDisk", func(f framework.Fixture) {
		f.AwaitFetchingStopped(full)
		f.AwaitLogLine(3, "free bytes")
		awaitDiverged(f, full, kafka.TailUnsaved)
		require.Empty(f, f.SavedFiles(full))
		f.Write("healthy", 1)
		f.AwaitReplicated(3, "healthy", 0)
		f.AwaitGauges(3, framework.Gauges{
			"ObserverDivergedCount":                                   1,
			"kafka.log:type=LogManager,name=OfflineLogDirectoryCount": 0,
		})
	})

	// The observer retries the save in the next leader epoch, and must count the temporary files of a crashed attempt as
	// free space. It has two partial segments to copy, with the offsets 15 to 20 and 40 to 45. Create a temporary file for
	// each, because either may be copied first.
	require.NoError(f, os.Truncate(filler, 8<<20))
	require.NoError(f, os.Rename(filler, f.Path(3, "15.20.0"+full.Suffix+".tmp")))
	mounttest.Fill(f, disk, f.Path(3, "40.45.0"+full.Suffix+".tmp"), 8*framework.RecordSize)
	f.Write(stale.Topic, 5)
	f.AwaitCommitted(2, stale.Topic, framework.Written+5)
	stale.Acknowledged = f.Replica(f, 1, stale.Topic)
	restoreStale()
	f.Restart(1)
	f.Subtest("SpaceFreed", func(f framework.Fixture) {
		f.AwaitSavedAndFollowing(full, framework.Kept)
		f.AwaitGauges(3, framework.Gauges{"ObserverDivergedCount": 0})
	})
	// The leader has returned with an old log that lacks the observer's last epoch. The observer cannot distinguish this
	// from an epoch that compaction removed, so it saves the records and then truncates.
	f.Subtest("StaleLeaderOfCompactedTopic", func(f framework.Fixture) {
		f.AwaitSavedAndFollowing(stale, framework.Written)
	})
}

func TestSavingAcrossEpochs(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, localtest.Spec{Brokers: 2})
	f.Set("observer.broker.ids", "2")
	l := divergeAcrossEpochs(f)

	// An unpatched broker truncates segments in place, which must not damage the saved files.
	f.RestartOnStockJars(2)
	f.AwaitSavedAndFollowing(l, framework.Kept)
}

// divergeAcrossEpochs gives each log a leader epoch that the other lacks, so that truncation takes two rounds.
func divergeAcrossEpochs(f framework.Fixture, settings ...string) framework.Ledger {
	l := f.NewLedger("ledger", 2, settings...)
	f.Stop(2)
	restoreComplete := backUp(f, l)
	f.PowerLoss(framework.Kept, l)
	f.Restart(1)
	f.Write(l.Topic, 3)
	restoreDiverged := backUp(f, l)

	restoreComplete()
	f.Restart(1)
	f.Restart(2)
	// Add another segment, so that the first round of truncation ends in one of the middle saved segments.
	f.Write(l.Topic, 10)
	f.AwaitCommitted(2, l.Topic, framework.Written+10)
	l.Acknowledged = f.Replica(f, 1, l.Topic)

	restoreDiverged()
	f.Restart(1)
	f.AwaitFetchingStopped(l)
	f.AwaitSaved(l, framework.Kept)
	return l
}

// backUp kills broker 1 and copies its replica. The returned function kills it again and restores the copy.
func backUp(f framework.Fixture, l framework.Ledger) (restore func()) {
	f.Kill(1)
	replica := f.Path(1, l.Topic+"-0")
	backup := f.TempDir()
	require.NoError(f, os.CopyFS(backup, os.DirFS(replica)))
	return func() {
		f.Kill(1)
		require.NoError(f, os.RemoveAll(replica))
		require.NoError(f, os.CopyFS(replica, os.DirFS(backup)))
	}
}

// linkSegments creates the first count hard links of a save, as an observer that crashed would have left them.
func linkSegments(f framework.Fixture, l framework.Ledger, count int) (links []string) {
	for _, file := range f.Glob(l.Observer, l.Topic+"-0/*.log")[1 : 1+count] {
		offsets := slices.Sorted(maps.Keys(framework.ReadBatches(f, file).From(framework.Kept)))
		link := f.Path(l.Observer, fmt.Sprintf("%d.%d.0%s", offsets[0], offsets[len(offsets)-1]+1, l.Suffix))
		require.NoError(f, os.Link(file, link))
		links = append(links, link)
	}
	return links
}
