package observerctl_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// The layout is the desired number of full replicas and observers of each topic, which protect stores in the cluster.
// "3+1" means three full replicas and one observer. Drift is a difference between the layout and the assignments.

// drift runs status, requires the given exit code, and returns the reported drift.
func drift(c ctltest.Console, code int) layout.Drift {
	c.T.Helper()
	var report struct{ Drift *layout.Drift }
	require.NoError(c.T, json.Unmarshal([]byte(c.Expect(code, []string{"status", "-o", "json"}).Stdout), &report))
	require.NotNil(c.T, report.Drift)
	return *report.Drift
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
				ctltest.WithConsole(t, "a b c d a d", func(c ctltest.Console) {
					c.SetDefault("observer.broker.ids", "4,6")
					c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
					written := c.Write("orders", 5)
					c.Run(exit.Done, "protect --all")
					require.NoError(t, c.Reassign("orders", 0, test.moved...))
					assert.Equal(t, []string{"orders"}, drift(c, test.status).Topics)

					c.Decline("protect --all", "removes 1 replica")
					crashed = c.Crash("protect --all --yes", n)
					c.Run(exit.Done, "protect --all --yes")
					c.RequireReplicas("orders", test.want...)
					for _, broker := range test.want {
						assert.Equal(t, written, c.Records("orders", 0, broker))
					}
					c.RunReadOnly(exit.Done, "protect --all")
					assert.Empty(t, drift(c, exit.Done).Topics)
					assert.Empty(t, c.TopicConfigs("orders"))
				})
			}
		})
	}
}

func TestProtectKeepsWhatATopicHas(t *testing.T) {
	ctltest.WithConsole(t, "a b c d e f g", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "6,7")
		c.CreateTopic("wide", 1, []int32{1, 2, 3, 4, 5})
		c.CreateTopic("twice", 1, []int32{1, 2, 3, 6, 7})
		c.Run(exit.Done, "protect --all", "3+2 for 1 topic, 5+1 for 1 topic")
		c.Run(exit.Done, "protect wide --replicas 2 --yes", "a restart interrupts writes to wide")
		c.RunReadOnly(exit.Done, "protect --all", "2+1 for 1 topic")
		assert.Empty(t, c.Advised(exit.Done, "status").Advice,
			"status must not suggest more replicas than the operator chose")
		c.Run(exit.Done, "protect twice --count 0 --yes")
		c.RequireReplicas("twice", 1, 2, 3)
	})
}

func TestProtectRefusesAShapeThatCannotBeMet(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Write("orders", 5)
		c.RunReadOnly(exit.Refused, "protect --all --count 2", "needs 1 more online observer")
		c.RunReadOnly(exit.Refused, "protect --all --replicas 4", "needs 1 more online broker")
		c.RunReadOnly(exit.Refused, "protect --all --replicas 1 --yes", "min.insync.replicas is 2")
		c.SetFreeSpace(4, 100)
		c.RunReadOnly(exit.Refused, "protect --all", "too little disk: broker 4")
	})
}

func TestProtectKeepsADivergedSurplusObserver(t *testing.T) {
	ctltest.OnEachCluster(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.Diverge()
		c.RunReadOnly(exit.Refused, "protect --all --count 1 --yes", "records that the leader has lost")
	})
}

func TestProtectBalancesTheLeadersThatItMoves(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		var assignments [][]int32
		for range 6 {
			assignments = append(assignments, []int32{4, 1, 2}, []int32{1, 2, 3}, []int32{2, 3, 4}, []int32{3, 4, 1})
		}
		c.CreateAssigned("orders", assignments...)
		c.Run(exit.Done, "protect --all --observer 4")
		leaders := map[int32]int{}
		for p := range int32(24) {
			leaders[c.Partition("orders", p).Replicas[0]]++
		}
		assert.Equal(t, map[int32]int{1: 8, 2: 8, 3: 8}, leaders)
	})
}

func TestAPlacementBecomesTheLayout(t *testing.T) {
	ctltest.WithConsole(t, "a b c d a", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		twoInA := `{"replicas": [{"count": 2, "constraints": {"rack": "a"}}, {"count": 1}], "observers": [{"count": 1}]}`
		c.Run(exit.Done, "reassign "+c.File(twoInA)+" orders")
		c.RequireReplicas("orders", 1, 2, 5, 4)
		c.RunReadOnly(exit.Done, "protect orders")

		foreign := c.File(`{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 5, 3]}]}`)
		warnings := c.Advised(exit.Done, "reassign "+foreign, "Warning: this removes observers from orders-0").Warnings
		assert.Equal(t, []kafka.PartitionID{{Topic: "orders"}}, warnings.LoseObservers)
		assert.Equal(t, warnings.LoseObservers, warnings.Drift)
		c.Run(exit.Done, "protect orders --yes")
		c.RequireReplicas("orders", 1, 2, 5, 4)
	})
}

func TestADamagedLayoutIsReported(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.SetDefault("observer.note.layout.0", "{")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
		for _, line := range []string{"status", "protect --all", "drain 4"} {
			c.RunReadOnly(exit.Failed, line, "observer.note.layout.0 is damaged")
		}
	})
}

func TestADemotionCostsNoFullReplica(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.SetDefault("min.insync.replicas", "1")
		c.CreateAssigned("orders", []int32{1, 2, 3}, []int32{2, 3, 4})
		c.Run(exit.Done, "protect --all --observer 4")
		requireAssignments(c, "orders", []int32{1, 2, 3, 4}, []int32{1, 2, 3, 4})
	})
}

func TestProtectDropsTheStalledObserver(t *testing.T) {
	for stalled, healthy := range map[int32]int32{4: 5, 5: 4} {
		ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
			c.Pause(stalled)
			c.WriteOrders(3)
			c.Run(exit.Done, "protect --all --count 1")
			c.RequireReplicas("orders", 1, 2, 3, healthy)
			c.RunReadOnly(exit.Refused, "drain 99 --cancel", "there is no broker 99")
		})
	}
}

func TestASpareBrokerIsNoDrift(t *testing.T) {
	ctltest.WithConsole(t, "east east west west east", func(c ctltest.Console) {
		c.Stop(5)
		c.Unregister(5)
		c.CreateTopic("orders", 1, []int32{1, 2})
		c.Run(exit.Done, "protect --all --rack west --count 2 --yes")
		c.RequireReplicas("orders", 1, 2, 3, 4)

		c.Start(5)
		c.Run(exit.Done, "status")

		c.Run(exit.Done, "protect --all --yes")
		c.RequireReplicas("orders", 1, 2, 5, 3, 4)
		assert.Empty(t, c.Advised(exit.Done, "status").Advice)
	})
}
