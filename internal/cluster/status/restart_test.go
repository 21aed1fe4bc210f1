package status_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

const brokers = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"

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
		blocker string
	}{
		{name: "healthy", node: 1},
		{name: "the only observer", node: 4},
		{name: "a stalled observer itself", node: 4, change: "ends=1:9,4:1 stalled=4"},
		{name: "the only observer of a bound", node: 4, change: bound, blocker: "observer.max.lag.ms"},
		{name: "a full replica under a bound", node: 1, change: bound},
		{name: "one of two observers of a bound", node: 4, change: secondObserver + "ends=1:9,4:9,5:9" + withFive + bound},
		{
			name:    "the other observer of a bound is still being copied",
			node:    4,
			change:  secondObserver + "ends=1:9,4:9,5:1 throttled=0:05" + withFive + bound,
			blocker: "observer.max.lag.ms",
		},
		{name: "a restart is the remedy for a refusal", node: 4, change: "refused=max.lag.ms" + bound},
		{name: "another node during a refusal", node: 1, change: "refused=max.lag.ms" + bound, blocker: "Observer 4"},
		{name: "an expired lease", node: 2, change: "refused=lease.ms\nconfig lease.ms=9000", blocker: "lease"},
		{name: "a controller", node: 101},
		{name: "the only controller", node: 1, change: "\ncontrollers 1", blocker: "quorum would be lost"},
		{name: "a controller is down", node: 1, change: "\ncontrollers 101 102 103!", blocker: "Controller 103 is offline"},
		{
			name:    "the previous one is down",
			node:    1,
			change:  "replicas=1,2,3,5\nbroker 5 e dead",
			blocker: "Broker 5 is unavailable",
		},
		{name: "the previous one lags", node: 1, change: "min=1 isr=1,2 ends=1:9,3:5,4:9", blocker: "Broker 3 lags"},
		{name: "it has not joined yet", node: 1, change: "min=1 isr=1,2 ends=1:9,3:9,4:9", blocker: "has not joined"},
		{name: "two plus one", node: 1, change: "replicas=1,2,4 isr=1,2\nauto-promotion", blocker: "no spare full replica"},
		{name: "two plus one, promoted", node: 1, change: "replicas=1,2,5 isr=1,2,5 ends=1:9\nbroker 5 e"},
		{name: "a single replica", node: 1, change: "replicas=1 isr=1", blocker: "--ignore-topic"},
		{name: "the last in-sync replica", node: 1, change: "min=1 isr=1", blocker: "only in-sync replica"},
		{name: "a single replica, exempt", node: 1, change: "replicas=1 isr=1\nconfig topic.orders.count=0"},
		{name: "a single replica, ignored", node: 1, change: "\nignored-0 replicas=1"},
		{name: "two of two replicas, ignored", node: 1, change: "\nignored-0 replicas=1,2"},
		{name: "an ignored topic that can recover", node: 1, change: "\nignored-0 replicas=1,2,3 isr=1,2", blocker: "below"},
		{
			name:    "nobody fetches from another leader",
			node:    2,
			change:  "min=1 isr=1 ends=1:9,2:5,3:5,4:5 stalled=2,3,4",
			blocker: "No replica fetches from broker 1",
		},
		{
			name:    "the last healthy observer",
			node:    4,
			change:  "replicas=1,2,3,4,5 ends=1:9,4:9,5:1\nbroker 5 e observer",
			blocker: "Observer 5 lags",
		},
		{name: "diverged", node: 4, change: "diverged=4:5", blocker: "keeps records"},
		{name: "leaderless", node: 4, change: "leader=none", blocker: "no leader"},
		{name: "unreadable", node: 1, change: "\nmissing min.insync.replicas: denied", blocker: "unknown"},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			const healthy = "controllers 101 102 103\norders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:9 "
			check, err := status.CanRestart(kafkatest.Snapshot(t, brokers+healthy+c.change), c.node,
				status.Options{IgnoreTopics: []string{"ignored"}})
			require.NoError(t, err)
			assert.Equal(t, c.blocker == "", check.Safe, check.Blockers)
			assert.Contains(t, strings.Join(check.Blockers, "\n"), c.blocker)
		})
	}
}
