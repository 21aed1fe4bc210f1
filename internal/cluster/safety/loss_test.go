package safety_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/segment"
)

var orders = kafka.PartitionID{Topic: "orders"}

func assign(replicas ...int32) safety.Plan {
	return safety.Plan{Assignments: []kafka.Assignment{{PartitionID: orders, Replicas: replicas}}}
}

func list(ids string) safety.Plan {
	return safety.Plan{Config: kafka.ConfigUpdates{"observer.broker.ids": &ids}}
}

func TestLosses(t *testing.T) {
	const diverged = "ends=1:7,4:9 diverged=4:5"
	elect := safety.Plan{Unclean: []safety.Election{{PartitionID: orders, Leader: 1}}}
	for name, c := range map[string]struct {
		partition string
		plan      safety.Plan
		want      string
	}{
		"remove a lagging replica":        {"ends=1:7,4:3", assign(1, 2), ""},
		"remove the leader":               {"", assign(2, 4), ""},
		"remove a diverged replica":       {diverged, assign(1, 2), "4 diverged 5-9"},
		"remove an unreadable one":        {"ends=1:7", assign(1, 2), "4 unreadable 0-0"},
		"remove a failed one":             {"offline=4", assign(1, 2), "4 offline 0-0"},
		"cancel the only copy":            {"adding=4 isr=4 ends=4:9", assign(), "4 leaderless 0-9"},
		"cancel a redundant copy":         {"adding=4 isr=4,1 ends=4:9", assign(), ""},
		"replace it with ZooKeeper":       {"adding=4 isr=4 ends=4:9\nzookeeper", assign(2, 1), "4 leaderless 0-9"},
		"promote":                         {diverged, list(""), "4 diverged 5-9"},
		"promote within the ISR":          {diverged + " isr=1,4", list(""), "4 diverged 5-9"},
		"promote without a leader":        {"leader=none ends=4:9", list(""), "4 leaderless 0-9"},
		"promote an empty log":            {"leader=none ends=4:0", list(""), ""},
		"supersede the observer.ids file": {diverged + "\ntext-file", list("2"), "4 diverged 5-9"},
		"demote another broker":           {diverged, list("2,4"), ""},
		"demote all full replicas":        {diverged, list("1,2,4"), "4 diverged 5-9"},
		"remove all full replicas":        {diverged, assign(4), "4 diverged 5-9"},
		"elect the longest log":           {"leader=none ends=1:9,2:3,4:9", elect, ""},
		"elect a shorter log":             {"leader=none ends=1:5,2:8,4:5", elect, "2 diverged 5-8"},
	} {
		s := kafkatest.Snapshot(t,
			"broker 1 a\nbroker 2 b\nbroker 4 d observer\norders-0 replicas=1,2,4 isr=1,2 "+c.partition)
		got := ""
		for _, l := range safety.Losses(s, c.plan) {
			reason := []string{"diverged", "leaderless", "unreadable", "offline"}[l.Reason]
			got += fmt.Sprintf("%d %s %d-%d", l.Broker, reason, l.From, l.Until)
		}
		assert.Equal(t, c.want, got, name)
	}
}

// damagedCluster returns the same random history for the same seed.
func damagedCluster(seed uint64) *fakekafka.Cluster {
	random := rand.New(rand.NewPCG(seed, 0))
	c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c", "d"}})
	c.SetDefault("observer.broker.ids", "3,4")
	c.CreateTopic("orders", 1, 1, 2, 3, 4)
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

// The oracle is a twin cluster without the plan: each record that only the twin retains must be in a reported loss.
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
