package observerctl_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/test/fakekafka"
)

// The layout is the desired number of full replicas and observers of each topic, which protect stores in the cluster.
// "3+1" means three full replicas and one observer. Drift is a difference between the layout and the assignments.
//
// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. [withConsole] simulates one broker for each rack name in its
// argument, numbered from 1. c.run(code, line, texts...) runs observerctl, and requires that exit code and those texts
// in the output. c.diverge makes the full replicas lose records that the observers still have. crash(line, n) kills a
// command before its nth change to the cluster.

// drift runs status, requires the given exit code, and returns the reported drift.
func (c console) drift(code int) layout.Drift {
	c.t.Helper()
	var report struct{ Drift *layout.Drift }
	require.NoError(c.t, json.Unmarshal([]byte(c.expect(code, []string{"status", "-o", "json"}).Stdout), &report))
	require.NotNil(c.t, report.Drift)
	return *report.Drift
}

func TestLaterTopicsGetTheStoredCount(t *testing.T) {
	withConsole(t, "east east west west", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2})
		c.run(exit.Done, "protect --all --rack west --count 2")
		c.CreateTopic("later", 1, []int32{1, 2, 3})
		assert.Equal(t, 1, c.drift(exit.Failed).Short)
		c.follow(c.advised(exit.Failed, "status"), advice.Repair)
		c.requireReplicas("later", 1, 2, 3, 4)
		c.run(exit.Done, "switchover --to west --all")
		assert.Empty(t, c.drift(exit.Done).Topics)
	})
}

func TestProtectConverges(t *testing.T) {
	tests := []struct {
		name string
		// moved is the assignment after another tool has changed it. The original is 1, 2, 3 and observer 4.
		moved []int32
		// status is the exit code of the status command before protect runs.
		status int
		want   []int32
	}{
		{
			name:   "a full replica has replaced the observer",
			moved:  []int32{1, 2, 3, 5},
			status: exit.Failed,
			want:   []int32{1, 2, 3, 4},
		},
		{
			name:   "an observer has replaced a full replica",
			moved:  []int32{1, 2, 6, 4},
			status: exit.Failed,
			want:   []int32{1, 2, 3, 6},
		},
		{name: "a surplus full replica", moved: []int32{5, 1, 2, 3, 4}, status: exit.Done, want: []int32{5, 2, 3, 4}},
		{name: "two full replicas share a rack", moved: []int32{1, 5, 2, 4}, status: exit.Done, want: []int32{1, 2, 3, 4}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for n, crashed := int32(1), true; crashed; n++ {
				withConsole(t, "a b c d a d", func(c console) {
					c.SetDefault("observer.broker.ids", "4,6")
					c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
					written := c.Write("orders", 5)
					c.run(exit.Done, "protect --all")
					require.NoError(t, c.Reassign("orders", 0, test.moved...))
					assert.Equal(t, []string{"orders"}, c.drift(test.status).Topics)

					c.decline("protect --all", "removes 1 replica")
					crashed = c.crash("protect --all --yes", n)
					c.run(exit.Done, "protect --all --yes")
					c.requireReplicas("orders", test.want...)
					for _, broker := range test.want {
						assert.Equal(t, written, c.Records("orders", 0, broker))
					}
					c.runReadOnly(exit.Done, "protect --all")
					assert.Empty(t, c.drift(exit.Done).Topics)
					assert.Empty(t, c.TopicConfigs("orders"))
				})
			}
		})
	}
}

func TestProtectKeepsWhatATopicHas(t *testing.T) {
	withConsole(t, "a b c d e f g", func(c console) {
		c.SetDefault("observer.broker.ids", "6,7")
		c.CreateTopic("wide", 1, []int32{1, 2, 3, 4, 5})
		c.CreateTopic("twice", 1, []int32{1, 2, 3, 6, 7})
		c.run(exit.Done, "protect --all", "3+2 for 1 topic, 5+1 for 1 topic")
		c.run(exit.Done, "protect wide --replicas 2 --yes", "a restart interrupts writes to wide")
		c.runReadOnly(exit.Done, "protect --all", "2+1 for 1 topic")
		assert.Empty(t, c.advised(exit.Done, "status").Advice,
			"status must not suggest more replicas than the operator chose")
		c.run(exit.Done, "protect twice --count 0 --yes")
		c.requireReplicas("twice", 1, 2, 3)
	})
}

func TestProtectRefusesAShapeThatCannotBeMet(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Write("orders", 5)
		c.runReadOnly(exit.Refused, "protect --all --count 2", "needs 1 more online observer")
		c.runReadOnly(exit.Refused, "protect --all --replicas 4", "needs 1 more online broker")
		c.runReadOnly(exit.Refused, "protect --all --replicas 1 --yes", "min.insync.replicas is 2")
		c.SetFreeSpace(4, 100)
		c.runReadOnly(exit.Refused, "protect --all", "too little disk: broker 4")
	})
}

func TestProtectKeepsADivergedSurplusObserver(t *testing.T) {
	onEachCluster(t, twoObservers, func(c *incident) {
		c.diverge()
		c.runReadOnly(exit.Refused, "protect --all --count 1 --yes", "records that the leader has lost")
	})
}

func TestProtectBalancesTheLeadersThatItMoves(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		var assignments [][]int32
		for range 6 {
			assignments = append(assignments, []int32{4, 1, 2}, []int32{1, 2, 3}, []int32{2, 3, 4}, []int32{3, 4, 1})
		}
		c.CreateAssigned("orders", assignments...)
		c.run(exit.Done, "protect --all --observer 4")
		leaders := map[int32]int{}
		for p := range int32(24) {
			leaders[c.Partition("orders", p).Replicas[0]]++
		}
		assert.Equal(t, map[int32]int{1: 8, 2: 8, 3: 8}, leaders)
	})
}

func TestTheLayoutFollowsASwitchover(t *testing.T) {
	withConsole(t, "east east east west west west", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.SetTopicConfig("orders", "min.insync.replicas", "1")
		c.run(exit.Done, "protect --all --rack west --count 2")
		for _, site := range []string{"west", "east"} {
			c.run(exit.Done, "switchover --all --to "+site)
			assert.Empty(t, c.drift(exit.Done).Topics)
			for _, m := range c.advised(exit.Done, "protect --all").Moves {
				assert.ElementsMatch(t, m.From, m.To)
			}
		}
	})
}

func TestAPlacementBecomesTheLayout(t *testing.T) {
	withConsole(t, "a b c d a", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		twoInA := `{"replicas": [{"count": 2, "constraints": {"rack": "a"}}, {"count": 1}], "observers": [{"count": 1}]}`
		c.run(exit.Done, "reassign "+c.file(twoInA)+" orders")
		c.requireReplicas("orders", 1, 2, 5, 4)
		c.runReadOnly(exit.Done, "protect orders")

		foreign := c.file(`{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 5, 3]}]}`)
		warnings := c.advised(exit.Done, "reassign "+foreign, "Warning: this removes observers from orders-0").Warnings
		assert.Equal(t, []kafka.PartitionID{{Topic: "orders"}}, warnings.LoseObservers)
		assert.Equal(t, warnings.LoseObservers, warnings.Drift)
		c.run(exit.Done, "protect orders --yes")
		c.requireReplicas("orders", 1, 2, 5, 4)
	})
}

func TestADamagedLayoutIsReported(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.SetDefault("observer.note.layout.0", "{")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
		for _, line := range []string{"status", "protect --all", "drain 4"} {
			c.runReadOnly(exit.Failed, line, "observer.note.layout.0 is damaged")
		}
	})
}

func TestADemotionCostsNoFullReplica(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.SetDefault("min.insync.replicas", "1")
		c.CreateAssigned("orders", []int32{1, 2, 3}, []int32{2, 3, 4})
		c.run(exit.Done, "protect --all --observer 4")
		c.requireAssignments("orders", []int32{1, 2, 3, 4}, []int32{1, 2, 3, 4})
	})
}

func TestProtectDropsTheStalledObserver(t *testing.T) {
	for stalled, healthy := range map[int32]int32{4: 5, 5: 4} {
		withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
			c.Pause(stalled)
			c.write(3)
			c.run(exit.Done, "protect --all --count 1")
			c.requireReplicas("orders", 1, 2, 3, healthy)
			c.runReadOnly(exit.Refused, "drain 99 --cancel", "there is no broker 99")
		})
	}
}

func TestASpareBrokerIsNoDrift(t *testing.T) {
	withConsole(t, "east east west west east", func(c console) {
		c.Stop(5)
		c.Unregister(5)
		c.CreateTopic("orders", 1, []int32{1, 2})
		c.run(exit.Done, "protect --all --rack west --count 2 --yes")
		c.requireReplicas("orders", 1, 2, 3, 4)

		c.Start(5)
		c.run(exit.Done, "status")

		c.run(exit.Done, "protect --all --yes")
		c.requireReplicas("orders", 1, 2, 5, 3, 4)
		assert.Empty(t, c.advised(exit.Done, "status").Advice)
	})
}
