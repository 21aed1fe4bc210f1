package txn

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// Before transaction version 2, the transactions of a producer share an epoch, and nothing says which attempt in the
// coordinator's log has written a marker. The marker's timestamp does not say it either, because it comes from another
// clock, and a producer may commit a hundred times within the possible difference. This file therefore matches the
// whole series of the producer's markers in a partition with the series of its attempts:
//
//  1. Each attempt writes one marker to the partition, after its decision and before its completion.
//  2. So the time between two markers must fit the time between their attempts. A duration is the same on both clocks.
//  3. No producer keeps an exact rhythm. A few markers are usually enough to leave only one way to pair the series.
//  4. If both series reach back to the start of the producer epoch, counting them gives the answer too.

const (
	// maxSkewMs is how far the clocks of a coordinator and of a partition's leader may differ.
	maxSkewMs = 1000
	// comparedMs limits the markers whose times are compared, because a clock may have been set in the meantime.
	comparedMs = 60_000

	// A log is read backwards, in windows that grow from firstWindow to lastWindow offsets, for at most maxSearched
	// records.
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
	// repetition of that one. endsFirstRecords is set if they are the first of the producer epoch, and no later
	// transaction can have been compacted away.
	endsRecords, endsFirstRecords bool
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

// beginsEpoch reports whether the series, which must not be empty, has all markers of its producer epoch.
func (t trail) beginsEpoch() bool {
	n := len(t.series())
	if n < len(t.markers) {
		return t.markers[n-1].endsFirstRecords && t.markers[n].ProducerEpoch != t.markers[0].ProducerEpoch
	}
	return t.markers[n-1].endsFirstRecords && t.isAll
}

// readTrail reads the producer's markers before an offset, until isEnough accepts them. It reads at least one, unless
// there is none within about four million records.
func (s Search) readTrail(
	ctx context.Context, log *kafka.ReplicaLog, producer, offset int64, isEnough func(trail) bool,
) (t trail, err error) {
	type batch struct {
		header kmsg.RecordBatch
		marker kafka.Value[Marker]
	}
	isCompacted := s.Snapshot.Topic(log.Topic).Compacted

	until, searched := min(offset, log.End), 0
	for window := int64(firstWindow); searched < maxSearched && until > log.Start; window = min(4*window, lastWindow) {
		var own []batch
		err := log.Read(ctx, until-window, until, func(b recordbatch.Batch) (err error) {
			searched += int(b.Header.NumRecords)
			if b.Header.ProducerID != producer {
				return nil
			}
			found := batch{header: b.Header}
			found.header.Records = nil
			if b.Is(recordbatch.Control) {
				if found.marker, err = MarkerOf(b); err == nil && !found.marker.Known {
					own, searched = nil, math.MaxInt32 // compaction has removed what came before
					return nil
				}
			}
			own = append(own, found)
			return err
		})
		if err != nil {
			return t, err
		}

		for _, b := range slices.Backward(own) {
			if b.marker.Known {
				t.markers = append(t.markers, b.marker.Value)
			} else if len(t.markers) > 0 {
				m := &t.markers[len(t.markers)-1]
				m.endsRecords = true
				m.endsFirstRecords = b.header.FirstSequence == 0 && b.header.ProducerEpoch == m.ProducerEpoch && !isCompacted
			}
		}
		if len(t.markers) > 0 && isEnough(t) {
			return t, nil
		}
		until -= window
	}
	t.isAll = true
	return t, nil
}

// writers returns the index of each attempt that may have written the newest marker of the trail. An index beyond the
// end stands for an attempt that the coordinator has lost. isComplete says whether the attempts, which must not be
// empty, begin with the first one of the producer epoch.
func (t trail) writers(attempts []*attempt, isComplete bool) (indexes []int) {
	series := t.series()
	for i := range attempts {
		if mayHaveWrittenSeries(attempts[:i+1], series) {
			indexes = append(indexes, i)
		}
	}

	// The newest markers may come from attempts that followed the last one that has survived.
	if survivors := lo.Reject(attempts, func(a *attempt, _ int) bool { return a.first.afterLoss }); len(survivors) > 0 {
		last := survivors[len(survivors)-1]
		for lost := 1; lost <= len(series) && !last.endsAfter(series[lost-1]); lost++ {
			if mayHaveWrittenSeries(survivors, series[lost:]) {
				indexes = append(indexes, len(attempts)-1+lost)
			}
		}
	}

	if counted := len(series) - 1; isComplete && t.beginsEpoch() && slices.Contains(indexes, counted) {
		return []int{counted}
	}
	return indexes
}

// mayHaveWrittenSeries reports whether the last attempt may have written the newest marker, the attempt before it the
// next marker, and so on.
func mayHaveWrittenSeries(attempts []*attempt, series []Marker) bool {
	for n, m := range series[:min(len(series), len(attempts))] {
		i := len(attempts) - 1 - n
		switch {
		case series[0].Time-m.Time > comparedMs:
			return true
		case !attempts[i].mayHaveWritten(m):
			return false
		case n > 0 && !mayBeApart(attempts[i], attempts[i+1], series[n-1].Time-m.Time):
			return false
		}
	}
	return true
}

// mayBeApart reports whether the given number of milliseconds can lie between the markers of two attempts.
func mayBeApart(earlier, later *attempt, ms int64) bool {
	tolerance := 2 + ms/1000 // timestamps are rounded, and NTP changes the speed of each clock by up to 0.05 %
	isTooShort := earlier.completed != 0 && ms+tolerance < later.earliestMarker()-earlier.completed
	isTooLong := later.completed != 0 && ms-tolerance > later.completed-earlier.earliestMarker()
	return !isTooShort && !isTooLong
}

// earliestMarker returns the time before which the attempt has written no marker.
func (a *attempt) earliestMarker() int64 { return cmp.Or(a.decided, a.start) }

// endsAfter reports whether the attempt has certainly written its markers after the given one.
func (a *attempt) endsAfter(marker Marker) bool {
	lost := a.first.epochAtLoss
	isFromLostCoordinator := a.first.afterLoss && lost.Known && marker.CoordinatorEpoch <= lost.Value
	return isFromLostCoordinator || a.earliestMarker() > marker.Time+maxSkewMs
}

// mayFollow reports whether the attempt can have begun after a marker.
func (a *attempt) mayFollow(marker Marker) bool { return a.start >= marker.Time-maxSkewMs }

func (a *attempt) mayHaveWritten(marker Marker) bool {
	endedOtherwise := a.decided != 0 && (a.outcome == Committed) != marker.Committed
	isEarlier := a.completed != 0 && a.completed < marker.Time-maxSkewMs
	return !endedOtherwise && !isEarlier && !a.endsAfter(marker)
}

// hasCommitted reports whether a partition's newest markers include a commit by the producer's last known attempt.
func (h *history) hasCommitted(a *attempt, id kafka.PartitionID, t trail) bool {
	isCommit := func(m Marker) bool { return m.Committed && m.CoordinatorEpoch <= a.first.leaderEpoch }
	if a.ownsEpoch {
		return slices.ContainsFunc(t.markers, func(m Marker) bool { return m.ProducerEpoch == a.epoch+1 && isCommit(m) })
	}
	if len(t.markers) == 0 || t.markers[0].ProducerEpoch != a.epoch {
		return false
	}

	attempts, series := h.attemptsOn(id, a.epoch), t.series()
	writers := t.writers(attempts, h.isCompleteFor(a.epoch))
	return len(writers) > 0 && lo.EveryBy(writers, func(i int) bool {
		own := i - slices.Index(attempts, a)
		return own >= 0 && own < len(series) && isCommit(series[own])
	})
}

// findLostCommit looks for a commit that has survived only as a marker:
//
//  1. The coordinator decides to commit, tells the producer, and writes the markers.
//  2. The observers replicate the marker of one partition, but neither the other marker nor the decision.
//  3. The new coordinator takes the transaction for ongoing. Its abort would leave only a part of it visible.
//
// It marks the open parts of such a transaction as committed. They must all belong to the given history.
func (s Search) findLostCommit(ctx context.Context, h *history, open []*Open) error {
	a := h.active
	if a == nil || h.lostNothing || !a.ongoingAtLoss || a.outcome != Unknown {
		return nil
	}

	var parts []*Open
	for _, o := range open {
		if o.IsEmpty() || !a.matches(o.Transaction) {
			continue
		}
		if err := s.readBeginning(ctx, h, &o.Transaction); err != nil {
			return err
		}
		if slices.Equal(h.identify(o.Transaction), []*attempt{a}) {
			parts = append(parts, o)
		}
	}

	for id := range a.partitions {
		isOpen := slices.ContainsFunc(parts, func(o *Open) bool { return o.PartitionID == id })
		if len(parts) == 0 || isOpen || s.Snapshot.Partition(id.Topic, id.Partition) == nil || s.Source(id) == kafka.None {
			continue
		}
		committed, err := s.hasCommitMarker(ctx, h, id, parts[0].ProducerID)
		if err != nil {
			return fmt.Errorf("read the markers of producer %d in %s: %w", parts[0].ProducerID, id, err)
		}
		if committed {
			for _, o := range parts {
				o.Outcome, o.Hanging = Committed, true
			}
			break
		}
	}
	return nil
}

// hasCommitMarker reports whether the producer's active attempt has written a commit marker to a partition.
func (s Search) hasCommitMarker(ctx context.Context, h *history, id kafka.PartitionID, producer int64) (bool, error) {
	known, err := describe(ctx, s.Client, s.Source(id), []kafka.PartitionID{id})
	if err != nil || !slices.ContainsFunc(known, func(o Open) bool { return o.ProducerID == producer }) {
		return false, err
	}
	log, err := s.openLog(ctx, id)
	if err != nil {
		return false, err
	}

	a := h.active
	t, err := s.readTrail(ctx, log, producer, log.End, func(t trail) bool {
		if a.ownsEpoch {
			return t.markers[len(t.markers)-1].ProducerEpoch <= a.epoch+1
		}
		return t.hasWholeSeries() || len(t.writers(h.attemptsOn(id, a.epoch), h.isCompleteFor(a.epoch))) <= 1
	})
	return err == nil && h.hasCommitted(a, id, t), err
}
