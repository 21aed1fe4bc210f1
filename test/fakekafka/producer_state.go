package fakekafka

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// producerEntry is a replica's state for one producer, like Kafka's ProducerStateEntry.
type producerEntry = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// producerState replays the batches, and returns the state of each producer by ID. It models ProducerStateManager.
func producerState(batches []*batch) map[int64]producerEntry {
	state := map[int64]producerEntry{}
	for _, b := range batches {
		if b.producerID == none {
			continue
		}
		entry, known := state[b.producerID]
		if !known {
			entry = producerEntry{ProducerID: b.producerID, CoordinatorEpoch: none, CurrentTxnStartOffset: none}
		}
		if !known || entry.ProducerEpoch != int32(b.producerEpoch) {
			entry.LastSequence = none
		}
		entry.ProducerEpoch = int32(b.producerEpoch)
		entry.LastTimestamp = b.timestamp
		if b.marker != nil {
			entry.CoordinatorEpoch = b.marker.coordinatorEpoch
			entry.CurrentTxnStartOffset = none
		} else {
			entry.LastSequence = b.sequence + int32(b.end-b.base) - 1
			if b.transactional && entry.CurrentTxnStartOffset == none {
				entry.CurrentTxnStartOffset = b.base
			}
		}
		state[b.producerID] = entry
	}
	return state
}

// lastStableOffset returns the first offset of the earliest transaction that is still open at the high watermark. If no
// transaction is open, it returns the high watermark.
func (l *log) lastStableOffset() int64 {
	stable := l.highWatermark
	if l.transactional {
		for _, entry := range producerState(l.below(l.highWatermark)) {
			if entry.CurrentTxnStartOffset != none {
				stable = min(stable, entry.CurrentTxnStartOffset)
			}
		}
	}
	return stable
}

// visibleEnd is the offset up to which a consumer reads.
func (l *log) visibleEnd(committedOnly bool) int64 {
	if committedOnly {
		return l.lastStableOffset()
	}
	return l.highWatermark
}

// markerOf returns the marker that ends the transaction of a batch, or nil.
func (l *log) markerOf(data *batch) *marker {
	for _, b := range l.from(data.end) {
		if b.marker != nil && b.producerID == data.producerID {
			return b.marker
		}
	}
	return nil
}

func (l *log) isAborted(b *batch) bool {
	if !b.transactional {
		return false
	}
	m := l.markerOf(b)
	return m != nil && !m.commit
}

// abortedSince returns the aborted transactions that end at or after offset, as Kafka's transaction index does.
func (l *log) abortedSince(offset int64) (aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	starts := map[int64]int64{}
	for _, b := range l.batches {
		start, open := starts[b.producerID]
		switch {
		case b.marker != nil:
			delete(starts, b.producerID)
			if open && !b.marker.commit && b.base >= offset {
				aborted = append(aborted,
					kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: b.producerID, FirstOffset: start})
			}
		case b.transactional && !open:
			starts[b.producerID] = b.base
		}
	}
	return aborted
}

// decodeMarker returns the transaction marker in a control batch, or nil for a data batch. It models
// EndTransactionMarker.deserialize.
func decodeMarker(header *kmsg.RecordBatch) *marker {
	var r kmsg.Record
	if header.Attributes&controlBit == 0 || r.ReadFrom(header.Records) != nil || len(r.Key) < 4 {
		return nil
	}
	m := &marker{commit: r.Key[3] == 1}
	if len(r.Value) >= 6 {
		m.coordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
	}
	return m
}

// appendMarker appends a transaction marker, even if the producer has no open transaction. It checks the producer and
// coordinator epochs as ProducerAppendInfo.appendEndTxnMarker does.
func (l leader) appendMarker(of producer, m marker) *kerr.Error {
	entry, known := producerState(l.log().batches)[of.producerID]
	switch {
	case known && int32(of.producerEpoch) < entry.ProducerEpoch:
		return kerr.InvalidProducerEpoch
	case known && m.coordinatorEpoch < entry.CoordinatorEpoch:
		return kerr.TransactionCoordinatorFenced
	}
	key := make([]byte, 4)
	if m.commit {
		key[3] = 1
	}
	value := binary.BigEndian.AppendUint32(make([]byte, 2), uint32(m.coordinatorEpoch))
	header := transactionalBatch(of, none, l.view.now()+l.view.spec.MarkerClockAhead.Milliseconds())
	header.Attributes |= controlBit
	return l.append(header, segment.Record{Key: string(key), Value: string(value)})
}

func transactionalBatch(of producer, sequence int32, timestamp int64) kmsg.RecordBatch {
	return kmsg.RecordBatch{
		Attributes:    transactionalBit,
		ProducerID:    of.producerID,
		ProducerEpoch: of.producerEpoch,
		FirstSequence: sequence,
		MaxTimestamp:  timestamp,
	}
}

// describeProducers handles DescribeProducers, which any replica can serve. It models
// ReplicaManager.activeProducerState.
func (c *Cluster) describeProducers(to route, req *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeProducersResponse()
	for _, t := range req.Topics {
		out := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			l, err := c.localLog(to, c.partition(t.Topic, index), none, false)
			result := kmsg.DescribeProducersResponseTopicPartition{Partition: index, ErrorCode: code(err)}
			if err == nil {
				byID := func(a, b producerEntry) int { return cmp.Compare(a.ProducerID, b.ProducerID) }
				result.ActiveProducers = slices.SortedFunc(maps.Values(producerState(l.batches)), byID)
			}
			out.Partitions = append(out.Partitions, result)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (c *Cluster) writeTxnMarkers(to route, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		of := producer{producerID: m.ProducerID, producerEpoch: m.ProducerEpoch}
		result := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			out := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				leader, err := c.leaderFor(to, TopicPartition{Topic: t.Topic, Partition: index})
				if err == nil {
					err = leader.appendMarker(of, marker{commit: m.Committed, coordinatorEpoch: m.CoordinatorEpoch})
				}
				out.Partitions = append(out.Partitions,
					kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: index, ErrorCode: code(err)})
			}
			result.Topics = append(result.Topics, out)
		}
		resp.Markers = append(resp.Markers, result)
	}
	return resp
}
