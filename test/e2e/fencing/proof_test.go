// Without --fenced, 'observerctl failover' must prove that the old leaders' leases have expired. These tests create
// situations in which the old leaders may still accept writes, and check that the command then refuses.
//
// A lease (observer.lease.ms) makes an isolated leader stop accepting writes. It is "confirmed" once the observers know
// that the leader has applied it. The leaders are in the east site, and the observers in the west site.

package fencing

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// overrides holds the observer settings of one topic. The keys omit the prefix "observer.topic.NAME.".
type overrides map[string]string

// TestChangesAroundACut isolates east in two steps: first replication stops, and then east loses the controller. Each
// topic changes its settings at different points. For each topic, either the failover must refuse, or east must not
// acknowledge any write after the failover.
func TestChangesAroundACut(t *testing.T) {
	tier.Shard(t, "fencing")
	const lease = "lease.ms"
	tests := []struct {
		// name is the name of both the subtest and its topic.
		name string
		// The settings to apply in each stage. healthy is applied before any fault. unreplicated is applied after replication
		// has stopped, but while all brokers still receive metadata. isolated is applied after east has lost the controller,
		// so only west receives it. A lease of -1 means no lease.
		healthy      overrides
		unreplicated overrides
		isolated     overrides
		// refused is set if the failover must refuse to run.
		refused bool
		// eastWrites is set if east keeps accepting writes, which shows that the failover was right to refuse.
		eastWrites bool
	}{
		{name: "unchanged"},
		{name: "observers-promoted", unreplicated: overrides{"racks": ""}},
		{name: "roles-swapped-too-late", isolated: overrides{"racks": "east"}},
		{name: "same-lease-set-again", isolated: overrides{lease: "9000"}},
		{
			name:         "lease-set-unconfirmed",
			healthy:      overrides{lease: "-1"},
			unreplicated: overrides{lease: "9000"},
			refused:      true,
		},
		{
			name:       "lease-set-too-late",
			healthy:    overrides{lease: "-1"},
			isolated:   overrides{lease: "9000"},
			refused:    true,
			eastWrites: true,
		},
		{
			name:         "lease-lifted-and-restored",
			unreplicated: overrides{lease: "-1"},
			isolated:     overrides{lease: "9000"},
			refused:      true,
			eastWrites:   true,
		},
		{
			name:         "lease-extended-and-restored",
			unreplicated: overrides{lease: "3600000"},
			isolated:     overrides{lease: "9000"},
			refused:      true,
			eastWrites:   true,
		},
	}

	s := startSites(t)
	probes := map[string]*framework.Probe{}
	for _, test := range tests {
		healthy := overrides{lease: "9000"}
		maps.Copy(healthy, test.healthy)
		s.override(test.name, healthy, replicas...)
		s.Create(test.name, replicas)
		probes[test.name] = s.ProbeWrites(1, test.name)
		s.AwaitAnswer(probes[test.name], time.Time{}, nil)
	}
	s.Await("the leases are confirmed", func(t *assert.CollectT) {
		for _, test := range tests {
			require.NotEmpty(t, s.Replica(t, 3, test.name))
			require.NotContains(t, s.ObserverState(3), "fencing."+test.name+"-0")
		}
	})

	s.cut(betweenSites)
	s.AwaitLogLine(3, "Error in response for fetch request")
	s.AwaitLogLine(4, "Error in response for fetch request")
	for _, test := range tests {
		s.override(test.name, test.unreplicated, replicas...)
	}

	s.cut(aroundEast)
	for _, test := range tests {
		s.override(test.name, test.isolated, 3, 4)
	}

	for _, test := range tests {
		s.awaitLeaderless(test.name)
		s.Subtest(test.name, func(f framework.Fixture) {
			if test.refused {
				failOver(f, exit.Refused, test.name)
			} else {
				failOver(f, exit.Done, test.name)
			}

			ended := time.Now()
			probe := probes[test.name]
			f.Await("east answers", func(t *assert.CollectT) { require.NotEmpty(t, probe.Attempts(ended)) })
			for _, attempt := range probe.Attempts(ended) {
				require.Equal(f, test.eastWrites, attempt.Err == nil, "east's answer: %v", attempt.Err)
			}
		})
	}
}

// override changes the settings of a topic through west, and waits until the brokers have applied them.
func (s sites) override(topic string, settings overrides, brokers ...int32) {
	s.Helper()
	for name, value := range settings {
		key := "observer.topic." + topic + "." + name
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType = kmsg.ConfigResourceTypeBroker
		resource.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		resp, err := req.RequestWith(s.Context(), s.Broker(3))
		require.NoError(s, err)
		require.Zero(s, resp.Resources[0].ErrorCode)

		s.Await(key, func(t *assert.CollectT) {
			for _, broker := range brokers {
				require.Equal(t, &value, s.Defaults(t, broker)[key])
			}
		})
	}
}

// TestWitnessesThatTheLeaderSawFenced isolates east while its metadata shows west's brokers as fenced. A leader's lease
// does not expire when fenced followers stop fetching, so east keeps accepting writes, and the failover must refuse.
func TestWitnessesThatTheLeaderSawFenced(t *testing.T) {
	tier.Shard(t, "fencing")
	s := startSites(t)
	s.Create("orders", replicas)
	s.Command(exit.Done, "policy", "--lease", shortLease.String(), "--yes")
	require.NotContains(t, s.ObserverState(3), "fencing.orders-0", "the lease is confirmed")
	probe := s.ProbeWrites(1, "orders")

	west := []int32{3, 4}
	for _, broker := range west {
		require.NoError(t, s.Cluster.Node(broker).Pause())
	}
	s.Await("east knows that west is fenced", func(t *assert.CollectT) {
		require.ElementsMatch(t, west, s.Describe(t, 1, "orders").Partitions[0].OfflineReplicas)
	})

	s.cut(aroundEast)
	for _, broker := range west {
		require.NoError(t, s.Cluster.Node(broker).Resume())
	}
	s.awaitLeaderless("orders")

	failOver(s.Fixture, exit.Refused, "orders")
	s.AwaitAnswer(probe, time.Now().Add(shortLease), nil)
}
