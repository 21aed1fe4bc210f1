package export

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// The headers that say where a record in a side topic comes from. Numbers are decimal text.
const (
	TopicHeader     = "observer-patch.topic"
	PartitionHeader = "observer-patch.partition"
	OffsetHeader    = "observer-patch.offset"
	EpochHeader     = "observer-patch.epoch"
)

// labeled returns the records of a batch as a side topic stores them: with their origin in additional headers.
func (r *partitionReplay) labeled(b recordbatch.Batch) ([]recordbatch.Record, error) {
	topic := r.result.Topic
	if t := r.result.Find(r.snapshot); t != nil {
		topic = t.Name // a saved file may have only the beginning of the name
	}
	number := func(key string, n int64) kmsg.Header {
		return kmsg.Header{Key: key, Value: strconv.AppendInt(nil, n, 10)}
	}

	records, err := b.Records()
	for i, record := range records {
		records[i].CreateTime = record.Timestamp
		records[i].Headers = append(slices.Clip(record.Headers),
			kmsg.Header{Key: TopicHeader, Value: []byte(topic)},
			number(PartitionHeader, int64(r.result.Partition)),
			number(OffsetHeader, record.Offset),
			number(EpochHeader, int64(b.Header.PartitionLeaderEpoch)),
		)
	}
	return records, err
}

// readSideTopic remembers the batches that the side topic already has. The headers make each copy unique, so its
// content identifies it.
func (r *partitionReplay) readSideTopic(ctx context.Context) error {
	r.labeledCopies = map[digest]bool{}
	return r.target.Read(ctx, 0, r.target.End, func(b recordbatch.Batch) error {
		records, err := b.Records()
		r.labeledCopies[fingerprint(records)] = true
		return err
	})
}

// label returns the batch to produce to the side topic, or an empty one if that topic has it already.
func (r *partitionReplay) label(b recordbatch.Batch, header kmsg.RecordBatch) (recordbatch.Batch, error) {
	records, err := r.labeled(b)
	if err != nil {
		return recordbatch.Batch{}, err
	}

	if r.labeledCopies[fingerprint(records)] {
		r.result.Present += b.Count()
		return recordbatch.Batch{}, nil
	}
	return recordbatch.Encode(header, records)
}
