package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

func TestCanRestart(t *testing.T) {
	const (
		bound          = "\nconfig max.lag.ms=5000"
		secondObserver = "replicas=1,2,3,4,5 "
		withFive       = "\nbroker 5 e observer"
	)
	tests := []struct {
		name    string
		node    int32
		change  string
		blocker status.ID
	}{
		{name: "healthy", node: 1},
		{name: "the only observer", node: 4},
		{name: "a stalled observer itself", node: 4, change: "ends=1:9,4:1 stalled=4"},
		{name: "the only observer of a bound", node: 4, change: bound, blocker: "restart-exceeds-max-lag"},
		{name: "a full replica under a bound", node: 1, change: bound},
		{name: "one of two observers of a bound", node: 4, change: secondObserver + "ends=1:9,4:9,5:9" + withFive + bound},
		{
			name:    "the other observer of a bound is still being copied",
			node:    4,
			change:  secondObserver + "ends=1:9,4:9,5:1 throttled=0:05" + withFive + bound,
			blocker: "restart-exceeds-max-lag",
		},
		{name: "a restart is the remedy for a refusal", node: 4, change: "refused=max.lag.ms" + bound},
		{name: "another node during a refusal", node: 1, change: "refused=max.lag.ms" + bound, blocker: "observer-behind"},
		{name: "an expired lease", node: 2, change: "refused=lease.ms\nconfig lease.ms=9000", blocker: "lease-expired"},
		{name: "that observer lags", node: 4, change: "ends=1:9,4:5" + bound, blocker: "restart-exceeds-max-lag"},
		{name: "one of two stalled observers", node: 4, change: secondObserver + "ends=1:9,4:1,5:1 stalled=4,5" + withFive},
		{
			name:    "writes wait for a replica that was just copied",
			node:    2,
			change:  "ends=1:9,2:9,3:5,4:9 stalled=3 uncommitted=true throttled=0:03",
			blocker: "writes-hanging",
		},
		{
			name:    "the previous one has lost its rack",
			node:    1,
			change:  "replicas=1,2,3,5,4 isr=1,2,3,5\nbroker 5 -\nconfig racks=d",
			blocker: "broker-without-rack",
		},
		{name: "a controller", node: 101},
		{name: "another controller has just stopped", node: 102, change: "\nunconfirmed 103", blocker: "node-unconfirmed"},
		{name: "another broker has just stopped", node: 1, change: "\nunconfirmed 2", blocker: "node-unconfirmed"},
		{name: "the node itself has just stopped", node: 103, change: "\nunconfirmed 103"},
		{name: "a broker without replicas is down", node: 1, change: "\nbroker 5 e dead"},
		{name: "the only controller", node: 1, change: "\ncontrollers 1", blocker: "restart-loses-quorum"},
		{name: "a controller is down", node: 1, change: "\ncontrollers 101 102 103!", blocker: "controller-offline"},
		{
			name:    "the previous one is down",
			node:    1,
			change:  "replicas=1,2,3,5\nbroker 5 e dead",
			blocker: "broker-offline",
		},
		{name: "the previous one lags", node: 1, change: "min=1 isr=1,2 ends=1:9,3:5,4:9", blocker: "follower-behind"},
		{name: "it has not joined yet", node: 1, change: "min=1 isr=1,2 ends=1:9,3:9,4:9", blocker: "follower-behind"},
		{name: "two plus one", node: 1, change: "replicas=1,2,4 isr=1,2\nauto-promotion", blocker: "restart-below-min-isr"},
		{name: "two plus one, promoted", node: 1, change: "replicas=1,2,5 isr=1,2,5 ends=1:9\nbroker 5 e"},
		{name: "a single replica", node: 1, change: "replicas=1 isr=1", blocker: "restart-below-min-isr"},
		{name: "the last in-sync replica", node: 1, change: "min=1 isr=1", blocker: "restart-below-min-isr"},
		{name: "a single replica, exempt", node: 1, change: "replicas=1 isr=1\nconfig topic.orders.count=0"},
		{name: "a single replica, ignored", node: 1, change: "\nignored-0 replicas=1"},
		{name: "two of two replicas, ignored", node: 1, change: "\nignored-0 replicas=1,2"},
		{
			name:    "an ignored topic that can recover",
			node:    1,
			change:  "\nignored-0 replicas=1,2,3 isr=1,2",
			blocker: "restart-below-min-isr",
		},
		{
			name:    "nobody fetches from another leader",
			node:    2,
			change:  "min=1 isr=1 ends=1:9,2:5,3:5,4:5 stalled=2,3,4",
			blocker: "leader-not-fetched",
		},
		{
			name:    "the last healthy observer",
			node:    4,
			change:  "replicas=1,2,3,4,5 ends=1:9,4:9,5:1\nbroker 5 e observer",
			blocker: "observer-behind",
		},
		{name: "diverged", node: 4, change: "diverged=4:5", blocker: "replica-diverged"},
		{name: "leaderless", node: 4, change: "leader=none", blocker: "restart-without-leader"},
		{name: "unreadable", node: 1, change: "\nmissing min.insync.replicas: denied", blocker: "snapshot-incomplete"},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			const healthy = "controllers 101 102 103\norders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:9 "
			check, err := status.CanRestart(kafkatest.Snapshot(t, brokers+healthy+c.change), c.node,
				status.Options{IgnoreTopics: []string{"ignored"}})
			require.NoError(t, err)
			assert.Equal(t, c.blocker == "", check.Safe, check.Blockers)
			if c.blocker != "" {
				assert.Contains(t, check.Blockers.IDs(), c.blocker)
			}
		})
	}
}
