package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a; "-" is no rack
//	controllers 1 2!  the voters of the quorum; "!" marks an offline voter
//	config KEY=VALUE  sets observer.KEY
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	stalled=4         broker 4 has stopped fetching
//	refused=KEY       the leader rejects writes because of observer.KEY
//
// observerctl marks its own throttle settings with a leading zero: "0:04" is its entry for partition 0 on broker 4.

// Each case asks whether node can be restarted safely. change is appended to a healthy snapshot with full replicas 1
// to 3 and observer 4. blocker is the finding that forbids the restart, or empty if the restart is safe.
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
		{name: "the only observer, with a lag limit", node: 4, change: bound, blocker: "restart-exceeds-max-lag"},
		{name: "a full replica, with a lag limit", node: 1, change: bound},
		{
			name:   "one of two observers, with a lag limit",
			node:   4,
			change: secondObserver + "ends=1:9,4:9,5:9" + withFive + bound,
		},
		{
			name:    "one of two observers, with a lag limit, while the second is still copying",
			node:    4,
			change:  secondObserver + "ends=1:9,4:9,5:1 throttled=0:05" + withFive + bound,
			blocker: "restart-exceeds-max-lag",
		},
		{name: "the observer, while the lag limit already rejects writes", node: 4, change: "refused=max.lag.ms" + bound},
		{
			name:    "the leader, while the lag limit rejects writes",
			node:    1,
			change:  "refused=max.lag.ms" + bound,
			blocker: "observer-behind",
		},
		{name: "an expired lease", node: 2, change: "refused=lease.ms\nconfig lease.ms=9000", blocker: "lease-expired"},
		{
			name:    "the only observer, which is lagging, with a lag limit",
			node:    4,
			change:  "ends=1:9,4:5" + bound,
			blocker: "restart-exceeds-max-lag",
		},
		{name: "one of two stalled observers", node: 4, change: secondObserver + "ends=1:9,4:1,5:1 stalled=4,5" + withFive},
		{
			name:    "writes wait for a replica that was just copied",
			node:    2,
			change:  "ends=1:9,2:9,3:5,4:9 stalled=3 uncommitted=true throttled=0:03",
			blocker: "writes-hanging",
		},
		{
			name:    "another broker has restarted without its rack",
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
			name:    "another replica's broker is down",
			node:    1,
			change:  "replicas=1,2,3,5\nbroker 5 e dead",
			blocker: "broker-offline",
		},
		{name: "another full replica lags", node: 1, change: "min=1 isr=1,2 ends=1:9,3:5,4:9", blocker: "follower-behind"},
		{
			name:    "another full replica has caught up but is not in the ISR yet",
			node:    1,
			change:  "min=1 isr=1,2 ends=1:9,3:9,4:9",
			blocker: "follower-behind",
		},
		{
			name:    "one of two full replicas, even with automatic promotion",
			node:    1,
			change:  "replicas=1,2,4 isr=1,2\nauto-promotion",
			blocker: "restart-below-min-isr",
		},
		{
			name:   "one of two full replicas, after the observer was promoted manually",
			node:   1,
			change: "replicas=1,2,5 isr=1,2,5 ends=1:9\nbroker 5 e",
		},
		{name: "a single replica", node: 1, change: "replicas=1 isr=1", blocker: "restart-below-min-isr"},
		{name: "the last in-sync replica", node: 1, change: "min=1 isr=1", blocker: "restart-below-min-isr"},
		{name: "a single replica, exempt", node: 1, change: "replicas=1 isr=1\nconfig topic.orders.count=0"},
		{name: "a single replica, ignored", node: 1, change: "\nignored-0 replicas=1"},
		{name: "two of two replicas, ignored", node: 1, change: "\nignored-0 replicas=1,2"},
		{
			name:    "an ignored topic blocks the restart if its ISR can still grow",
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
			check, err := status.CanRestart(kafkatest.Snapshot(t, brokers+healthy+c.change), []int32{c.node},
				status.Options{IgnoreTopics: []string{"ignored"}})
			require.NoError(t, err)
			assert.Equal(t, c.blocker == "", check.Safe, check.Blockers)
			if c.blocker != "" {
				assert.Contains(t, check.Blockers.IDs(), c.blocker)
			}
		})
	}
}

func TestCanRestartJudgesNodesTogether(t *testing.T) {
	const cluster = brokers + `broker 5 e observer
controllers 101 102 103
orders-0 replicas=1,2,3,4,5 isr=1,2,3 ends=1:9,4:9,5:9 `
	tests := []struct {
		name   string
		nodes  []int32
		change string
		want   []status.ID // blockers and risks
	}{
		{name: "one node of each kind", nodes: []int32{1, 4, 101}},
		{name: "the same node twice", nodes: []int32{1, 1, 101, 101}},
		{name: "two of three full replicas", nodes: []int32{1, 2}, want: []status.ID{"restart-below-min-isr"}},
		{name: "two spare replicas", nodes: []int32{1, 2}, change: "min=1"},
		{name: "the whole ISR", nodes: []int32{1, 2, 3}, change: "min=1", want: []status.ID{"restart-below-min-isr"}},
		{name: "two of three controllers", nodes: []int32{101, 102}, want: []status.ID{"restart-loses-quorum"}},
		{name: "both observers", nodes: []int32{4, 5}, want: []status.ID{"restart-pauses-protection"}},
		{
			name:   "both observers, with a lag limit",
			nodes:  []int32{4, 5},
			change: "\nconfig max.lag.ms=5000",
			want:   []status.ID{"restart-exceeds-max-lag", "restart-pauses-protection"},
		},
		{name: "one of them has just stopped", nodes: []int32{1, 101}, change: "\nunconfirmed 101"},
		{
			name:   "the advice to restart one does not cover the other",
			nodes:  []int32{1, 4},
			change: "ends=1:9,4:1,5:1 stalled=4,5",
			want:   []status.ID{"observer-behind"},
		},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			check, err := status.CanRestart(kafkatest.Snapshot(t, cluster+c.change), c.nodes, status.Options{})
			require.NoError(t, err)
			assert.ElementsMatch(t, c.want, append(check.Blockers.IDs(), check.Risks.IDs()...))
		})
	}
}

// Brokers in ZooKeeper mode do not describe the KRaft controllers, even during a migration.
func TestCanRestartCannotJudgeControllersDuringAMigration(t *testing.T) {
	_, err := status.CanRestart(kafkatest.Snapshot(t, brokers+caughtUp+"\nzookeeper"), []int32{101}, status.Options{})
	require.ErrorContains(t, err, "cannot be checked during a migration")
}
