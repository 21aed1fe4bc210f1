package kafka

import (
	"context"
	"math"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// compareEpochs finds followers that have diverged from their leader, by comparing leader epochs (KIP-101). It sets
// [Log.Common] and [Log.Diverged] for all followers except in-sync full replicas; see [Snapshot.trusted].
//
// To save requests, it reads complete epoch histories only if a partition has no leader, or if a follower's log is not
// a prefix of the leader's.
func (in *inspection) compareEpochs(ctx context.Context, s *Snapshot) {
	followers := s.replicas(func(r replica) bool { return !r.trusted && r.comparable() })
	failovers := s.Observers.Failovers()
	for _, r := range followers {
		// A replica that fetches either truncates a diverged log, or stops; see [Snapshot.markStopped].
		if r.topic.Unreadable && r.End.Value <= r.leader().End.Value {
			r.Common = r.End
		}
	}
	in.confirmPrefixes(ctx, followers, failovers)
	followers = slices.DeleteFunc(followers, func(r replica) bool { return r.Common.Known })

	suspect := map[*Partition]bool{}
	for _, r := range followers {
		suspect[r.partition] = true
	}

	withoutStart := s.replicas(func(r replica) bool { return suspect[r.partition] && !r.Start.Known })
	in.readOffsets(ctx, withoutStart, earliestOffset, setStart)
	needHistory := s.replicas(func(r replica) bool { return suspect[r.partition] || r.partition.Leader == None })
	in.readHistories(ctx, needHistory)

	for _, r := range followers {
		r.Common = r.CommonEnd(*r.leader().Log)
	}
	in.applyFailovers(ctx, followers, failovers)

	for _, r := range followers {
		leader := r.leader()
		if r.Common.Known {
			endsBeyondCommon := r.Common.Value < r.End.Value
			r.Diverged = endsBeyondCommon && !r.Empty()
			r.MayBeUncommitted = r.Diverged && 0 <= r.Watermark && r.Watermark <= r.Common.Value
			r.Stalled = r.Stalled || endsBeyondCommon
		} else if r.Problem != errChanged.Error() && leader.Problem != errChanged.Error() {
			r.Diverged = r.End.Value > leader.End.Value // fallback if the epochs could not be read
		}
	}

	tiered := slices.DeleteFunc(followers, func(r replica) bool { return !r.Diverged || !r.topic.Tiered })
	in.readOffsets(ctx, tiered, earliestLocal, func(r replica, offset int64) { r.LocalStart = offset })
}

// applyFailovers corrects [Log.Common], the offset up to which a follower's log matches its leader's. The value
// computed from the epoch histories may disagree with the election offsets stored in [Failovers]. Either can be wrong:
// retention and compaction distort a leader's epoch history, and a stored election may never have happened. In that
// case, applyFailovers lets the leader decide, by sending the fetch request that the follower would send.
func (in *inspection) applyFailovers(ctx context.Context, followers []replica, failovers Failovers) {
	disputed := lo.Filter(followers, func(r replica, _ int) bool {
		lostFrom := failovers.LostFrom(r.topic, r.partition.ID, r.LastEpoch.Value)
		return r.Common.Known && !r.Empty() && lostFrom < r.End.Value && lostFrom != r.Common.Value
	})
	position := func(r replica, p *kmsg.FetchRequestTopicPartition) {
		p.FetchOffset = r.End.Value
		p.LastFetchedEpoch = r.LastEpoch.Value
	}
	fail := func(r replica, err error) {
		r.Common = Value[int64]{}
		in.fail(r, err, readTopics)
	}
	send := func(leader int32, batch []replica) error {
		answers, err := in.fetch(ctx, futureLocalReplica, leader, batch, position)
		if err != nil {
			return err
		}
		for _, r := range batch {
			if err := r.applyDivergingEpoch(answers[r.partitionID()]); err != nil {
				fail(r, err)
			}
		}
		return nil
	}
	inBatches(disputed, itsLeader, send, fail)
}

// applyDivergingEpoch updates Common from the leader's answer to a fetch at the end of this log (KIP-595).
func (l *Log) applyDivergingEpoch(answer *kmsg.FetchResponseTopicPartition) error {
	switch {
	case answer == nil:
		return errOmitted
	case answer.ErrorCode == kerr.OffsetOutOfRange.Code: // the follower's log ends below the leader's log start offset
	case answer.ErrorCode != 0:
		return kerr.ErrorForCode(answer.ErrorCode)
	case answer.DivergingEpoch.Epoch == l.LastEpoch.Value:
		l.Common.Value = answer.DivergingEpoch.EndOffset
	case answer.DivergingEpoch.Epoch != NoEpoch:
		l.Common.Value = min(l.Common.Value, answer.DivergingEpoch.EndOffset)
	}
	return nil
}

// confirmPrefixes sets Common for the followers whose logs are a prefix of the leader's log. That is the case if the
// follower's last offset has the same epoch in both logs. It tries the leader's epochs from newest to oldest, which
// usually takes one step for an active partition, and two for an idle partition.
func (in *inspection) confirmPrefixes(ctx context.Context, followers []replica, failovers Failovers) {
	for _, r := range followers {
		r.candidate = EpochEnd{Epoch: r.partition.LeaderEpoch, End: r.leader().End.Value}
		if r.End.Value == 0 {
			r.Common = r.End
		}
	}

	epoch := func(r replica) int32 { return r.candidate.Epoch }
	finished := func(r replica) bool {
		return r.Common.Known || r.Problem != "" || epoch(r) < 0 || r.candidate.End < r.End.Value
	}

	for pending := slices.Clone(followers); len(pending) > 0; {
		pending = slices.DeleteFunc(pending, finished)
		in.probeEpochs(ctx, pending, itself, epoch, func(r replica, own Value[EpochEnd]) {
			isPrefix := own.Known && own.Value.Epoch == epoch(r) && own.Value.End >= r.End.Value
			if isPrefix && r.End.Value <= failovers.LostFrom(r.topic, r.partition.ID, epoch(r)) {
				r.Common = r.End
			}
			r.candidate.Epoch--
		})

		pending = slices.DeleteFunc(pending, finished)
		in.probeEpochs(ctx, pending, itsLeader, epoch, func(r replica, previous Value[EpochEnd]) {
			r.candidate = previous.Value
			expiredOnLeader := previous.Value.End <= r.leader().Start.Value
			switch {
			case !expiredOnLeader:
			case failovers.LostFrom(r.topic, r.partition.ID, NoEpoch) < r.End.Value:
				r.candidate.Epoch = NoEpoch // stop here; the follower's full history must be read
			case r.End.Value <= previous.Value.End:
				r.Common = r.End
			}
		})
	}
}

// ReadLeaderless reads the epoch histories and timestamps of leaderless partitions. Call it after removing leaders from
// a snapshot to simulate their loss, because [Client.Inspect] usually skips this data while there is a leader.
func (c *Client) ReadLeaderless(ctx context.Context, s *Snapshot) {
	unread := s.replicas(func(r replica) bool { return r.partition.Leader == None && !r.LastEpoch.Known })
	for _, r := range unread {
		r.Stalled = false // the log may have grown since the snapshot, which is not an error here
	}

	in := inspection{Client: c}
	in.readHistories(ctx, unread)
	in.readTimestamps(ctx, s)
}

// readHistories sets Epochs and LastEpoch.
func (in *inspection) readHistories(ctx context.Context, replicas []replica) {
	in.findLatestEpochs(ctx, replicas)
	in.readEarlierEpochs(ctx, replicas)
	for _, r := range replicas {
		switch {
		case r.Problem != "":
			r.Epochs = nil
		case len(r.Epochs) > 0:
			r.LastEpoch = Known(r.Epochs[len(r.Epochs)-1].Epoch)
		case r.Empty():
			r.LastEpoch = Known(NoEpoch)
		default:
			r.Problem = "the log has no leader epochs, which need message format v2"
		}
	}

	// If all records of a log have expired, its last epoch may be an epoch in which the replica was the leader but wrote
	// nothing. Elections rank logs by last epoch first, so this empty log could beat a longer log. Prevent that by
	// lowering its last epoch to the last epoch of the longer log.
	for _, r := range replicas {
		for _, other := range r.partition.Logs {
			if r.Empty() && other.LastEpoch.Known && other.End.Value > r.End.Value {
				r.LastEpoch.Value = min(r.LastEpoch.Value, other.LastEpoch.Value)
			}
		}
	}
}

// findLatestEpochs starts each history with the last entry of the log's epoch cache, which it finds by bisection.
func (in *inspection) findLatestEpochs(ctx context.Context, replicas []replica) {
	// bounds is the inclusive range of epochs that remains to be searched.
	type bounds struct {
		low  int32
		high int32
	}

	searches := make(map[*Log]*bounds, len(replicas))
	for _, r := range replicas {
		searches[r.Log] = &bounds{low: 0, high: min(r.partition.LeaderEpoch, math.MaxInt32-2) + 1}
	}

	middle := func(r replica) int32 {
		b := searches[r.Log]
		return b.low + (b.high-b.low)/2
	}

	finished := func(r replica) bool {
		b := searches[r.Log]
		return r.End.Value == 0 || r.Problem != "" || b.low > b.high
	}

	for pending := slices.Clone(replicas); len(pending) > 0; {
		pending = slices.DeleteFunc(pending, finished)
		in.probeEpochs(ctx, pending, itself, middle, func(r replica, e Value[EpochEnd]) {
			switch {
			case !e.Known:
				searches[r.Log].high = middle(r) - 1
			case middle(r) > r.partition.LeaderEpoch:
				in.fail(r, errChanged, readTopics)
			default:
				searches[r.Log].low = middle(r) + 1
				r.Epochs = append(r.Epochs[:0], e.Value)
			}
		})
	}

	for _, r := range replicas {
		if r.Problem != "" || len(r.Epochs) == 0 {
			continue
		}

		end := r.Epochs[0].End
		hasShrunk := end < r.End.Value
		hasResumed := end > r.End.Value && r.Stalled
		if hasShrunk || hasResumed {
			in.fail(r, errChanged, readTopics)
		}
		r.Epochs[0].End = r.End.Value
	}
}

// readEarlierEpochs extends each history back to the log start offset.
func (in *inspection) readEarlierEpochs(ctx context.Context, replicas []replica) {
	// Pointers, because the callbacks run concurrently and so must not write to the map.
	complete := make(map[*Log]*bool, len(replicas))
	for _, r := range replicas {
		complete[r.Log] = new(bool)
	}

	previous := func(r replica) int32 { return r.Epochs[0].Epoch - 1 }
	finished := func(r replica) bool {
		return *complete[r.Log] || r.Problem != "" || len(r.Epochs) == 0 || previous(r) < 0
	}

	for pending := slices.Clone(replicas); len(pending) > 0; {
		pending = slices.DeleteFunc(pending, finished)
		in.probeEpochs(ctx, pending, itself, previous, func(r replica, e Value[EpochEnd]) {
			switch {
			case !e.Known:
				in.fail(r, errChanged, readTopics)
			case e.Value.End <= r.Start.Value:
				*complete[r.Log] = true
			case e.Value.End >= r.End.Value: // the later epoch has no records
				r.Epochs[0].Epoch = e.Value.Epoch
			case e.Value.End == r.Epochs[0].End: // neither epoch is in the cache, because compaction removed the first offsets
				r.Epochs = r.Epochs[1:]
				*complete[r.Log] = true
			default:
				r.Epochs = slices.Insert(r.Epochs, 0, e.Value)
			}
		})
	}
}
