package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchBytes       = 1 << 20
	produceTimeoutMs = 30_000
)

// LogRange returns the start and end offsets of one broker's log, whether or not it leads.
//
// It needs DESCRIBE on the topic.
func (c *Client) LogRange(ctx context.Context, broker int32, id PartitionID) (start, end int64, err error) {
	r := replica{
		Log:       &Log{Broker: broker},
		topic:     &Topic{Name: id.Topic},
		partition: &Partition{ID: id.Partition, Leader: None},
	}

	lookUp := func(timestamp int64) (offset int64, err error) {
		c.listOffsets(ctx, []replica{r}, itself, always(timestamp), func(_ replica, found, _ int64, failure error) {
			offset = found
			err = failure
		})
		return offset, err
	}

	if start, err = lookUp(earliestOffset); err != nil {
		return start, 0, err
	}

	end, err = lookUp(latestOffset)
	return start, end, err
}

// FetchLog returns about 1 MiB of one broker's log, from the batch that contains offset on, even beyond the high
// watermark. The first batch is complete whatever its size; the last may be cut off. Only a leader also serves
// the offsets that are in tiered storage.
//
// It needs READ on the topic.
func (c *Client) FetchLog(
	ctx context.Context, broker int32, t *Topic, partition int32, offset int64,
) (batches []byte, err error) {
	batches, err = c.fetchAs(ctx, futureLocalReplica, broker, t, partition, offset)
	if errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		return c.fetchRemote(ctx, broker, t, partition, offset)
	}
	return batches, err
}

func (c *Client) fetchAs(
	ctx context.Context, replicaID, broker int32, t *Topic, partition int32, offset int64,
) (batches []byte, err error) {
	req := newFetchRequest(replicaID)
	req.MaxWaitMillis = remoteWaitMs // affects only tiered storage; local reads do not wait, as MinBytes is 0
	req.MaxBytes = fetchBytes
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = offset
	p.PartitionMaxBytes = fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}

	for {
		resp, err := req.RequestWith(ctx, c.transport.Broker(broker))
		if err != nil {
			return nil, err
		}
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			result := resp.Topics[0].Partitions[0]
			return result.RecordBatches, kerr.ErrorForCode(result.ErrorCode)
		}
		if resp.ThrottleMillis == 0 { // retry only if a client quota caused the empty response (KIP-219)
			return nil, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errOmitted)
		}
	}
}

// Produce appends one record batch with acks=all, and returns its base offset. It never retries: after an error, the
// leader may have the batch.
//
// It needs WRITE on the topic.
func (c *Client) Produce(ctx context.Context, leader int32, t *Topic, partition int32, batch []byte) (int64, error) {
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = produceTimeoutMs
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      t.Name,
		TopicID:    t.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}

	resp, err := req.RequestWith(ctx, c.transport.Broker(leader))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errOmitted
	}

	result := resp.Topics[0].Partitions[0]
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}
