// These tests leave records above the high watermark of observer 3 that a cleanly elected leader lacks. They check that
// status reports a loss if the records were committed, and only then.

package broker

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

func TestLineageWithKRaft(t *testing.T) {
	tier.Shard(t, "guard")
	testLineage(t, versions.KRaft)
}

func TestLineageWithZooKeeper(t *testing.T) {
	tier.Shard(t, "guard")
	testLineage(t, versions.ZK)
}

const lineageTopic = "orders"

func testLineage(t *testing.T, mode versions.Mode) {
	f := start(t, localtest.Spec{
		Mode:       mode,
		Brokers:    3,
		Properties: map[string]string{"zookeeper.session.timeout.ms": "9000"},
	})
	f.Set("observer.broker.ids", "3")
	f.Create(lineageTopic, []int32{1, 2, 3})

	f.Subtest("LeaderCrash", testLeaderCrash)
	f.Subtest("ElectionsWhileObserverIsDown", testElectionsWhileObserverIsDown)
	f.Subtest("PowerFailureBeforeCleanElection", testPowerFailureBeforeCleanElection)
}

func testLeaderCrash(f framework.Fixture) {
	writeWithoutBroker2(f, kgo.LeaderAck())
	replaceBroker1(f)
	requireNoAlarm(f)
	if f.Cluster.Spec.Mode == versions.ZK {
		require.NotEmpty(f, f.Glob(3, "*.uncommitted.log"))
	}
}

// In the end, no process is left that was running when the records were written.
func testElectionsWhileObserverIsDown(f framework.Fixture) {
	last := writeWithoutBroker2(f, kgo.LeaderAck())
	want := f.Replica(f, 3, lineageTopic).From(last)
	f.Kill(3)
	replaceBroker1(f)
	f.Stop(2)
	f.Restart(2, 3)
	requireNoAlarm(f)
	require.Equal(f, want, framework.ReadBatches(f, f.Glob(3, "*.uncommitted.log")...).From(last))
}

// The last leader, broker 2, is elected cleanly and has been running all the time. But it has copied broker 1's loss.
func testPowerFailureBeforeCleanElection(f framework.Fixture) {
	last := writeWithoutBroker2(f, kgo.AllISRAcks())
	want := f.Replica(f, 3, lineageTopic).From(last)
	f.AwaitCommitted(3, lineageTopic, last+1)
	f.Kill(3, 1)
	f.RewindCheckpoint(3, lineageTopic, last+1, last)
	require.NoError(f, segment.Truncate(f.Path(1, lineageTopic+"-0"), last))

	require.NoError(f, f.Cluster.Node(2).Resume())
	f.Restart(1)
	f.AwaitISR(lineageTopic, 1, 2)
	f.Write(lineageTopic, 2)
	f.MoveLeader(lineageTopic, 2, 1, 3)
	f.Restart(3)
	f.AwaitSameLogs()
	require.Equal(f, want, framework.ReadBatches(f, f.Glob(3, "*.saved.log")...))

	type finding struct{ ID string }
	f.Await("status reports the loss", func(t *assert.CollectT) {
		var status struct{ Findings []finding }
		f.CommandJSON(t, &status, "status")
		require.Contains(t, status.Findings, finding{ID: "recovery-open"})
	})
}

// writeWithoutBroker2 pauses broker 2, and writes two records that reach the observer. It returns the offset of the
// second one, because the first may reach broker 2 too, in the response to its last fetch.
func writeWithoutBroker2(f framework.Fixture, acks kgo.Acks) (offset int64) {
	client := f.Client(kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(),
		kgo.ProduceRequestTimeout(framework.Patience))
	write := func() int64 {
		record := &kgo.Record{Topic: lineageTopic}
		require.NoError(f, client.ProduceSync(f.Context(), record).FirstErr())
		f.AwaitReplicated(3, lineageTopic, 0)
		return record.Offset
	}
	f.AwaitCommitted(2, lineageTopic, write()+1)
	require.NoError(f, f.Cluster.Node(2).Pause())
	write()
	return write()
}

// replaceBroker1 kills the leader while the paused broker 2 is still in the ISR, and later makes it the leader again.
func replaceBroker1(f framework.Fixture) {
	f.Kill(1)
	require.NoError(f, f.Cluster.Node(2).Resume())
	f.AwaitLeader(lineageTopic, 2)
	f.Restart(1)
	f.AwaitISR(lineageTopic, 1, 2)
	f.Write(lineageTopic, 2)
	f.MoveLeader(lineageTopic, 1, 2, 3)
}

func requireNoAlarm(f framework.Fixture) {
	f.AwaitSameLogs()
	require.Empty(f, f.Glob(3, "*.saved.log"))
	f.AwaitISR(lineageTopic, 1, 2)
	f.Await("status is HEALTHY", func(t *assert.CollectT) {
		out := f.TryCommand("status")
		require.Equal(t, exit.Done, out.Code, out.Output())
	})
	f.AwaitGauges(3, framework.Gauges{"ObserverSavedBytes": 0, "ObserverDivergedCount": 0})
}
