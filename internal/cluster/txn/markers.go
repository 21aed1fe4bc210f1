package txn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// This file finds the attempt in the coordinator's log that has written a partition's newest marker. The transaction
// that is open in the partition is the attempt after that one.
//
// Before transaction version 2, the transactions of a producer share an epoch, and a marker does not identify its
// attempt. Its timestamp does not either, because it comes from another clock, and a producer may commit a hundred
// times within the possible difference. But a duration is the same on both clocks, and few producers keep an exact
// rhythm. For example, with times in milliseconds:
//
//	attempt     A     B     C     D     E
//	decided   100   130   190   210   300
//	marker          835   895   915
//
// The markers are 60 and 20 ms apart, which fits only B, C and D. So D has written the newest marker, the leader's
// clock is 705 ms ahead, and the open transaction is E.
//
// [history.writers] does this in three steps:
//
//  1. Suppose that an attempt has written the newest marker, the attempt before it the marker before that, and so on.
//     This is a pairing. There is one for each attempt, including those that the coordinator may have lost.
//  2. Rule out a pairing if the clocks would have to differ too much, if a commit is paired with an abort, or if the
//     durations do not fit.
//  3. If both logs reach back to the start of the producer epoch, the nth marker comes from the nth attempt. Keep only
//     that pairing if step 2 has kept it too. Otherwise, add it to those that step 2 has kept.
//
// If the remaining pairings disagree on the outcome, the transaction is aborted. So a pairing that is wrongly ruled out
// can publish a transaction, while one that is wrongly kept can only abort it.

const (
	// Clocks are assumed to differ by at most maxSkewMs. Most comparisons add a margin, and use allowedSkewMs.
	maxSkewMs     = int64(health.MaxBrokerSkew / time.Millisecond)
	allowedSkewMs = maxSkewMs + 750
	// A pairing that explains longSeries markers is kept even if the clocks would have to differ by toleratedSkewMs.
	toleratedSkewMs = 10_000
	longSeries      = 16
	// comparedMs limits the markers whose times are compared. One of the clocks may have been set once in that time.
	comparedMs = 60_000
)

// compactedAttempt stands for an attempt that compaction has removed, and that precedes all known attempts.
const compactedAttempt = -1

// writers returns the index of each attempt that may have written the newest marker of the trail. An index beyond the
// end stands for an attempt that the coordinator has lost. The result can also include [compactedAttempt].
//
// The attempts must share a producer epoch and include the trail's partition. There must be at least one.
func (h *history) writers(t trail, attempts []*attempt) (indexes []int) {
	series, isComplete := t.series(), h.isCompleteFor(attempts[0].epoch)
	fits := func(attempts []*attempt, lost int) bool {
		lacksAttempts := isComplete && len(attempts)+lost < len(series)
		return !lacksAttempts && mayHaveWritten(attempts, series, lost)
	}

	if !isComplete && attempts[0].mayFollow(series[0]) {
		indexes = append(indexes, compactedAttempt)
	}
	for i := range attempts {
		if fits(attempts[:i+1], 0) {
			indexes = append(indexes, i)
		}
	}

	// The newest markers may come from attempts that followed the last one from before the loss.
	survivors := slices.DeleteFunc(slices.Clone(attempts), func(a *attempt) bool { return a.first.afterLoss })
	if len(survivors) > 0 && !h.lostNothing {
		for lost := 1; lost <= len(series); lost++ {
			if fits(survivors, lost) {
				indexes = append(indexes, len(attempts)-1+lost)
			}
		}
	}

	counted := len(series) - 1
	mayLackFirst := h.mayHaveHiddenMarker(attempts[0], t) || h.precedesOffsets(attempts[0], series[counted].writtenAt)
	if !isComplete || !t.beginsEpoch() || mayLackFirst {
		return indexes
	}
	if slices.Contains(indexes, counted) {
		return []int{counted}
	}
	return append(indexes, counted) // the times contradict the count, and either may be wrong
}

// mayHaveHiddenMarker reports whether the attempt can have written a marker that is missing from the trail, because
// retention or compaction has removed it, or because the search has ended before it.
func (h *history) mayHaveHiddenMarker(a *attempt, t trail) bool {
	return t.seenSince != 0 && !h.isStillOngoing(a) && a.earliestMarker()-allowedSkewMs < t.seenSince
}

// precedesOffsets reports whether offsets with the given [leaderTime] seem to belong to a later attempt:
//
//  1. An election loses an attempt's offsets together with their marker.
//  2. The producer carries on. In any other topic, the gap in its sequences would force it into a new epoch.
//  3. Its next offsets, and their marker, take the place of the lost ones.
//
// If the decision is lost, the attempt's last record stands in for it. A producer sends its offsets right after it has
// added their partition.
func (h *history) precedesOffsets(a *attempt, writtenAt kafka.Value[int64]) bool {
	latest := cmp.Or(a.decided, a.updated)
	return writtenAt.Known && latest != 0 && !h.isStillOngoing(a) && writtenAt.Value > latest+allowedSkewMs
}

// isStillOngoing reports whether the attempt is undecided, and its decision cannot be among the lost records.
func (h *history) isStillOngoing(a *attempt) bool {
	return a.outcome == Unknown && (h.lostNothing || a.first.afterLoss)
}

// mayHaveWritten checks one pairing. The newest markers, series[:lost], come from attempts that are lost. The last of
// the given attempts has written series[lost], the attempt before it the next marker, and so on.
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
		return allowedSkewMs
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
func (a *attempt) mayFollow(marker Marker) bool { return a.start >= marker.Time-allowedSkewMs }

// contradicts reports whether the attempt cannot have written the marker, whatever the clocks say.
func (a *attempt) contradicts(m Marker) bool {
	lost := a.first.epochAtLoss
	isFromLostCoordinator := a.first.afterLoss && lost.Known && m.CoordinatorEpoch <= lost.Value
	return isFromLostCoordinator || a.decided != 0 && (a.outcome == Committed) != m.Committed
}
