package operate_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/operate"
)

// A log that is not deleted is a failure, and the assignment must be restored.
func TestDiscardDivergedFailure(t *testing.T) {
	for name, test := range map[string]struct {
		log, assignment *kerr.Error
		failure         string
	}{
		"the log is deleted": {log: kerr.NotLeaderForPartition},
		"the log stays":      {failure: "observer 2 has not deleted its log of orders-0 and orders-1 within 300ms"},
		"the disk fails": {
			log: kerr.KafkaStorageError, failure: "observer 2 has not deleted its log of orders-0 and orders-1",
		},
		"one partition cannot be left": {
			log:        kerr.NotLeaderForPartition,
			assignment: kerr.InvalidReplicaAssignment,
			failure:    "change the assignment of orders-1: INVALID_REPLICA_ASSIGNMENT",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if test.failure != "" {
				operate.ShortenChangeTimeout(t, 300*time.Millisecond)
			}
			c, client := fakeCluster(t, kfake.SeedTopics(2, "orders"))
			s, err := client.Snapshot(t.Context())
			require.NoError(t, err)

			var mu sync.Mutex
			has := map[int32]bool{0: true, 1: true} // the partitions of which the observer has a replica
			left := 0
			c.ControlKey(int16(kmsg.AlterPartitionAssignments), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				mu.Lock()
				defer mu.Unlock()
				resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
				rt := kmsg.NewAlterPartitionAssignmentsResponseTopic()
				rt.Topic = "orders"
				for _, p := range req.(*kmsg.AlterPartitionAssignmentsRequest).Topics[0].Partitions {
					rp := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
					rp.Partition = p.Partition
					stays := slices.Contains(p.Replicas, 2)
					if !stays && p.Partition == 1 && test.assignment != nil {
						rp.ErrorCode = test.assignment.Code
					} else {
						has[p.Partition] = stays
					}
					if !has[p.Partition] {
						left++
					}
					rt.Partitions = append(rt.Partitions, rp)
				}
				resp.Topics = append(resp.Topics, rt)
				return resp, nil, true
			})
			if test.log != nil {
				c.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
					c.KeepControl()
					resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
					rt := kmsg.NewListOffsetsResponseTopic()
					rt.Topic = "orders"
					for _, p := range req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions {
						rp := kmsg.NewListOffsetsResponseTopicPartition()
						rp.Partition, rp.ErrorCode = p.Partition, test.log.Code
						rt.Partitions = append(rt.Partitions, rp)
					}
					resp.Topics = append(resp.Topics, rt)
					return resp, nil, true
				})
			}
			err = operate.DiscardDiverged(t.Context(), client, s, []operate.DivergedReplica{
				{Topic: "orders", Partition: 0, Observer: 2}, {Topic: "orders", Partition: 1, Observer: 2},
			})
			if test.failure == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, test.failure)
			}
			mu.Lock()
			defer mu.Unlock()
			assert.Positive(t, left)
			assert.Equal(t, map[int32]bool{0: true, 1: true}, has, "each replica is back")
		})
	}
}
