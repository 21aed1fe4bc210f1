package recovery

import (
	"context"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/triage"
)

// This file estimates the size of an offset gap, which is the range of offsets that a newly elected leader (the winner)
// skips. The gap must exceed the number of records that the old leader wrote after the winner's last fetch. It should
// not be much larger, because some consumers advance by a fixed number of offsets, and must step through the entire
// gap. docs/maintain/recovery.md describes the estimate.
const (
	// MinEstimatedGap is the smallest estimated size. It applies to topics whose logs show little or no traffic.
	MinEstimatedGap = 100_000
	// gapMargin multiplies the estimated loss, in case traffic increased after the winner's last fetch.
	gapMargin = 4
	// riskAllowance is added to the result of [timeAtRisk]. It covers clock skew, and evens out short bursts.
	riskAllowance = time.Minute
)

// estimateLosses returns the number of records that each winner may lack. It assumes that the old leaders accept no
// more writes.
//
// The old leader may have accepted writes from the time of the winner's last record until now. The estimate is the
// number of records in an equally long window that ends at the winner's last record. Multiplying a recent write rate by
// the elapsed time would instead give huge results for a topic that has been idle since a burst, or whose timestamps
// are old event times.
func (pl *planner) estimateLosses(ctx context.Context, elections []triage.Election) map[kafka.PartitionID]int64 {
	now := time.Now()
	queries := map[kafka.PartitionID]*kafka.TimeQuery{}
	for _, planned := range elections {
		last, atRisk := timeAtRisk(planned.Logs[0], now)
		queries[planned.PartitionID] = &kafka.TimeQuery{Broker: planned.Leader, Since: last.Add(-atRisk)}
	}
	pl.client.LookUpTimes(ctx, pl.snapshot, queries)

	losses := map[kafka.PartitionID]int64{}
	for _, planned := range elections {
		losses[planned.PartitionID] = recordsInWindow(planned.Logs[0], *queries[planned.PartitionID], now)
	}
	return losses
}

// timeAtRisk returns the time of the log's last record, and how long the old leader may have accepted writes after it.
func timeAtRisk(log kafka.Log, now time.Time) (last time.Time, atRisk time.Duration) {
	last = log.LastTime
	if last.IsZero() || last.After(now) { // producers set the timestamps, which may be missing or wrong
		last = now
	}
	return last, now.Sub(last) + riskAllowance
}

// recordsInWindow estimates the number of records in the time window that estimateLosses describes. The given query
// holds the offset and timestamp of the first record in that window.
func recordsInWindow(log kafka.Log, first kafka.TimeQuery, now time.Time) int64 {
	if !first.Offset.Known { // without timestamps, every record may be recent
		return log.Records(log.Start.Value, log.End.Value)
	}

	retained := log.Records(first.Offset.Value, log.End.Value)
	if first.Offset.Value > log.Start.Value {
		return retained
	}

	// The window begins before the oldest retained record. Assume that the deleted part of the window had the same rate of
	// records as the retained part. The number of deleted records cannot exceed the log start offset.
	last, atRisk := timeAtRisk(log, now)
	span := max(last.Sub(first.Time), riskAllowance)
	expired := float64(retained) * float64(atRisk-span) / float64(span)
	return retained + int64(min(expired, float64(log.Start.Value)))
}

// doubleUntil doubles the given size until it reaches the needed size or exceeds [kafka.MaxGap]. These coarse steps
// keep the result stable while the estimate changes, so that a dry run usually shows the gap that the real failover
// will write.
func doubleUntil(size, needed int64) int64 {
	for size < needed && size <= kafka.MaxGap {
		size *= 2
	}
	return size
}

// neededGap returns the size of a gap that starts at the winner's log end offset, and ends the given number of offsets
// beyond the highest used offset. An offset counts as used if it is in a live replica's log, or in the gap of an
// earlier election.
func (pl *planner) neededGap(planned triage.Election, room int64) int64 {
	var used int64
	for _, log := range planned.Logs {
		used = max(used, log.End.Value)
	}

	// A broker saves records to a file before it truncates them. Such a file may be the result of an unclean election by
	// Kafka itself. The leader of that election would have written a gap of observer.offset.gap offsets, starting at the
	// file's first offset, so treat those offsets as used.
	stored := pl.snapshot.Observers.Of(planned.Topic).OffsetGap.Value
	for _, log := range planned.Logs {
		for _, f := range pl.snapshot.States[log.Broker].Saved {
			if f.PartitionID == planned.PartitionID {
				used = max(used, f.From+stored)
			}
		}
	}

	// Treat the gap of an earlier run as used only if the partition has had a leader since that run. An interrupted run
	// may have planned a gap without electing anyone.
	earlierEnd, _ := pl.state.GapEnds.Get(planned.PartitionID)
	earlierEpoch, _ := pl.state.Epochs.Get(planned.PartitionID)
	if pl.snapshot.Partition(planned.Topic, planned.Partition).HadLeaderSince(int32(earlierEpoch)) {
		used = max(used, earlierEnd)
	}

	return max(used+room, earlierEnd) - planned.Logs[0].End.Value
}
