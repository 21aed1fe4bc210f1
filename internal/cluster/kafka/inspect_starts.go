package kafka

import (
	"context"
	"time"

	"github.com/samber/lo"
)

// This file finds the replicas that lack old records.

// findIncomplete sets StartsLate and Incomplete.
//
// A follower's log can start later than its leader's for two reasons. Usually the follower has simply applied retention
// earlier, which is harmless. But the leader may also have lost its log and reused offsets. A follower whose records
// had all expired then keeps its old end offset, and never fetches the new records below it. The logs look the same in
// both cases, so Incomplete is set only if there is other evidence of a loss: a diverged replica or an open recovery.
func (in *inspection) findIncomplete(ctx context.Context, s *Snapshot, failovers Failovers) {
	startsLater := in.withoutSizeLimited(ctx, s, failovers, s.replicas(func(r replica) bool {
		reference := r.reference()
		return reference != nil && r.Start.Value > reference.Start.Value
	}))
	if len(startsLater) == 0 {
		return
	}

	diverged := s.replicas(func(r replica) bool { return r.Diverged })
	recordsWereLost := len(diverged) > 0 || s.HasOpenRecovery()
	retainedSince := func(r replica) int64 {
		retention := s.referenceRetention(r)
		if !retention.Deletes || retention.Ms < 0 {
			return 0
		}
		return max(0, time.Now().Add(ClockSkew).UnixMilli()-retention.Ms)
	}

	// A segment expires with its newest record. Compaction can remove that record on one replica first, so an expired
	// record at the start of a compacted log can explain a gap that also includes newer ones.
	searchFrom := func(r replica) int64 {
		if s.referenceRetention(r).Compacts && !recordsWereLost && r.partition.Leader != None {
			return 0
		}
		return retainedSince(r)
	}

	itsReference := func(r replica) int32 { return r.reference().Broker }
	in.listOffsets(ctx, startsLater, itsReference, searchFrom, func(r replica, offset, timestamp int64, err error) {
		isRetained := searchFrom(r) > 0 || timestamp >= retainedSince(r)
		r.StartsLate = err == nil && offset >= 0 && offset < r.Start.Value && isRetained
		r.Incomplete = r.StartsLate && recordsWereLost && !r.trusted
		if err != nil && r.partition.Leader != None { // an election must not depend on this
			in.fail(r, err, describeTopics)
		}
	})
}

// withoutSizeLimited removes the replicas whose later start retention.bytes can explain. If the size of a log cannot be
// read, the log counts as unreadable. Without a leader, it remains in the result instead, and so can still be elected.
func (in *inspection) withoutSizeLimited(
	ctx context.Context, s *Snapshot, failovers Failovers, replicas []replica,
) []replica {
	unlimited, limited := lo.FilterReject(replicas, func(r replica, _ int) bool {
		retention := s.referenceRetention(r)
		return !retention.Deletes || retention.Bytes < 0
	})
	limited = lo.Filter(limited, func(r replica, _ int) bool { return s.minRetainedSize(r, failovers) > 0 })

	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	type answer struct {
		Disk
		err error
	}
	brokers := lo.Uniq(lo.Map(limited, func(r replica, _ int) int32 { return r.Broker }))
	answers := AskEach(brokers, func(id int32) answer {
		disk, err := in.disk(ctx, id)
		return answer{disk, err}
	})

	return append(unlimited, lo.Filter(limited, func(r replica, _ int) bool {
		got := answers[r.Broker]
		if got.err != nil && r.partition.Leader != None {
			in.fail(r, got.err, describeCluster)
			return false
		}
		return got.Logs[r.partitionID()] < s.minRetainedSize(r, failovers)
	})...)
}

// minRetainedSize returns the size in bytes below which retention.bytes does not explain why the log starts later than
// its reference. Retention never takes a log below the limit. Compaction can, and a truncation can by a little. No
// allowance is made for them if the gap includes the offset of a failover, because the replica may have skipped it.
func (s *Snapshot) minRetainedSize(r replica, failovers Failovers) int64 {
	retention := s.referenceRetention(r)
	truncatedAt := failovers.LostFrom(r.topic, r.partition.ID, NoEpoch)
	switch {
	case r.reference().Start.Value <= truncatedAt && truncatedAt <= r.Start.Value:
		return retention.Bytes
	case retention.Compacts:
		return 0
	}
	return retention.Bytes / 2
}

// referenceRetention returns the retention of the replica's reference. The replica's own may be shorter, and must not
// excuse its late start.
func (s *Snapshot) referenceRetention(r replica) Retention {
	return s.RetentionOf(r.topic, r.reference().Broker).Value
}

// reference returns the log whose first records r should have, or nil if it cannot be read. That is the leader's log.
// Without a leader, it is the log that starts first among those that end in r's epoch or a later one.
func (r replica) reference() *Log {
	if r.comparable() {
		return r.leader().Log
	}
	if r.partition.Leader != None || !r.LastEpoch.Known {
		return nil
	}

	first := r.Log
	for i := range r.partition.Logs {
		l := &r.partition.Logs[i]
		if l.LastEpoch.Known && l.LastEpoch.Value >= r.LastEpoch.Value && l.Start.Value < first.Start.Value {
			first = l
		}
	}
	return first
}
