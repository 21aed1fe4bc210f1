// Package fencing tests the lease (observer.lease.ms), which makes an isolated leader stop accepting writes. The tests
// partition a real cluster into the sites east and west, while clients can still reach both sites.
package fencing

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const (
	// betweenSites stops replication. Both sites still reach the controller.
	betweenSites = link.ResetFetchers | link.CutOutbound
	// aroundEast cuts east off from west and from the controller, but not from clients.
	aroundEast = betweenSites | link.CutControllers
)

// replicas makes broker 1 the leader of every partition. Broker 2 then holds no lease, which tests that a broker
// without leaderships also detects that it is isolated.
var replicas = []int32{1, 2, 3, 4}

// sites is a cluster with full replicas in east and observers in west. The controller is outside both sites.
type sites struct{ framework.Fixture }

func startSites(t *testing.T) sites {
	tier.Requires(t, link.Available())

	s := sites{framework.Start(t, localtest.Spec{
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Network: link.To(1, 2),
		Properties: map[string]string{
			"offsets.topic.num.partitions":     "1",
			"group.initial.rebalance.delay.ms": "3000", // Kafka's default
		},
	})}
	s.Set("observer.racks", "west")
	return s
}

func (s sites) cut(kinds link.Cut) {
	s.Helper()
	require.NoError(s, link.Of(s.Cluster).SetCut(kinds))
}

// awaitLeaderless waits until west knows that the controller has fenced east.
func (s sites) awaitLeaderless(topic string) {
	s.Helper()
	s.Await(topic+" has no leader", func(t *assert.CollectT) {
		for _, broker := range []int32{3, 4} {
			require.EqualValues(t, -1, s.Describe(t, broker, topic).Partitions[0].Leader)
		}
	})
}

// failOver runs a failover that relies on the lease, and requires its exit code. The tool reaches both sites.
func failOver(f framework.Fixture, code int, topics ...string) {
	f.Helper()
	args := []string{"failover", "--to", "west", "--yes", "--export-dir", f.TempDir()}
	result := f.TryCommand(append(args, topics...)...)
	f.Log(result.Output())
	require.Equal(f, code, result.Code)
}
