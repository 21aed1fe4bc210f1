package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// TestPromotedObserverLosesNothing kills a leader under load. It checks that the observer is promoted automatically,
// and that no acknowledged record is lost. It is the only test on real brokers in 'make test', so it has to stay short.
func TestPromotedObserverLosesNothing(t *testing.T) {
	const (
		topic    = "orders"
		leader   = 1
		follower = 2
		observer = 3
	)
	f := framework.StartMinimal(t, localtest.Spec{Brokers: 3})
	f.Command(exit.Done, "demote", "3", "--yes")
	f.Command(exit.Done, "policy", "on", "--yes")
	f.Create(topic, []int32{leader, follower, observer}, "min.insync.replicas=2")

	// The observer has every record, and is still not in the ISR.
	before := f.StartTraffic(topic, 10)
	f.AwaitWrites(before, 20)
	before.Stop()
	f.AwaitReplicated(observer, topic, 0)
	require.ElementsMatch(t, []int32{leader, follower}, f.Describe(t, leader, topic).Partitions[0].ISR)

	traffic := f.ContinueTraffic(topic, 10, before.Acknowledged.Load())
	f.AwaitWrites(traffic, 10)
	f.Kill(leader)
	f.AwaitISR(topic, follower, observer)
	f.AwaitWrites(traffic, 10)

	f.RequireAcknowledged(topic, traffic)
	f.AwaitSameLogs()
}
