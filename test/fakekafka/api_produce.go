package fakekafka

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// Byte positions of fields in a record batch. The checksum covers the attributes and everything after them.
const (
	lengthAt      = 8
	leaderEpochAt = 12
	checksumAt    = 17
	attributesAt  = 21
)

// Attributes of a batch.
const (
	transactionalBit = 0x10
	controlBit       = 0x20
)

// produce handles Produce. Unlike Kafka, it accepts transactional and control batches without asking a coordinator, so
// that tests can build any log.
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

func (c *Cluster) write(near int32, name TopicPartition, records ...segment.Record) *kerr.Error {
	leader, err := c.leaderNear(near, name)
	if err != nil {
		return err
	}
	return leader.append(plainBatch(time.Now().UnixMilli()), records...)
}

// plainBatch is the header of a batch without a producer id.
func plainBatch(timestamp int64) kmsg.RecordBatch {
	return kmsg.RecordBatch{ProducerID: none, ProducerEpoch: none, FirstSequence: none, MaxTimestamp: timestamp}
}

// append writes one batch with acks=all.
func (l leader) append(header kmsg.RecordBatch, records ...segment.Record) *kerr.Error {
	raw := encodeBatch(header, records)
	if header.Attributes&controlBit != 0 {
		records = nil
	}
	_, err := l.view.appendAsLeader(l.partition, raw, slices.Clone(records), true)
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodeBatch serializes an uncompressed batch. It fills in the header's record count, length and checksum.
func encodeBatch(header kmsg.RecordBatch, records []segment.Record) []byte {
	header.Magic = 2
	header.FirstTimestamp = header.MaxTimestamp
	header.NumRecords = int32(len(records))
	header.LastOffsetDelta = header.NumRecords - 1
	for i, r := range records {
		record := kmsg.Record{OffsetDelta: int32(i), Value: []byte(r.Value)}
		if r.Key != "" {
			record.Key = []byte(r.Key)
		}
		body := record.AppendTo(make([]byte, 0, 64))[1:] // without the length, which is still 0
		header.Records = append(binary.AppendVarint(header.Records, int64(len(body))), body...)
	}
	raw := header.AppendTo(make([]byte, 0, 64+len(header.Records)))
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-leaderEpochAt))
	binary.BigEndian.PutUint32(raw[checksumAt:], crc32.Checksum(raw[attributesAt:], castagnoli))
	return raw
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
	reason := c.rejectionReason(p)
	if reason == leaseKey {
		return none, kerr.NotLeaderForPartition
	}
	if reason == maxLagKey && p.topic.name == OffsetsTopic && c.spec.Version >= "4.0" {
		reason = "" // this coordinator appends with acks=1, and then waits for the high watermark
	}
	if all && (c.underMinISR(p) || reason != "") {
		return none, kerr.NotEnoughReplicas
	}
	l := p.logs[p.Leader]
	b, err := l.findDuplicate(&header)
	if p.topic.name == OffsetsTopic { // Kafka does not check the sequences of a coordinator's batches
		b, err = nil, nil
	}
	if err != nil {
		return none, err
	}
	if b == nil {
		binary.BigEndian.PutUint64(raw, uint64(l.end))
		binary.BigEndian.PutUint32(raw[leaderEpochAt:], uint32(p.LeaderEpoch))
		b = &batch{
			base:          l.end,
			end:           l.end + int64(header.NumRecords),
			epoch:         p.LeaderEpoch,
			timestamp:     header.MaxTimestamp,
			producer:      producer{producerID: header.ProducerID, producerEpoch: header.ProducerEpoch},
			transactional: header.Attributes&transactionalBit != 0,
			marker:        decodeMarker(&header),
			sequence:      header.FirstSequence,
			records:       records,
			raw:           raw,
		}
		l.maybeRoll(b, p.topic.segmentMs)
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
		if b.producerID != header.ProducerID {
			continue
		}
		if b.producerEpoch > header.ProducerEpoch {
			return nil, kerr.InvalidProducerEpoch
		}
		if b.producerEpoch < header.ProducerEpoch || b.sequence == none {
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
