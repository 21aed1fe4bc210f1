//go:build cluster

package brokertest

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/mounttest"
)

// TestSavedRecordsSurvive lets the leader lose records, then does everything that deletes the observer's replica.
func TestSavedRecordsSurvive(t *testing.T) {
	f := newFixture(t, clusterDir(t), localkafka.Spec{Mode: release.KRaft, Brokers: 2, Properties: map[string]string{
		"log.retention.check.interval.ms": "500", "log.segment.delete.delay.ms": "100",
	}})
	f.set("observer.broker.ids", "2")
	var all []ledger
	add := func(topic string) ledger {
		all = append(all, f.newLedger(topic, 2))
		return all[len(all)-1]
	}
	plain := add("plain")
	long := add(strings.Repeat("n", 249))
	recreated := add("recreated")
	unlisted := add("unlisted")
	reassigned := add("reassigned")
	expired := add("expired")
	higher := add("higher")
	lower := add("lower")
	passed := add("passed")
	f.powerLoss(kept, all...)
	f.start(1)
	for _, l := range all {
		f.awaitStopped(l)
	}

	f.run("SeveralSegments", func(f fixture) {
		f.awaitSaved(plain, kept)
		require.Len(f, f.savedFiles(plain), 4)
		f.awaitGauges(2, gauges{"ObserverDivergedCount": int64(len(all))})
	})
	f.run("LongTopicName", func(f fixture) { f.awaitSaved(long, kept) })
	f.run("DumpLogSegments", func(f fixture) { testDumpLog(f, plain) })
	f.run("Reassignment", func(f fixture) {
		f.reassign(reassigned.topic, 1)
		f.await("the replica is deleted", func(t *assert.CollectT) { require.Empty(t, f.glob(2, "reassigned-0*")) })
		f.awaitSaved(reassigned, kept)
	})
	f.run("Retention", func(f fixture) {
		resp, err := f.admin.AlterTopicConfigs(f.Context(),
			[]kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, expired.topic)
		require.NoError(f, err)
		require.NoError(f, resp[0].Err)
		f.await("the segments are deleted", func(t *assert.CollectT) {
			require.Empty(t, readBatches(t, f.glob(2, "expired-0/*.log*")...))
		})
		f.awaitSaved(expired, kept)
	})

	// The second topic of this name loses the same offsets in the same leader epoch.
	f.delete(recreated.topic)
	successor := f.newLedger(recreated.topic, 2)
	f.stop(2)
	f.powerLoss(kept, successor)
	f.powerLoss(kept-10, lower)
	f.start(1)
	f.advanceLogStart(higher, kept+10) // into a segment that was saved as a hard link
	f.advanceLogStart(passed, written+1)
	for _, l := range []ledger{unlisted, higher, lower} {
		f.unlist(l.topic)
	}
	f.start(2)
	f.run("Restart", func(f fixture) {
		f.awaitStopped(plain)
		f.awaitSaved(plain, kept)
		require.Len(f, f.savedFiles(plain), 4)
	})
	f.run("RecreatedTopic", func(f fixture) {
		f.awaitSaved(successor, kept)
		f.awaitSaved(recreated, kept)
	})
	f.run("Unlisting", func(f fixture) { f.awaitOverwritten(unlisted, kept) })
	f.run("TruncationAtLowerOffset", func(f fixture) { f.awaitOverwritten(lower, kept-10) })
	f.run("TruncationAtHigherOffset", func(f fixture) {
		f.awaitReplicated(2, higher.topic, kept+10)
		f.awaitSaved(higher, kept)
	})
	f.run("LogStartPasses", func(f fixture) {
		f.awaitReplicated(2, passed.topic, written+1)
		f.awaitSaved(passed, kept)
	})
	f.run("RollbackToStockJars", func(f fixture) {
		f.stop(2)
		require.NoError(f, f.cluster.SetClasspath(2, stockJars))
		f.start(2)
		f.awaitOverwritten(plain, kept)
	})
}

// advanceLogStart refills the leader's log up to and including offset, and deletes the records before it.
func (f fixture) advanceLogStart(l ledger, offset int64) {
	f.Helper()
	f.write(l.topic, int(offset)-kept+1)
	// Straight to the leader: the admin client might look it up on the stopped observer.
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: l.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}
	resp, err := f.cluster.RequestBroker(f.Context(), 1, req)
	require.NoError(f, err)
	require.Zero(f, resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
}

// testDumpLog reads the saved files with the unpatched kafka-dump-log.
func testDumpLog(f fixture, l ledger) {
	files := f.savedFiles(l)
	require.NotEmpty(f, files, "saved files")
	out, err := exec.CommandContext(f.Context(), "java", "-XX:TieredStopAtLevel=1",
		"-cp", strings.Join(f.cluster.Spec.Jars[stockJars], ":"),
		"kafka.tools.DumpLogSegments", "--deep-iteration", "--files", strings.Join(files, ",")).CombinedOutput()
	require.NoError(f, err, "%s", out)
	require.Equal(f, written-kept, strings.Count(string(out), "isvalid: true"), "%s", out)
	for offset := kept; offset < written; offset++ {
		require.Contains(f, string(out), fmt.Sprintf("| offset: %d ", offset))
	}
}

// TestSavingUnderFaults lets the leader lose records while observer 2 is offline and the disk of observer 3 is full.
func TestSavingUnderFaults(t *testing.T) {
	dir := clusterDir(t)
	disk := mounttest.Tmpfs(t, "32m")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "node-3"), 0o755))
	require.NoError(t, os.Symlink(disk, filepath.Join(dir, "node-3", "data")))
	f := newFixture(t, dir, localkafka.Spec{Mode: release.KRaft, Brokers: 3})
	f.set("observer.broker.ids", "2,3")
	unlisted := f.newLedger("unlisted", 2)
	checkpoint := f.newLedger("checkpoint", 2)
	linking := f.newLedger("linking", 2)
	copying := f.newLedger("copying", 2)
	compacted := f.newLedger("compacted", 2, "cleanup.policy=compact")
	stale := f.newLedger("stale", 2, "cleanup.policy=compact")
	// With unclean election, nothing but the failure to save prevents the truncation.
	full := f.newLedger("full", 3, "unclean.leader.election.enable=true")
	f.create("healthy", []int32{1, 3})

	f.kill(2)
	f.rewindCheckpoint(checkpoint, kept-1)
	f.linkSegments(linking, 2)
	links := f.linkSegments(copying, 4)
	require.NoError(f, os.WriteFile(links[0]+".tmp", make([]byte, 7*recordSize), 0o644))
	filler := filepath.Join(disk, "filler")
	mounttest.Fill(f, disk, filler, 8*recordSize) // the copies need 10 records

	// Broker 1 will return with this tail, which the observer never had.
	f.write(stale.topic, 20)
	restoreStale := f.backUp(stale)
	f.powerLoss(written, stale)
	f.powerLoss(kept, unlisted, checkpoint, linking, copying, compacted, full)
	f.start(1)
	for _, l := range []ledger{unlisted, linking, copying} {
		f.unlist(l.topic)
	}
	f.start(2)
	f.run("UnlistedWhileOffline", func(f fixture) { f.awaitOverwritten(unlisted, kept) })
	f.run("StaleHighWatermark", func(f fixture) { f.awaitOverwritten(checkpoint, kept) })
	f.run("CrashWhileLinking", func(f fixture) { f.awaitOverwritten(linking, kept) })
	f.run("CrashWhileCopying", func(f fixture) { f.awaitOverwritten(copying, kept) })
	f.run("LossOnCompactedTopic", func(f fixture) {
		f.awaitStopped(compacted)
		f.awaitSaved(compacted, kept)
	})
	f.run("FullDisk", func(f fixture) {
		f.awaitStopped(full)
		f.awaitLogLine(3, "free bytes")
		require.Equal(f, full.acknowledged.from(kept), readBatches(f, f.savedFiles(full)...).from(kept), "hard links")
		f.write("healthy", 1)
		f.awaitReplicated(3, "healthy", 0)
		f.awaitGauges(3, gauges{"ObserverDivergedCount": 1, "kafka.log:type=LogManager,name=OfflineLogDirectoryCount": 0})
	})

	// The next leader epoch retries the save. The partial copy of a crashed attempt counts as free space.
	// The two segments are copied in directory order, so each gets one.
	require.NoError(f, os.Truncate(filler, 8<<20))
	require.NoError(f, os.Rename(filler, f.path(3, "15.20.0"+full.suffix+".tmp")))
	mounttest.Fill(f, disk, f.path(3, "40.45.0"+full.suffix+".tmp"), 8*recordSize)
	f.write(stale.topic, 5)
	f.awaitCommitted(2, stale.topic, written+5)
	stale.acknowledged = f.replica(f, 1, stale.topic)
	restoreStale()
	f.start(1)
	f.run("SpaceFreed", func(f fixture) {
		f.awaitOverwritten(full, kept)
		f.awaitGauges(3, gauges{"ObserverDivergedCount": 0})
	})
	// To the observer, this looks like an epoch that compaction removed.
	f.run("StaleLeaderOfCompactedTopic", func(f fixture) { f.awaitOverwritten(stale, written) })
}

// TestSavingAcrossEpochs gives each log a leader epoch that the other lacks, so that truncation takes two rounds.
func TestSavingAcrossEpochs(t *testing.T) {
	f := newFixture(t, clusterDir(t), localkafka.Spec{Mode: release.KRaft, Brokers: 2})
	f.set("observer.broker.ids", "2")
	l := f.newLedger("ledger", 2)
	f.stop(2)
	restoreComplete := f.backUp(l)
	f.powerLoss(kept, l)
	f.start(1)
	f.write(l.topic, 3)
	restoreDiverged := f.backUp(l)

	restoreComplete()
	f.start(1)
	f.start(2)
	f.write(l.topic, 10) // the first round ends in neither the first nor the last saved segment
	f.awaitCommitted(2, l.topic, written+10)
	l.acknowledged = f.replica(f, 1, l.topic)

	restoreDiverged()
	f.start(1)
	f.awaitStopped(l)
	f.awaitSaved(l, kept)

	// Without the guard, each round cuts a segment in place.
	f.stop(2)
	require.NoError(f, f.cluster.SetClasspath(2, stockJars))
	f.start(2)
	f.awaitOverwritten(l, kept)
}

// backUp kills broker 1 and copies its replica. The returned function kills it again and restores the copy.
func (f fixture) backUp(l ledger) (restore func()) {
	f.kill(1)
	replica := f.path(1, l.topic+"-0")
	backup := f.TempDir()
	require.NoError(f, os.CopyFS(backup, os.DirFS(replica)))
	return func() {
		f.kill(1)
		require.NoError(f, os.RemoveAll(replica))
		require.NoError(f, os.CopyFS(replica, os.DirFS(backup)))
	}
}

// rewindCheckpoint lowers the checkpointed high watermark of a stopped observer.
func (f fixture) rewindCheckpoint(l ledger, offset int64) {
	path := f.path(l.observer, highWatermarks)
	text, err := os.ReadFile(path)
	require.NoError(f, err)
	before, after, found := strings.Cut(string(text), checkpointLine(l.topic, written))
	require.True(f, found, "%s", text)
	require.NoError(f, os.WriteFile(path, []byte(before+checkpointLine(l.topic, offset)+after), 0o644))
}

// linkSegments creates the first count hard links of a save, as an observer that crashed would have left them.
func (f fixture) linkSegments(l ledger, count int) (links []string) {
	for _, file := range f.glob(l.observer, l.topic+"-0/*.log")[1 : 1+count] {
		offsets := slices.Sorted(maps.Keys(readBatches(f, file).from(kept)))
		link := f.path(l.observer, fmt.Sprintf("%d.%d.0%s", offsets[0], offsets[len(offsets)-1]+1, l.suffix))
		require.NoError(f, os.Link(file, link))
		links = append(links, link)
	}
	return links
}
