package txn

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// A log is read backwards, in windows that grow from firstWindow to lastWindow offsets, for at most maxSearched
// records.
const (
	firstWindow = 1 << 10
	lastWindow  = 1 << 20
	maxSearched = 1 << 22
)

// Marker is the control record that commits or aborts a transaction in a partition.
type Marker struct {
	// Time is in Unix milliseconds, by the leader's clock.
	Time          int64
	Committed     bool
	ProducerEpoch int16
	// LeaderEpoch is the partition's leader epoch. CoordinatorEpoch is the epoch of the coordinator that sent the marker.
	LeaderEpoch, CoordinatorEpoch int32

	// endsRecords is set if the producer has written records since its previous marker. Otherwise, the marker may be a
	// repetition of that one. endsFirstRecords is set if they begin with the sequence 0.
	endsRecords, endsFirstRecords bool
	// writtenAt is the [leaderTime] of the first of those records.
	writtenAt kafka.Value[int64]
}

// leaderTime returns when the leader has written a batch of records, in Unix milliseconds. That is known only in
// [OffsetsTopic], because producers choose the times in other topics.
func leaderTime(topic string, b recordbatch.Batch) kafka.Value[int64] {
	return kafka.Value[int64]{Value: b.Header.MaxTimestamp, Known: topic == OffsetsTopic}
}

// MarkerOf decodes a control batch. The result is unknown if compaction has emptied it.
func MarkerOf(b recordbatch.Batch) (marker kafka.Value[Marker], err error) {
	records, err := b.Records()
	if err != nil || len(records) == 0 {
		return marker, err
	}

	var key kmsg.ControlRecordKey
	var value kmsg.EndTxnMarker
	if err := cmp.Or(key.ReadFrom(records[0].Key), value.ReadFrom(records[0].Value)); err != nil {
		return marker, fmt.Errorf("%w: marker at offset %d: %w", recordbatch.ErrCorrupt, b.BaseOffset, err)
	}

	return kafka.Known(Marker{
		Time:             b.Header.MaxTimestamp,
		Committed:        key.Type == kmsg.ControlRecordKeyTypeCommit,
		ProducerEpoch:    b.Header.ProducerEpoch,
		LeaderEpoch:      b.Header.PartitionLeaderEpoch,
		CoordinatorEpoch: value.CoordinatorEpoch,
	}), nil
}

// trail is what has been read of a producer's markers in a partition, going back from some offset.
type trail struct {
	// markers are ordered from the newest to the oldest. isAll is set if no earlier one was found.
	markers []Marker
	isAll   bool
	// seenSince is set together with isAll. No marker from this time on is missing from markers. It is in Unix
	// milliseconds by the leader's clock, and 0 if the search has reached offset 0.
	seenSince int64
}

func (t trail) newest() (_ Marker, found bool) {
	if len(t.markers) == 0 {
		return Marker{}, false
	}
	return t.markers[0], true
}

// series returns the newest markers that come from consecutive attempts of one producer epoch, and that have the same
// leader and coordinator.
func (t trail) series() []Marker {
	for i := 1; i < len(t.markers); i++ {
		later, m := t.markers[i-1], t.markers[i]
		sameBrokers := m.LeaderEpoch == later.LeaderEpoch && m.CoordinatorEpoch == later.CoordinatorEpoch
		if !later.endsRecords || !sameBrokers || m.ProducerEpoch != later.ProducerEpoch {
			return t.markers[:i]
		}
	}
	return t.markers
}

// hasWholeSeries reports whether reading further would not make the series longer.
func (t trail) hasWholeSeries() bool { return len(t.series()) < len(t.markers) }

// hasLongSeries reports whether enough markers have been read to notice clocks that differ by more than maxSkewMs.
func (t trail) hasLongSeries() bool {
	series := t.series()
	n := len(series)
	return n >= 2*longSeries || series[0].Time-series[n-1].Time > toleratedSkewMs
}

// beginsEpoch reports whether the series, which must not be empty, has all markers of its producer epoch that were
// found.
func (t trail) beginsEpoch() bool {
	n := len(t.series())
	if n < len(t.markers) {
		return t.markers[n-1].endsFirstRecords && t.markers[n].ProducerEpoch != t.markers[0].ProducerEpoch
	}
	return t.markers[n-1].endsFirstRecords && t.isAll
}

// readTrail reads the producer's markers before an offset, until isEnough accepts them. It reads at least one, unless
// there is none within about four million records. It stops where compaction may have removed a marker.
func (s Search) readTrail(
	ctx context.Context, log *kafka.ReplicaLog, producer, offset int64, isEnough func(trail) bool,
) (t trail, err error) {
	seenSince := int64(math.MaxInt64)
	until, searched := min(offset, log.End), 0
	for size := int64(firstWindow); searched < maxSearched && until > log.Start; size = min(4*size, lastWindow) {
		w, err := readWindow(ctx, log, producer, max(until-size, log.Start), until)
		if err != nil {
			return t, err
		}

		for _, b := range slices.Backward(w.batches) {
			if b.marker.Known {
				t.markers = append(t.markers, b.marker.Value)
			} else if len(t.markers) > 0 {
				m := &t.markers[len(t.markers)-1]
				m.endsRecords, m.writtenAt = true, b.writtenAt
				m.endsFirstRecords = b.firstSequence == 0 && b.producerEpoch == m.ProducerEpoch
			}
		}
		if len(t.markers) > 0 && isEnough(t) {
			return t, nil
		}
		seenSince = cmp.Or(w.firstMarkerTime, seenSince)
		if w.hasGap {
			break
		}
		until, searched = until-size, searched+w.records
	}
	t.isAll = true
	if log.Start > 0 || until > 0 {
		t.seenSince = seenSince
	}
	return t, nil
}

// window is what a range of offsets shows about one producer.
type window struct {
	// batches are the producer's batches after the last gap, in the order of the log.
	batches []producerBatch
	// hasGap is set if compaction has removed a batch of any producer, or has emptied a marker of this one.
	hasGap bool
	// firstMarkerTime is the time of the first marker of any producer after the last gap, or 0. Unlike the times of
	// records, it comes from the leader's clock.
	firstMarkerTime int64
	// records counts the records of all producers.
	records int
}

// skipGap forgets everything that precedes a gap.
func (w *window) skipGap() { w.batches, w.firstMarkerTime, w.hasGap = nil, 0, true }

type producerBatch struct {
	producerEpoch int16
	firstSequence int32
	writtenAt     kafka.Value[int64]
	// marker is unknown for a batch of records.
	marker kafka.Value[Marker]
}

func readWindow(ctx context.Context, log *kafka.ReplicaLog, producer, from, until int64) (w window, err error) {
	next := from
	err = log.Read(ctx, from, until, func(b recordbatch.Batch) (err error) {
		if b.BaseOffset > next {
			w.skipGap()
		}
		next = b.LastOffset + 1
		w.records += int(b.Header.NumRecords)
		if b.Is(recordbatch.Control) && b.Header.NumRecords > 0 {
			w.firstMarkerTime = cmp.Or(w.firstMarkerTime, b.Header.MaxTimestamp)
		}
		if b.Header.ProducerID != producer {
			return nil
		}

		own := producerBatch{producerEpoch: b.Header.ProducerEpoch, firstSequence: b.Header.FirstSequence}
		own.writtenAt = leaderTime(log.Topic, b)
		if b.Is(recordbatch.Control) {
			if own.marker, err = MarkerOf(b); !own.marker.Known {
				w.skipGap()
				return err
			}
		}
		w.batches = append(w.batches, own)
		return nil
	})
	if next < until {
		w.skipGap()
	}
	return w, err
}
