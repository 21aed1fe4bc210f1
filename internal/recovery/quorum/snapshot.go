package quorum

import (
	"encoding/binary"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/state"
)

// Start holds the initial epoch, offset and producer ID of the recovered cluster.
type Start struct {
	// Epoch is the Raft epoch, and the leader epoch and partition epoch of every partition.
	Epoch int32 `json:"epoch"`
	// Offset is the first offset of the metadata log. It also determines new broker epochs, because a broker's epoch is
	// the offset of its registration record.
	Offset     int64 `json:"offset"`
	ProducerID int64 `json:"producerId"`
}

// epochZero is the time from which [chooseStart] counts.
var epochZero = time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)

const (
	// epochMargin is a safety margin, on top of the one epoch per second that the old site is assumed to have used.
	epochMargin = 100_000
	// perEpoch is how many offsets and producer IDs are skipped for each epoch.
	perEpoch = 100_000
	// lastEpoch is the highest initial epoch that leaves enough epochs before int32 overflows.
	lastEpoch = math.MaxInt32 - 100_000_000
)

// chooseStart returns values that the old site cannot have reached. If both sites used the same leader epoch, a
// returning replica would not notice that its records differ from the leader's.
//
// The values advance with the clock, by one epoch per second. With a fixed increment, two recoveries from the same log
// would choose the same values. That can happen if the recovered site is lost too, and the first site is then
// recovered. quorumEpoch is the highest Raft epoch that any surviving node has reached.
func chooseStart(l *metadataLog, quorumEpoch int32, now time.Time) (Start, error) {
	highest := max(l.highestEpoch(), int64(l.end.Epoch), int64(quorumEpoch),
		l.end.Offset/perEpoch, l.nextProducerID/perEpoch)
	unseen := max(0, now.Unix()-l.written.Unix()) // seconds that the old site may have run beyond this log
	epoch := max(highest+epochMargin+unseen, now.Unix()-epochZero.Unix())
	if epoch > lastEpoch {
		return Start{}, errkind.Refused.Errorf(
			"the new epoch would be %d, but must not exceed %d; check this host's clock, which says %s",
			epoch, lastEpoch, now.UTC().Format(time.RFC3339))
	}
	return Start{Epoch: int32(epoch), Offset: epoch * perEpoch, ProducerID: epoch * perEpoch}, nil
}

func (s Start) position() Position { return Position{Epoch: s.Epoch, Offset: s.Offset} }

// snapshot is the only content of the recovered log (KIP-630). Its offset is beyond the end of every other node's log,
// which forces those nodes to discard their logs and download the snapshot.
type snapshot struct {
	metadata  *metadata
	start     Start
	voter     Member
	directory [16]byte // the ID of the voter's metadata directory (KIP-853)
	time      time.Time

	// formerVoters is the size of the lost quorum.
	formerVoters int
}

// maxBatchBytes is well below the 8 MiB that Kafka accepts.
const maxBatchBytes = 512 << 10

func (s snapshot) write(w io.Writer) error {
	var offset int64
	writeBatch := func(attributes int16, records []recordbatch.Record) error {
		for i := range records {
			records[i].Timestamp = s.time.UnixMilli()
		}

		batch, err := recordbatch.Encode(kmsg.RecordBatch{
			FirstOffset:          offset,
			PartitionLeaderEpoch: s.start.Epoch,
			Attributes:           attributes,
			ProducerID:           -1,
			ProducerEpoch:        -1,
			FirstSequence:        -1,
		}, records)
		if err != nil {
			return err
		}

		offset = batch.LastOffset + 1
		_, err = w.Write(batch.Raw)
		return err
	}

	if err := writeBatch(recordbatch.Control, s.header()); err != nil {
		return err
	}

	for values := s.values(); len(values) > 0; {
		var records []recordbatch.Record
		for size := 0; size < maxBatchBytes && len(values) > 0; values = values[1:] {
			records = append(records, recordbatch.Record{Value: values[0]})
			size += len(values[0])
		}
		if err := writeBatch(0, records); err != nil {
			return err
		}
	}
	return writeBatch(recordbatch.Control, []recordbatch.Record{controlRecord(snapshotFooterControl, nil)})
}

// header returns the control records that open the snapshot.
func (s snapshot) header() []recordbatch.Record {
	records := []recordbatch.Record{controlRecord(snapshotHeaderControl, kbin.AppendInt64(nil, s.time.UnixMilli()))}
	if !s.metadata.dynamic {
		return records
	}
	return append(records,
		controlRecord(kraftVersionControl, kbin.AppendInt16(nil, 1)),
		controlRecord(votersControl, encodeOnlyVoter(s.voter, s.directory)))
}

// values returns the metadata records.
func (s snapshot) values() (values [][]byte) {
	for _, r := range s.metadata.records {
		if !s.metadata.isLive(r) {
			continue
		}

		value := r.value
		// When Kafka loads the snapshot, the PartitionChangeRecords that follow increment the leader epoch and the partition
		// epoch. Subtract those increments here, so that the final value of each epoch is s.start.Epoch.
		if p := r.partition; p != nil {
			value = slices.Clone(value)
			binary.BigEndian.PutUint32(value[p.epochsAt:], uint32(s.start.Epoch-p.leaderChanges))
			binary.BigEndian.PutUint32(value[p.epochsAt+4:], uint32(s.start.Epoch-p.changes))
		}
		values = append(values, value)
	}

	// Store the size of the lost quorum, so that the operator can be reminded to add voters again. A very small quorum may
	// itself be the result of a recent recovery. Do not store its size, which would overwrite the original size.
	if s.formerVoters >= state.MinRedundantVoters {
		count := strconv.Itoa(s.formerVoters)
		values = append(values, encodeConfig(kmsg.ConfigResourceTypeBroker, "", state.FormerVotersKey, count))
	}

	recoveredAt := s.time.UTC().Format(time.RFC3339)
	note := encodeConfig(kmsg.ConfigResourceTypeBroker, "", state.QuorumRecoveredKey, recoveredAt)
	return append(values, encodeProducerIDs(s.start.ProducerID), note)
}

// noTags ends a structure that has no tagged fields.
const noTags = 0

// metadataRecord returns version 0 of a record with these fields.
func metadataRecord(kind byte, fields []byte) []byte {
	return slices.Concat([]byte{frameVersion, kind, 0}, fields, []byte{noTags})
}

// controlRecord returns version 0 of a control record with these fields.
func controlRecord(kind int16, fields []byte) recordbatch.Record {
	version := kbin.AppendInt16(nil, 0)
	return recordbatch.Record{
		Key:   kbin.AppendInt16(slices.Clone(version), kind),
		Value: slices.Concat(version, fields, []byte{noTags}),
	}
}

func encodeProducerIDs(next int64) []byte {
	b := kbin.AppendInt32(nil, -1) // no broker, as in Kafka's own snapshots
	b = kbin.AppendInt64(b, -1)
	b = kbin.AppendInt64(b, next)
	return metadataRecord(producerIDsRecord, b)
}

func encodeConfig(resourceType kmsg.ConfigResourceType, resource, key, value string) []byte {
	b := kbin.AppendInt8(nil, int8(resourceType))
	b = kbin.AppendCompactString(b, resource)
	b = kbin.AppendCompactString(b, key)
	b = kbin.AppendCompactString(b, value)
	return metadataRecord(configRecord, b)
}

// encodeOnlyVoter returns the fields of a VotersRecord.
func encodeOnlyVoter(voter Member, directory [16]byte) []byte {
	b := kbin.AppendCompactArrayLen(nil, 1)
	b = kbin.AppendInt32(b, voter.ID)
	b = kbin.AppendUuid(b, directory)
	b = kbin.AppendCompactArrayLen(b, len(voter.Endpoints))
	for _, e := range voter.Endpoints {
		b = kbin.AppendCompactString(b, e.Listener)
		b = kbin.AppendCompactString(b, e.Host)
		b = kbin.AppendUint16(b, e.Port)
		b = append(b, noTags)
	}

	b = kbin.AppendInt16(b, 0) // the lowest and highest kraft.version that the voter supports
	b = kbin.AppendInt16(b, 1)
	return append(b, noTags, noTags)
}
