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

// overrides are settings of one topic, by name without the prefix.
type overrides map[string]string

// TestChangesAroundACut loses east in two steps: first replication stops, and then east loses the controller. Each
// topic has its own changes along the way. Either failover refuses, or east acknowledges nothing afterwards.
func TestChangesAroundACut(t *testing.T) {
	tier.Shard(t, "fencing")
	const lease = "lease.ms"
	tests := []struct {
		// name is also that of the topic.
		name string
		// healthy reaches all brokers, and is confirmed. unreplicated reaches them too, and isolated only west.
		healthy      overrides
		unreplicated overrides
		isolated     overrides
		refused      bool
		// eastWrites is set where east really has no lease that would stop it, so that the refusal is needed.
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

// A leader that last saw west as fenced does not stop for it. So west proves nothing, although it never restarted.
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
