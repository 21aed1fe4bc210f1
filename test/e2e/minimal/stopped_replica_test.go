package minimal

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// The topics of TestAStoppedReplica, besides those in damages. Each is named after what happens to it.
const (
	crashedTopic   = "crashed"
	restartedTopic = "restarted"
	movedTopic     = "moved"
	acceptedTopic  = "accepted"
)

// damages maps a topic to what happens to its refusal file.
var damages = map[string]func(path string) error{
	"file-emptied":     func(path string) error { return os.Truncate(path, 0) },
	"file-overwritten": func(path string) error { return os.WriteFile(path, []byte("\x00\xff:-1:{\n"), 0o644) },
	"file-replaced":    func(path string) error { return errors.Join(os.Remove(path), os.Mkdir(path, 0o755)) },
}

// Each topic has recordsWritten records, of which the full replicas lose all but recordsLeft.
const (
	recordsWritten = 20
	recordsLeft    = 10
)

// stoppedLogs maps each topic that the observer has stopped fetching to the log that it must keep.
type stoppedLogs map[string]framework.Batches

// TestAStoppedReplica follows the observer's replicas from a power loss on the full ones until the loss is accepted.
func TestAStoppedReplica(t *testing.T) {
	tier.Shard(t, "stopped")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		spec := guardedSpec(mode)
		spec.LogDirs = 2
		spec.JMX = true
		spec.Properties["replica.high.watermark.checkpoint.interval.ms"] = framework.Never
		c := newGuardedCluster(framework.StartMinimal(t, spec))
		logs := stopReplicas(c)

		c.subtest("KeepsRecordsBeyondKafkasCheckpoint", func(c guardedCluster) {
			c.requireKept(crashedTopic, logs[crashedTopic], recordsLeft, 4)
		})
		c.subtest("IsReportedOnce", logs.requireReported)
		c.subtest("SurvivesAMoveToAnotherLogDirectory", logs.move)
		c.subtest("SurvivesARestartAndADamagedFile", logs.restart)
		c.subtest("StaysOutOfTheISR", logs.changeLeaders)
		c.subtest("FollowsOnceTheLossIsAccepted", logs.acceptLoss)
		c.subtest("StartsOnStockJars", logs.rollBack)
	})
}

// stopReplicas kills the observer together with the full replicas, and lets only those lose records.
func stopReplicas(c guardedCluster) stoppedLogs {
	logs := stoppedLogs{}
	fill := func(topic string) {
		c.Create(topic, []int32{1, 2, 4})
		c.writeSequence(topic, 0, recordsWritten)
		c.Await("the observer knows that the records are committed", func(t *assert.CollectT) {
			require.EqualValues(t, recordsWritten, c.HighWatermark(t, 4, topic))
		})
		logs[topic] = c.log(c, 4, topic)
	}
	for _, topic := range append(lo.Keys(damages), restartedTopic, movedTopic, acceptedTopic) {
		fill(topic)
	}
	var position kadm.Offsets
	position.AddOffset(acceptedTopic, 0, recordsWritten, c.Describe(c, 1, acceptedTopic).Partitions[0].LeaderEpoch)
	admin := kadm.NewClient(c.Client())
	c.Await("the group has committed", func(t *assert.CollectT) {
		require.NoError(t, admin.CommitAllOffsets(c.Context(), group, position))
	})
	c.Stop(4) // checkpoints the high watermarks so far
	c.Restart(4)

	fill(crashedTopic)
	c.Kill(1, 2, 4)
	checkpoint, _ := os.ReadFile(filepath.Join(c.ReplicaDir(c, 4, crashedTopic), "..", framework.HighWatermarks))
	require.NotContains(c, string(checkpoint), framework.CheckpointLine(crashedTopic, recordsWritten))
	for topic := range logs {
		c.loseFrom(recordsLeft, topic, 1, 2)
	}
	c.Converge()
	c.Restart(1, 2, 4)
	for topic := range logs {
		c.AwaitISR(topic, 1, 2)
		if topic != crashedTopic {
			c.requireKept(topic, logs[topic], recordsLeft, 4)
		}
		c.writeSequence(topic, recordsLeft, recordsLeft+5)
	}
	return logs
}

// requireIntact requires that no replica has resumed, although the observer fetches from its leader.
func (logs stoppedLogs) requireIntact(c guardedCluster) {
	c.Helper()
	for _, topic := range lo.UniqBy(lo.Keys(logs), c.leader) {
		c.awaitFetches(4, topic)
	}
	for topic, log := range logs {
		c.requireStopped(4, topic, log)
		require.NotContains(c, c.Describe(c, c.leader(topic), topic).Partitions[0].ISR, int32(4), topic)
	}
}

func (logs stoppedLogs) requireReported(c guardedCluster) {
	logs.requireIntact(c)
	for topic := range logs {
		lines := c.logLines(4, topic, refusalMessage)
		require.Len(c, lines, 1)
		require.Contains(c, lines[0], "ERROR")
	}
	require.Equal(c, "true", c.ObserverState(4)["node.guarded"])
	c.AwaitGauges(4, framework.Gauges{
		"ObserverDivergedCount": int64(len(logs)),
		"kafka.server:type=ReplicaFetcherManager,name=FailedPartitionsCount,clientId=Replica": 0,
	})
}

func (logs stoppedLogs) move(c guardedCluster) {
	c.MoveToOtherLogDir(4, movedTopic)
	logs.requireIntact(c)
}

// restart lets the observer start while its partitions have no leader, so only its files can tell that it has stopped.
func (logs stoppedLogs) restart(c guardedCluster) {
	c.Stop(4, 1, 2)
	for topic, damage := range damages {
		require.NoError(c, damage(filepath.Join(c.ReplicaDir(c, 4, topic), framework.RefusalFile)))
	}
	c.Restart(4)
	c.Converge()
	c.subtest("IsReportedWithoutALeader", func(c guardedCluster) {
		for topic := range logs {
			c.AwaitLeader(topic, -1)
			c.awaitStopped(4, topic)
		}
		for _, topic := range []string{restartedTopic, movedTopic} {
			c.requireKept(topic, logs[topic], recordsLeft, 4)
		}
	})

	c.Restart(1, 2)
	for topic := range logs {
		c.AwaitISR(topic, 1, 2)
	}
	logs.requireIntact(c)
}

// changeLeaders tempts the new leaders: the observer may join any ISR, and its logs end beyond their high watermarks.
func (logs stoppedLogs) changeLeaders(c guardedCluster) {
	c.Set("observer.promotion", "always")
	defer c.Set("observer.promotion", "none")
	c.Create("intact", []int32{1, 2, 4})
	defer c.Delete("intact")
	c.AwaitISR("intact", 1, 2, 4)

	const expansions = "IsrExpandsPerSec"
	before := c.Gauge(c, 1, expansions) + c.Gauge(c, 2, expansions)
	for topic := range logs {
		leader := c.leader(topic)
		c.MoveLeader(topic, lo.Without([]int32{1, 2}, leader)[0], leader, 4)
	}
	c.Write("intact", 1)
	require.Equal(c, before, c.Gauge(c, 1, expansions)+c.Gauge(c, 2, expansions), "no ISR has grown meanwhile")
	logs.requireIntact(c)
}

// acceptLoss gives up the records of some topics, and requires that the others remain.
func (logs stoppedLogs) acceptLoss(c guardedCluster) {
	c.Await("status offers to accept the loss", func(t *assert.CollectT) {
		var report status.Report
		c.CommandJSON(t, &report, "status")
		steps := lo.FlatMap(report.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
		require.Contains(t, lo.Map(steps, func(s advice.Step, _ int) advice.Kind { return s.Kind }), advice.AcceptTheLoss)
	})

	process := c.Cluster.Node(4).PID()
	givenUp := append(lo.Keys(damages), acceptedTopic, movedTopic)
	code, _ := c.run(slices.Concat([]string{"accept-loss", "--yes"}, givenUp, c.Connection)...)
	require.Equal(c, exit.Done, code)
	c.Converge()
	for _, topic := range givenUp {
		delete(logs, topic)
		require.Empty(c, c.divergence(4, topic), "the command waits until the replica follows")
		c.writeSequence(topic, recordsLeft+5, recordsLeft+6)
		c.requireFollowing(topic, c.log(c, c.leader(topic), topic), 4)
	}
	require.Equal(c, process, c.Cluster.Node(4).PID())
	c.requireNoNote("observer.note.accepted.")
	committed, err := kadm.NewClient(c.Client()).FetchOffsets(c.Context(), group)
	require.NoError(c, err)
	require.EqualValues(c, recordsLeft, committed[acceptedTopic][0].At)
	logs.requireIntact(c)
}

// rollBack starts stock jars on the files of the patch. Those jars truncate, as they always do.
func (logs stoppedLogs) rollBack(c guardedCluster) {
	for _, name := range []string{framework.RefusalFile, "observer-committed"} {
		require.FileExists(c, filepath.Join(c.ReplicaDir(c, 4, restartedTopic), name))
	}
	const compacted = "compacted"
	c.Create(compacted, []int32{1, 2, 4}, eagerCompaction()...)
	c.writeSequence(compacted, 0, 1)
	c.Await("the observer has noted that it is caught up", func(t *assert.CollectT) {
		require.FileExists(t, filepath.Join(c.ReplicaDir(t, 4, compacted), "observer-caught-up"))
	})

	c.RestartOnStockJars(4)
	c.writeSequence(compacted, 1, 2)
	c.AwaitSameLogs()
}

func TestAStoppedReplicaThatIsRemovedWhileOfflineIsReported(t *testing.T) {
	tier.Shard(t, "stopped")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const topic = "removed"
		c := newGuardedCluster(framework.StartMinimal(t, guardedSpec(mode)))
		c.Create(topic, []int32{1, 4}, "min.insync.replicas=1")
		kept := c.commit(topic, 0, 20, 4)
		c.Kill(1)
		c.loseFrom(10, topic, 1)
		c.Converge()
		c.Restart(1)
		c.requireKept(topic, kept, 10, 4)

		c.Stop(4)
		c.Reassign(topic, 1, 2)
		c.Restart(4)

		c.Await("the broker reports the directory", func(t *assert.CollectT) {
			directory := c.ObserverState(4)["old-copy."+topic+"-0"]
			segments, _ := filepath.Glob(filepath.Join(directory, "observer-old-copy-*", "*.log"))
			require.NotEmpty(t, segments)
		})
	})
}
