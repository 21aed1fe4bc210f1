package safety_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/segment"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a; "?" is an unknown rack
//	silent            the broker is registered, but does not respond
//	config KEY=VALUE  sets observer.KEY
//	text-file         no observer list is stored, so the brokers' observer.ids files apply
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	offline=4         the log directory on broker 4 has failed
//
// LoseTail(n, brokers...) removes the last n records from the logs of those brokers.

var orders = kafka.PartitionID{Topic: "orders"}

// assign returns a plan that reassigns orders-0. Without replicas, the plan cancels the ongoing reassignment.
func assign(replicas ...int32) safety.Plan {
	return safety.Plan{Assignments: []kafka.Assignment{{PartitionID: orders, Replicas: replicas}}}
}

// list returns a plan that sets the observer list to ids.
func list(ids string) safety.Plan {
	return safety.Plan{Config: kafka.ConfigUpdates{"observer.broker.ids": &ids}}
}

func elect(leader int32) safety.Plan {
	return safety.Plan{Unclean: []safety.Election{{PartitionID: orders, Leader: leader}}}
}

// threeReplicas has no final newline, so tests can append keys that override those of orders-0.
const threeReplicas = "broker 1 a\nbroker 2 b\nbroker 4 d observer\norders-0 replicas=1,2,4 isr=1,2 "

// Losses returns the records that a plan could destroy. want has the form "BROKER REASON FROM-UNTIL", or is empty if
// the plan is harmless.
func TestLosses(t *testing.T) {
	const diverged = "ends=1:7,4:9 diverged=4:5"
	tests := []struct {
		name      string
		partition string
		plan      safety.Plan
		want      string
	}{
		{name: "remove a lagging replica", partition: "ends=1:7,4:3", plan: assign(1, 2)},
		{name: "remove the leader", plan: assign(2, 4)},
		{name: "remove a diverged replica", partition: diverged, plan: assign(1, 2), want: "4 diverged 5-9"},
		{name: "remove an unreadable replica", partition: "ends=1:7", plan: assign(1, 2), want: "4 unreadable 0-0"},
		{
			name:      "remove a replica in a failed log directory",
			partition: "offline=4",
			plan:      assign(1, 2),
			want:      "4 offline 0-0",
		},
		{
			name:      "cancel a reassignment whose new replica is the only ISR member",
			partition: "adding=4 isr=4 ends=4:9",
			plan:      assign(),
			want:      "4 leaderless 0-9",
		},
		{
			name:      "cancel a reassignment while an old replica is in sync",
			partition: "adding=4 isr=4,1 ends=4:9",
			plan:      assign(),
		},
		{
			name:      "with ZooKeeper, replace a reassignment whose new replica is the only ISR member",
			partition: "adding=4 isr=4 ends=4:9\nzookeeper",
			plan:      assign(2, 1),
			want:      "4 leaderless 0-9",
		},
		{name: "promote", partition: diverged, plan: list(""), want: "4 diverged 5-9"},
		{name: "promote within the ISR", partition: diverged + " isr=1,4", plan: list(""), want: "4 diverged 5-9"},
		{name: "promote without a leader", partition: "leader=none ends=4:9", plan: list(""), want: "4 leaderless 0-9"},
		{name: "promote an empty log", partition: "leader=none ends=4:0", plan: list("")},
		{
			name:      "supersede the observer.ids file",
			partition: diverged + "\ntext-file\nfiles 1:4 2:4 4:4",
			plan:      list("2"),
			want:      "4 diverged 5-9",
		},
		{name: "demote another broker", partition: diverged, plan: list("2,4")},
		{name: "demote all full replicas", partition: diverged, plan: list("1,2,4"), want: "4 diverged 5-9"},
		{name: "remove all full replicas", partition: diverged, plan: assign(4), want: "4 diverged 5-9"},
		{name: "elect the longest log", partition: "leader=none ends=1:9,2:3,4:9", plan: elect(1)},
		{name: "elect a shorter log", partition: "leader=none ends=1:5,2:8,4:5", plan: elect(1), want: "2 diverged 5-8"},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, threeReplicas+c.partition)
			got := ""
			for _, l := range safety.Losses(s, c.plan) {
				reason := []string{"diverged", "leaderless", "unreadable", "offline"}[l.Reason]
				got += fmt.Sprintf("%d %s %d-%d", l.Broker, reason, l.From, l.Until)
			}
			assert.Equal(t, c.want, got)
		})
	}
}

// damagedCluster returns the same random history for the same seed.
func damagedCluster(seed uint64) *fakekafka.Cluster {
	random := rand.New(rand.NewPCG(seed, 0))
	c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c", "d"}})
	c.SetDefault("observer.broker.ids", "3,4")
	c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
	for range 3 {
		c.Write("orders", 1+random.IntN(4))
		if random.IntN(3) == 0 {
			c.Pause(3 + random.Int32N(2))
		}
		c.Kill(1, 2)
		c.LoseTail(random.Int64N(2), 1, 2)
		c.Start(1, 2)
	}
	c.Kill([][]int32{nil, nil, {1}, {4}, {1, 2}}[random.IntN(5)]...)
	return c
}

// survivors restarts all brokers, which completes every truncation, and returns the records that any of them has.
func survivors(c *fakekafka.Cluster) (records []segment.Record) {
	c.Stop(1, 2, 3, 4)
	c.Start(1, 2, 3, 4)
	for broker := range int32(4) {
		records = append(records, c.Records("orders", 0, broker+1)...)
	}
	return records
}

// The test builds two identical clusters, and applies the plan to one. Every record that survives only in the other
// cluster must be part of a reported loss.
func TestLossesCoverRandomPlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		destroyed := 0
		harmless := 0
		seeds := kafkatest.Seeds(400)
		for seed := range seeds {
			random := rand.New(rand.NewPCG(seed, 1))
			c := damagedCluster(seed)
			client := kafka.NewClient(c)
			s, err := client.Inspect(t.Context())
			require.NoError(t, err)
			p := list([]string{"", "3", "4", "3,4", "1,2,3,4"}[random.IntN(5)])
			p.Assignments = assign([][]int32{{1, 2}, {1, 2, 3}, {2, 4}, {3, 4}, {4, 3, 2, 1}}[random.IntN(5)]...).Assignments
			losses := safety.Losses(s, p)
			var reported []segment.Record
			for _, l := range losses {
				reported = append(reported, c.Records("orders", 0, l.Broker)[l.From:]...)
			}
			if len(losses) == 0 {
				harmless++
			} else {
				require.Equal(t, errkind.Refused, errkind.Of(safety.Apply(t.Context(), client, p, losses[1:])), "seed %d", seed)
			}
			require.NoError(t, safety.Apply(t.Context(), client, p, losses), "seed %d", seed)
			left := survivors(c)
			for _, record := range survivors(damagedCluster(seed)) {
				if !slices.Contains(left, record) {
					destroyed++
					require.Contains(t, reported, record, "seed %d", seed)
				}
			}
		}
		require.Greater(t, destroyed, int(seeds/4))
		require.Greater(t, harmless, int(seeds/10))
	})
}

func unlistRacks() safety.Plan {
	return safety.Plan{Config: kafka.ConfigUpdates{"observer.racks": new("")}}
}

// Each case changes one detail of a scenario that loses records.
func TestLossesOfUncertainRolesAndReassignments(t *testing.T) {
	const (
		brokers     = "broker 1 a\nbroker 2 b\nbroker 4 d observer\n"
		unknownRack = "broker 1 a\nbroker 2 b\nbroker 4 ? dead\n"
		deadBroker  = "broker 1 a\nbroker 2 b\nbroker 4 c dead\n"
		partition   = "orders-0 replicas=1,2,4 isr=1,2 "
		diverged    = partition + "ends=1:7,4:9 diverged=4:5 "
	)
	promotion := safety.Plan{Config: kafka.ConfigUpdates{"observer.promotion": new("none")}}
	tests := []struct {
		name    string
		cluster string
		plan    safety.Plan
		// want are the brokers with a loss.
		want []int32
	}{
		{
			name:    "a broker in an unknown rack may be in the promoted rack",
			cluster: unknownRack + "config racks=d\n" + partition,
			plan:    unlistRacks(),
			want:    []int32{4},
		},
		{name: "no loss if no rack is promoted", cluster: unknownRack + "config racks=d\n" + partition, plan: list("2")},
		{
			name:    "no loss if the offline broker is outside the promoted rack",
			cluster: deadBroker + "config racks=d\n" + partition,
			plan:    unlistRacks(),
		},
		{name: "the observer.ids file stays in force", cluster: brokers + "text-file\n" + diverged, plan: promotion},
		{name: "the first list ignores offline brokers", cluster: deadBroker + "text-file\n" + partition, plan: list("2")},
		{
			name:    "the only remaining full replica is being removed",
			cluster: brokers + diverged + "removing=1",
			plan:    list("2,4"),
			want:    []int32{4},
		},
		{
			name:    "no loss if a new assignment keeps a full replica",
			cluster: brokers + diverged + "removing=1,2",
			plan:    assign(1, 4),
		},
		{
			name:    "KRaft keeps a new replica until others are in sync",
			cluster: brokers + partition + "adding=4 isr=4 ends=4:9",
			plan:    assign(2, 1),
		},
		{
			name:    "ZooKeeper keeps a new replica that stays assigned",
			cluster: brokers + "zookeeper\n" + partition + "adding=2 isr=2 ends=2:9,4:9",
			plan:    assign(1, 2),
		},
		{
			name:    "ZooKeeper keeps an old replica until the target replicas are in sync",
			cluster: brokers + "zookeeper\n" + partition + "isr=1 ends=1:9",
			plan:    assign(2, 4),
		},
		{
			name:    "no loss from removing an unresponsive ISR member",
			cluster: "broker 1 a\nbroker 2 b silent\nbroker 4 d\n" + partition,
			plan:    assign(1, 4),
		},
		{name: "an election has no effect on a partition with a leader", cluster: brokers + diverged, plan: elect(1)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got []int32
			for _, loss := range safety.Losses(kafkatest.Snapshot(t, test.cluster), test.plan) {
				got = append(got, loss.Broker)
			}
			assert.Equal(t, test.want, got)
		})
	}
}

func TestReview(t *testing.T) {
	tests := []struct {
		name      string
		partition string
		exports   bool
		// suggests is the step that the refusal suggests, or empty if the loss is acceptable.
		suggests advice.Kind
	}{
		{name: "an offline replica", partition: "offline=4"},
		{name: "a diverged replica", partition: "ends=1:7,4:9 diverged=4:5", suggests: advice.Salvage},
		{name: "a diverged replica with an export", partition: "ends=1:7,4:9 diverged=4:5", exports: true},
		{name: "no leader", partition: "leader=none ends=4:9", suggests: advice.Status},
		{name: "no leader with an export", partition: "leader=none ends=4:9", exports: true},
		{name: "an unreadable log cannot be exported", partition: "ends=1:7", exports: true, suggests: advice.Status},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, threeReplicas+test.partition)
			losses, err := safety.Review(s, assign(1, 2), test.exports)
			if test.suggests == "" {
				require.NoError(t, err)
				assert.Len(t, losses, 1)
				return
			}
			assert.Equal(t, errkind.Refused, errkind.Of(err))
			assert.Equal(t, []advice.Step{{Kind: test.suggests}}, advice.Suggested(err))
		})
	}
}

func TestDescribeGroupsOnlyOfflineBrokers(t *testing.T) {
	loss := func(broker int32, reason safety.Reason) safety.Loss {
		return safety.Loss{PartitionID: orders, Broker: broker, Effect: safety.Deleted, Reason: reason}
	}
	losses := []safety.Loss{
		loss(2, safety.Offline), loss(4, safety.Diverged), loss(1, safety.Offline), loss(5, safety.Diverged),
	}
	assert.Equal(t, []string{
		"an offline replica of orders-0 on brokers 1 and 2 may hold the last copy of records, " +
			"and this would delete the replica",
		"broker 4 has records of orders-0 that the leader lacks, and this would delete the replica",
		"broker 5 has records of orders-0 that the leader lacks, and this would delete the replica",
	}, safety.Describe(losses))
}
