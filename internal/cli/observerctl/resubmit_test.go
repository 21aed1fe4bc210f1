package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
)

func TestTheListChangesDuringAReassignment(t *testing.T) {
	demoteElsewhere := func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.Resume(4)
	}
	tests := map[string]func(c console){
		"by demote": func(c console) { c.run(exit.Done, "demote 4") },
		"by another tool": func(c console) {
			demoteElsewhere(c)
			require.NotEmpty(c.t, c.Partition("orders", 0).Removing)
			c.follow(c.advised(exit.Done, "status"), advice.Repair)
		},
		"while reassign waits": func(c console) {
			time.AfterFunc(time.Minute, func() { demoteElsewhere(c) })
			file := c.file(`{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 5, 4]}]}`)
			c.expect(exit.Done, []string{"reassign", file})
		},
		"by a user who may not reassign": func(c console) {
			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				if req.Key() == kmsg.AlterPartitionAssignments.Int16() {
					return kerr.ClusterAuthorizationFailed
				}
				return nil
			})
			c.run(exit.Done, "demote 4", "ALTER")
			c.Intercept(nil)
			c.run(exit.Done, "demote 4")
		},
	}
	for name, change := range tests {
		t.Run(name, func(t *testing.T) {
			withConsole(t, "a b c d c", func(c console) {
				c.CreateTopic("orders", 1, oneObserver)
				c.Pause(4)
				c.Write("orders", 5)
				require.NoError(c.t, c.Reassign("orders", 0, 1, 2, 5, 4))
				change(c)
				c.requireReplicas("orders", 1, 2, 5, 4)
			})
		})
	}
}

func TestAResubmissionKeepsAReplicaUntilTheObserverHasItsRecords(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 4})
		c.SetTopicConfig("orders", "min.insync.replicas", "1")
		c.Kill(4)
		c.Write("orders", 5)
		require.NoError(c.t, c.Reassign("orders", 0, 1, 4))
		c.run(exit.Done, "demote 4")
		require.Contains(c.t, c.Partition("orders", 0).ISR, int32(2))

		c.Start(4)
		c.run(exit.Done, "demote 4")
		c.requireReplicas("orders", 1, 4)
	})
}
