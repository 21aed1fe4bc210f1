package kafka

import (
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// A broker responds without records when remote storage is slow. Older Kafka versions wait as long as the request
// specifies, and newer ones wait for remote.fetch.max.wait.ms, by default half a second.
const (
	remoteWaitMs   = 1000
	remoteAttempts = 60
)

// fetchRemote reads a leader's offloaded records, which Kafka serves only to consumers (KIP-405).
func (c *Client) fetchRemote(
	ctx context.Context, leader int32, t *Topic, partition int32, offset int64,
) (batches []byte, err error) {
	for range remoteAttempts {
		batches, err = c.fetchAs(ctx, consumerReplica, leader, t, partition, offset)
		if err != nil {
			return nil, fmt.Errorf("read offset %d from tiered storage: %w", offset, err)
		}
		if len(batches) == 0 {
			continue
		}

		batches, err = withinFirstEpoch(batches, func(epoch int32) (int64, error) {
			return c.LeaderEpochEnd(ctx, leader, PartitionID{Topic: t.Name, Partition: partition}, epoch)
		})
		return batches, err
	}
	return nil, fmt.Errorf("tiered storage has not delivered offset %d; see the broker's server log", offset)
}

// withinFirstEpoch drops the batches beyond the offset at which the first batch's epoch ends in the leader's log. Kafka
// chooses a remote segment by the requested offset, and serves it to its end. A segment that a former leader uploaded
// can end with lost records, which must not be mistaken for the current leader's records.
func withinFirstEpoch(batches []byte, endOf func(epoch int32) (int64, error)) ([]byte, error) {
	reader := recordbatch.NewReader(bytes.NewReader(batches))
	batch, err := reader.Next()
	if err != nil {
		return nil, err
	}
	end, err := endOf(batch.Header.PartitionLeaderEpoch)
	if err != nil {
		return nil, err
	}

	// Also stop at an invalid batch, without an error. The caller's next fetch begins with that batch, and reports the
	// error then.
	var size int64
	for ; err == nil && batch.LastOffset < end; batch, err = reader.Next() {
		size = reader.Position()
	}
	return batches[:size], nil
}

// LeaderEpochEnd returns the offset at which an epoch ends in a leader's log.
func (c *Client) LeaderEpochEnd(ctx context.Context, leader int32, id PartitionID, epoch int32) (int64, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = consumerReplica
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: id.Topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: id.Partition, CurrentLeaderEpoch: NoEpoch, LeaderEpoch: epoch},
		},
	}}

	resp, err := req.RequestWith(ctx, c.transport.Broker(leader))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errOmitted
	}

	result := resp.Topics[0].Partitions[0]
	return result.EndOffset, kerr.ErrorForCode(result.ErrorCode)
}
