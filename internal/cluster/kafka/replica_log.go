package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// ReplicaLog reads one broker's log of a partition, whether or not it leads. It is not safe for concurrent use.
type ReplicaLog struct {
	PartitionID
	Broker int32
	// Start and End are the log's offsets when it was opened.
	Start, End int64

	client *Client
	topic  *Topic
}

// OpenLog reads the offsets of a replica's log.
//
// It needs DESCRIBE on the topic.
func (c *Client) OpenLog(ctx context.Context, t *Topic, partition, broker int32) (*ReplicaLog, error) {
	l := c.Log(t, partition, broker)
	var err error
	l.Start, l.End, err = c.LogRange(ctx, broker, l.PartitionID)
	return l, l.explain(err, "DESCRIBE")
}

// Log is like [Client.OpenLog], but sends no request, and leaves Start and End zero.
func (c *Client) Log(t *Topic, partition, broker int32) *ReplicaLog {
	return &ReplicaLog{PartitionID: PartitionID{Topic: t.Name, Partition: partition}, Broker: broker, client: c, topic: t}
}

// explain adds the broker, and the ACL if one is missing, to the error of a request.
func (l *ReplicaLog) explain(err error, operation string) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("broker %d: %s", l.Broker, Reason(err, operation+" on the topic "+l.Topic))
}

// Append is [Client.Produce] to this replica, which must lead.
func (l *ReplicaLog) Append(ctx context.Context, b recordbatch.Batch) (int64, error) {
	offset, err := l.client.Produce(ctx, l.Broker, l.topic, l.Partition, b.Raw)
	return offset, l.explain(err, "WRITE")
}

// ErrStopReading is what a visitor returns to end [ReplicaLog.Read] without an error.
var ErrStopReading = errors.New("stop reading")

// Read visits the batches that overlap the offsets [from, until), and stops at the first error. A batch is valid only
// during its visit. Offsets below the log's start are skipped; it is an error if the log ends before until.
//
// It needs READ on the topic.
func (l *ReplicaLog) Read(ctx context.Context, from, until int64, visit func(recordbatch.Batch) error) error {
	for next := max(from, l.Start); next < until; {
		data, err := l.client.FetchLog(ctx, l.Broker, l.topic, l.Partition, next)
		if errors.Is(err, kerr.OffsetOutOfRange) && next == from {
			if start, _, err := l.client.LogRange(ctx, l.Broker, l.PartitionID); err == nil && start > from {
				next = start
				continue
			}
		}
		if err != nil {
			return l.explain(err, "READ")
		}

		requested := next
		reader := recordbatch.NewReader(bytes.NewReader(data))
		for {
			b, err := reader.Next()
			if errors.Is(err, io.EOF) || errors.Is(err, recordbatch.ErrIncomplete) {
				break
			}
			if err != nil {
				return err
			}
			if b.BaseOffset >= until {
				return nil
			}
			if b.LastOffset < next {
				continue
			}

			next = b.LastOffset + 1
			err = visit(b)
			if errors.Is(err, ErrStopReading) {
				return nil
			}
			if err != nil {
				return err
			}
		}

		if next == requested {
			return fmt.Errorf("broker %d has no records at offsets %d to %d any more", l.Broker, next, until-1)
		}
	}
	return nil
}
