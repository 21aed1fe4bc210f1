package txn

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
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
//  3. Few producers keep an exact rhythm. Some markers are usually enough to leave only one way to pair the series.
//  4. If both series reach back to the start of the producer epoch, counting them gives the answer too.
//
// A pairing that is wrongly ruled out can publish a transaction, while one that is wrongly kept can only abort it.

const (
	// Clocks are assumed to differ by at most maxSkewMs. Most pairings get marginMs in addition; see [tolerance].
	maxSkewMs = int64(health.MaxBrokerSkew / time.Millisecond)
	marginMs  = 750
	// A pairing that explains longSeries markers is kept even if the clocks would have to differ by toleratedSkewMs.
	toleratedSkewMs = 10_000
	longSeries      = 16
	// comparedMs limits the markers whose times are compared. One of the clocks may have been set once in that time.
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

// hasLongSeries reports whether enough markers have been read to notice clocks that differ by more than maxSkewMs.
func (t trail) hasLongSeries() bool {
	series := t.series()
	n := len(series)
	return n >= 2*longSeries || series[0].Time-series[n-1].Time > toleratedSkewMs
}

// beginsEpoch reports whether the series, which must not be empty, has all markers of its producer epoch.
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
	type batch struct {
		header kmsg.RecordBatch
		marker kafka.Value[Marker]
	}
	isCompacted := s.Snapshot.Topic(log.Topic).Compacted

	until, searched := min(offset, log.End), 0
	for window := int64(firstWindow); searched < maxSearched && until > log.Start; window = min(4*window, lastWindow) {
		var own []batch
		dropEarlier := func() { own, searched = nil, math.MaxInt32 }
		next := max(until-window, log.Start)
		err := log.Read(ctx, next, until, func(b recordbatch.Batch) (err error) {
			if b.BaseOffset > next {
				dropEarlier()
			}
			next = b.LastOffset + 1
			searched += int(b.Header.NumRecords)
			if b.Header.ProducerID != producer {
				return nil
			}
			found := batch{header: b.Header}
			found.header.Records = nil
			if b.Is(recordbatch.Control) {
				if found.marker, err = MarkerOf(b); err == nil && !found.marker.Known {
					dropEarlier()
					return nil
				}
			}
			own = append(own, found)
			return err
		})
		if err != nil {
			return t, err
		}
		if next < until {
			dropEarlier()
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
// end stands for an attempt that the coordinator has lost, and -1 for one that compaction has removed. The attempts
// must share a producer epoch and include the trail's partition. There must be at least one.
func (h *history) writers(t trail, attempts []*attempt) (indexes []int) {
	series, isComplete := t.series(), h.isCompleteFor(attempts[0].epoch)
	fits := func(attempts []*attempt, lost int) bool {
		lacksAttempts := isComplete && len(attempts)+lost < len(series)
		return !lacksAttempts && mayHaveWritten(attempts, series, lost)
	}
	if !isComplete && attempts[0].mayFollow(series[0]) {
		indexes = append(indexes, -1)
	}
	for i := range attempts {
		if fits(attempts[:i+1], 0) {
			indexes = append(indexes, i)
		}
	}

	// The newest markers may come from attempts that followed the last one that has survived.
	survivors := lo.Reject(attempts, func(a *attempt, _ int) bool { return a.first.afterLoss })
	for lost := 1; lost <= len(series) && len(survivors) > 0 && !h.lostNothing; lost++ {
		if fits(survivors, lost) {
			indexes = append(indexes, len(attempts)-1+lost)
		}
	}

	counted := len(series) - 1
	switch {
	case !isComplete || !t.beginsEpoch():
		return indexes
	case slices.Contains(indexes, counted):
		return []int{counted}
	}
	return append(indexes, counted) // the times contradict the count, and either may be wrong
}

// mayHaveWritten reports whether the last attempt may have written series[lost], the attempt before it the next marker,
// and so on. The markers before series[lost] are supposed to come from later attempts.
func mayHaveWritten(attempts []*attempt, series []Marker, lost int) bool {
	last := attempts[len(attempts)-1]
	var skew int64 // the least difference between the clocks that this pairing needs
	if lost > 0 {
		skew = last.earliestMarker() - series[lost-1].Time
	}
	if lost < len(series) {
		least, most := last.clockDifference(series[lost])
		skew = max(skew, least, -most)
	}
	return skew <= tolerance(len(series)-lost, len(series)) && haveSameRhythm(attempts, series[lost:])
}

// tolerance returns how far the clocks may differ, in milliseconds, for a pairing in which surviving attempts explain
// some of the markers. The more they explain, the likelier is a wrong clock than a coincidence. A few markers fit any
// steady producer, so a large tolerance for them would abort many committed transactions.
func tolerance(explained, markers int) int64 {
	switch {
	case explained >= longSeries:
		return toleratedSkewMs
	case explained >= markers/2:
		return maxSkewMs + marginMs
	}
	return maxSkewMs
}

// haveSameRhythm pairs the last attempt with the first marker, and so on. It reports whether all pairs agree in their
// outcomes, and in the difference between the clocks. That difference may jump once.
func haveSameRhythm(attempts []*attempt, series []Marker) bool {
	const unbounded = math.MaxInt32
	least, most := float64(-unbounded), float64(unbounded)
	hasJumped := false
	for n, m := range series[:min(len(series), len(attempts))] {
		a := attempts[len(attempts)-1-n]
		if series[0].Time-m.Time > comparedMs {
			break
		}
		if a.contradicts(m) {
			return false
		}

		// Timestamps are rounded, and NTP changes the speed of each clock by up to 0.05 %.
		drift := math.Abs(float64(series[max(0, n-1)].Time-m.Time)) / 1000
		from, to := a.clockDifference(m)
		least, most = max(least-drift, float64(from-1)), min(most+drift, float64(to+1))
		if least <= most {
			continue
		}
		if hasJumped {
			return false
		}
		least, most, hasJumped = -unbounded, unbounded, true
	}
	return true
}

// clockDifference returns the bounds of how far the leader's clock is ahead of the coordinator's, in milliseconds, if
// the attempt has written the marker.
func (a *attempt) clockDifference(m Marker) (least, most int64) {
	return m.Time - cmp.Or(a.completed, math.MaxInt64/2), m.Time - a.earliestMarker()
}

// earliestMarker returns the time before which the attempt has written no marker.
func (a *attempt) earliestMarker() int64 { return cmp.Or(a.decided, a.start) }

// mayFollow reports whether the attempt can have begun after a marker.
func (a *attempt) mayFollow(marker Marker) bool { return a.start >= marker.Time-maxSkewMs }

// contradicts reports whether the attempt cannot have written the marker, whatever the clocks say.
func (a *attempt) contradicts(m Marker) bool {
	lost := a.first.epochAtLoss
	isFromLostCoordinator := a.first.afterLoss && lost.Known && m.CoordinatorEpoch <= lost.Value
	return isFromLostCoordinator || a.decided != 0 && (a.outcome == Committed) != m.Committed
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
	writers := h.writers(t, attempts)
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
		return t.hasWholeSeries() || t.hasLongSeries() && len(h.writers(t, h.attemptsOn(id, a.epoch))) <= 1
	})
	return err == nil && h.hasCommitted(a, id, t), err
}
