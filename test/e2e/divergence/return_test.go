// This test restarts the old leader, east, after a failover and after DeleteRecords has moved the log start offsets.
// Kafka alone can then miss that the logs have diverged. East must still save its lost records, and salvage must export
// them.
//
// The new leader is west. The lost records, called the "tail" in topic names, have the offsets from cut to eastEnd.

package divergence

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// returnCase describes a topic, and what happens to it before and after the failover.
type returnCase struct {
	topic    string
	settings []string
	// eastDeletes and westDeletes are the offsets up to which each site deletes records while it leads. East crashes
	// before it has checkpointed its new log start offset.
	eastDeletes, westDeletes int64
	// oldWatermark is set if east's checkpointed high watermark does not yet include any lost record.
	oldWatermark bool
}

var returnCases = []returnCase{
	{topic: "no-epochs", eastDeletes: eastEnd},
	{topic: "some-epochs", eastDeletes: cut + 100},
	{topic: "expired-within-tail", westDeletes: cut + 100},
	{topic: "expired-to-end-of-tail", westDeletes: eastEnd},
	{topic: "expired-beyond-tail", westDeletes: eastEnd + 100},
	{topic: "expired-completely", westDeletes: toHighWatermark},
	{topic: "old-watermark", oldWatermark: true},
	{topic: "old-watermark-compacted", oldWatermark: true, settings: []string{"cleanup.policy=compact"}},
	{topic: "all-at-once", eastDeletes: eastEnd, westDeletes: toHighWatermark, oldWatermark: true},
}

const (
	// toHighWatermark makes DeleteRecords delete everything.
	toHighWatermark = -1
	// onlyAway is a topic that loses no records, but west's log start offset moves past east's log end.
	onlyAway = "only-away"
	// emptied is a topic all of whose records east has deleted. Both replicas must end up equal, although the
	// topic's retention.bytes could explain a difference.
	emptied = "emptied"
)

func TestReturningReplica(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, framework.ClusterDir(t), localtest.Spec{Properties: map[string]string{}})

	topics := []string{emptied}
	for _, c := range returnCases {
		f.Create(c.topic, []int32{east, west}, c.settings...)
		topics = append(topics, c.topic)
	}
	f.Create(emptied, []int32{east, west}, "retention.bytes=1000000000")
	f.Create(onlyAway, []int32{east, west})
	write(f, replicated, onlyAway)
	f.AwaitReplicated(west, onlyAway, 0)

	fallBehind(f, topics...)
	deleteRecords(f, east, emptied, eastEnd)
	for _, c := range returnCases {
		deleteRecords(f, east, c.topic, c.eastDeletes)
	}
	loseEast(f, topics...)
	ageCheckpoints(f)

	run(f, "failover", "--to", "west", "--fenced")
	write(f, fresh, append(topics, onlyAway)...)
	deleteRecords(f, west, onlyAway, eastEnd)
	for _, c := range returnCases {
		deleteRecords(f, west, c.topic, c.westDeletes)
	}

	f.Restart(east)
	awaitStopOrCatchUp(f, onlyAway)
	assert.Empty(f, f.Glob(east, "*."+onlyAway+"-0.saved.log"))
	for _, c := range returnCases {
		f.Subtest(c.topic, func(f framework.Fixture) {
			assert.Regexp(f, fmt.Sprintf(`^\d+:%d:saved$`, cut), awaitStopOrCatchUp(f, c.topic))
		})
	}

	// Without this file, salvage assumes that the broker runs on another host, and exports over the network.
	require.NoError(f, os.Remove(f.Path(east, "meta.properties")))
	dir := f.TempDir()
	run(f, "salvage", "--export-dir", dir)
	for _, c := range returnCases {
		assert.Equal(f, lost, exportedKeys(f, dir, c.topic), c.topic)
	}
	f.AwaitSameLogs()
	assert.Equal(f, f.Replica(f, west, emptied), f.Replica(f, east, emptied))
	assert.NotContains(f, f.Defaults(f, west), "observer.note.failovers.0")
}

// A leader that returns with an empty disk writes from offset 0 again. Once the observer is elected, those records are
// below the log start offset, and Kafka would delete them as expired.
func TestRecordsBelowTheNewLogStartAreSaved(t *testing.T) {
	tier.Shard(t, "guard")
	const topic = "emptied"
	f := start(t, framework.ClusterDir(t), localtest.Spec{Properties: map[string]string{}})
	f.Create(topic, []int32{east, west})
	write(f, replicated, topic)
	f.AwaitCommitted(west, topic, cut)
	deleteRecords(f, east, topic, cut)
	write(f, lost, topic) // these records also carry the new log start offset to west
	f.AwaitCommitted(west, topic, eastEnd)

	f.Stop(east)
	require.NoError(f, os.RemoveAll(f.Path(east, topic+"-0")))
	require.NoError(f, os.Remove(f.Path(east, "log-start-offset-checkpoint")))
	f.Restart(east)
	f.AwaitLeader(topic, east)
	accepted := fresh[:3]
	write(f, accepted, topic)

	f.Stop(east)
	f.AwaitLeader(topic, -1)
	run(f, "elect", "--fenced")
	f.Restart(east)
	f.AwaitLeader(topic, east)

	dir := f.TempDir()
	run(f, "salvage", "--export-dir", dir)
	assert.Equal(f, accepted, exportedKeys(f, dir, topic))
}

// ageCheckpoints makes east's checkpoint files outdated, as if the broker had been killed just before updating them.
func ageCheckpoints(f framework.Fixture) {
	logStarts := "0\n1" + framework.CheckpointLine(emptied, eastEnd)
	require.NoError(f, os.WriteFile(f.Path(east, "log-start-offset-checkpoint"), []byte(logStarts), 0o600))

	for _, c := range returnCases {
		if c.oldWatermark {
			f.RewindCheckpoint(east, c.topic, eastEnd, 0)
		}
	}
}

// deleteRecords deletes the records before offset. It does nothing if offset is 0.
func deleteRecords(f framework.Fixture, leader int32, topic string, offset int64) {
	if offset == 0 {
		return
	}

	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}
	response, err := request.RequestWith(f.Context(), f.Broker(leader))
	require.NoError(f, err)
	require.NoError(f, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode), topic)
}

// awaitStopOrCatchUp waits until east's replica has either diverged or caught up. It returns the divergence that the
// broker reports, or "" if the replica has caught up.
func awaitStopOrCatchUp(f framework.Fixture, topic string) (stop string) {
	f.Await("east has fetched "+topic, func(t *assert.CollectT) {
		stop = f.ObserverState(east)["diverged."+topic+"-0"]
		require.NotContains(t, stop, "saving")
		if stop == "" {
			require.Equal(t, logEnd(t, f, west, topic), logEnd(t, f, east, topic))
		}
	})
	return stop
}

func exportedKeys(f framework.Fixture, dir, topic string) (keys []string) {
	shown := clitest.RunContext(f.Context(), "salvage", "show", dir, topic)
	require.Empty(f, shown.Stderr)

	for line := range strings.Lines(shown.Stdout) {
		var record struct{ Key string }
		require.NoError(f, json.Unmarshal([]byte(line), &record))
		keys = append(keys, record.Key)
	}
	return keys
}
