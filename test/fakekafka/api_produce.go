package fakekafka

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// leaderEpochAt is the position of the leader epoch in a batch. Like the base offset, it is outside the checksum.
const leaderEpochAt = 12

// produce accepts transactional and control batches without a coordinator, so that tests can build any log.
func (c *Cluster) produce(broker int32, req *kmsg.ProduceRequest) kmsg.Response {
	resp := kmsg.NewPtrProduceResponse()
	for _, t := range req.Topics {
		results := make([]kmsg.ProduceResponseTopicPartition, len(t.Partitions))
		for i, q := range t.Partitions {
			p := c.partition(c.topicName(t.Topic, t.TopicID), q.Partition)
			out := &results[i]
			out.Default()
			_, err := c.localLog(route{broker: broker}, p, none, true)
			if records, corrupt := segment.Decode(q.Records); corrupt != nil {
				err = kerr.CorruptMessage
			} else if err == nil {
				out.BaseOffset, err = c.appendAsLeader(p, slices.Clone(q.Records), records, req.Acks == -1)
			}
			out.Partition = q.Partition
			out.ErrorCode = code(err)
		}
		resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
	}
	return resp
}

func (c *Cluster) write(p *partition, records ...segment.Record) error {
	if !c.online(p, p.Leader) {
		return kerr.LeaderNotAvailable
	}
	_, err := c.appendAsLeader(p, segment.Encode(time.Now(), records...), slices.Clone(records), true)
	return kerr.ErrorForCode(code(err))
}

// appendAsLeader appends exactly one batch, replicates it and returns its base offset.
func (c *Cluster) appendAsLeader(p *partition, raw []byte, records []segment.Record, all bool) (int64, *kerr.Error) {
	var header kmsg.RecordBatch
	if header.ReadFrom(raw) != nil {
		return none, kerr.InvalidRecord
	}
	oneBatch := int(header.Length) == len(raw)-leaderEpochAt
	numberedFromZero := header.FirstOffset == 0 && header.NumRecords == header.LastOffsetDelta+1
	if !oneBatch || !numberedFromZero {
		return none, kerr.InvalidRecord
	}
	if all && (c.underMinISR(p) || c.refusal(p) != "") {
		return none, kerr.NotEnoughReplicas
	}
	l := p.logs[p.Leader]
	b, err := l.findDuplicate(&header)
	if err != nil {
		return none, err
	}
	if b == nil {
		binary.BigEndian.PutUint64(raw, uint64(l.end))
		binary.BigEndian.PutUint32(raw[leaderEpochAt:], uint32(p.LeaderEpoch))
		b = &batch{
			base:      l.end,
			end:       l.end + int64(header.NumRecords),
			epoch:     p.LeaderEpoch,
			timestamp: header.MaxTimestamp,
			producer:  header.ProducerID,
			sequence:  header.FirstSequence,
			records:   records,
			raw:       raw,
		}
		l.append(b)
		c.replicate(p)
	}
	if all && (l.highWatermark < b.end || c.underMinISR(p)) {
		return none, kerr.RequestTimedOut
	}
	return b.base, nil
}

// retainedBatches is how many batches per producer a broker recognizes as duplicates (ProducerStateEntry).
const retainedBatches = 5

// findDuplicate validates the sequence of an idempotent batch, and returns the earlier copy of a retried one.
func (l *log) findDuplicate(header *kmsg.RecordBatch) (*batch, *kerr.Error) {
	if header.ProducerID == none || header.FirstSequence == none {
		return nil, nil
	}
	seen := 0
	for _, b := range slices.Backward(l.batches) {
		if b.producer != header.ProducerID || b.sequence == none {
			continue
		}
		count := int32(b.end - b.base)
		seen++
		if seen == 1 && b.sequence+count == header.FirstSequence {
			return nil, nil
		}
		if seen <= retainedBatches && b.sequence == header.FirstSequence && count == header.NumRecords {
			return b, nil
		}
	}
	if seen > 0 {
		return nil, kerr.OutOfOrderSequenceNumber
	}
	return nil, nil
}
