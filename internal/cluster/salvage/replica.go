package salvage

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recordbatch"
)

// replica is one broker's log of a partition, whether or not it leads.
type replica struct {
	client    *kafka.Client
	topic     *kafka.Topic
	partition int32
	broker    int32
	// start and end are the log's offsets when it was opened.
	start, end int64
	// highWatermark is that of the last fetch.
	highWatermark int64
}

func openReplica(ctx context.Context, client *kafka.Client, t *kafka.Topic, partition, broker int32) (*replica, error) {
	r := &replica{client: client, topic: t, partition: partition, broker: broker}
	var err error
	r.start, r.end, err = client.LogRange(ctx, broker, kafka.PartitionID{Topic: t.Name, Partition: partition})
	return r, r.explain(err, "DESCRIBE")
}

// explain adds the broker, and the ACL if one is missing, to the error of a request.
func (r *replica) explain(err error, operation string) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("broker %d: %s", r.broker, kafka.Reason(err, operation+" on the topic"))
}

func (r *replica) produce(ctx context.Context, b recordbatch.Batch) (int64, error) {
	offset, err := r.client.Produce(ctx, r.broker, r.topic, r.partition, b.Raw)
	return offset, r.explain(err, "WRITE")
}

// read streams the batches that overlap the offsets [from, until). It fails if the log ends before until.
func (r *replica) read(ctx context.Context, from, until int64) stream {
	return func(visit visitor) error {
		for next := max(from, r.start); next < until; {
			data, highWatermark, err := r.client.FetchLog(ctx, r.broker, r.topic, r.partition, next)
			if err != nil {
				return r.explain(err, "READ")
			}
			r.highWatermark = highWatermark
			requested := next
			err = readBatches(ctx, bytes.NewReader(data), func(b recordbatch.Batch) error {
				if b.LastOffset < next {
					return nil
				}
				next = b.LastOffset + 1
				if b.BaseOffset >= until {
					return errStop
				}
				return visit(b)
			})
			if err != nil && !errors.Is(err, recordbatch.ErrIncomplete) {
				return err
			}
			if next == requested {
				return fmt.Errorf("broker %d has no records at offsets %d to %d any more", r.broker, next, until-1)
			}
		}
		return nil
	}
}
