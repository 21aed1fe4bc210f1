package kafka

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/samber/lo"
)

// This file watches replicas for a moment, to tell those that are catching up from those that have stalled.

// watchFollowers sets Trail, Delay and Stalled. It polls each follower whose end offset differs from its leader's,
// until the offsets are equal or CatchUpWindow ends. It also polls followers that are ahead of the leader, because they
// normally truncate soon after a leader change. It waits only briefly for in-sync full replicas. It does not wait for
// followers that the patch's truncation guard has stopped to preserve their diverged records.
//
// leadersAsked is the time just before the leaders' end offsets were read. A follower that reaches its leader's sampled
// end offset has every record that was appended before that time. This limits the follower's delay without relying on
// record timestamps.
func (in *inspection) watchFollowers(ctx context.Context, s *Snapshot, leadersAsked time.Time) {
	began := time.Now()
	differs := func(r replica) bool { return r.comparable() && r.End != r.leader().End }
	for _, r := range s.replicas(func(r replica) bool { return r.leads() || r.comparable() }) {
		r.Trail = max(0, r.leader().End.Value-r.End.Value)
		r.Stalled = differs(r) && !r.trusted
		r.Delay.Max.Known = !differs(r)
	}

	pending := s.replicas(differs)
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		elapsed := time.Since(began)
		in.readOffsets(ctx, pending, latestOffset, func(r replica, offset int64) {
			target := r.leader().End.Value
			if offset != r.End.Value {
				r.End.Value = min(offset, target)
				r.Stalled = false
			}
			r.Trail = max(r.Trail, target-r.End.Value)
			switch {
			case r.End.Value == target:
				r.Delay.Max = Known(time.Since(leadersAsked))
			case r.End.Value < target:
				r.Delay.Min = elapsed
			}
		})

		pending = slices.DeleteFunc(pending, func(r replica) bool { return !differs(r) || r.trusted && wait == longestPause })
		if time.Since(began) >= suspectAfter { // in every round, because a restarted broker stops its replicas one by one
			pending = in.withoutStopped(ctx, pending)
		}
		if len(pending) == 0 || elapsed >= CatchUpWindow || !Pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return
		}
	}
}

// withoutStopped removes the followers that the truncation guard has stopped. It queries only brokers that have a
// stalled follower.
func (in *inspection) withoutStopped(ctx context.Context, followers []replica) []replica {
	brokers := lo.Uniq(lo.FilterMap(followers, func(r replica, _ int) (int32, bool) { return r.Broker, r.Stalled }))
	states := AskEach(brokers, func(id int32) BrokerState { return in.brokerState(ctx, id) })
	return slices.DeleteFunc(followers, func(r replica) bool {
		_, isStopped := states[r.Broker].StoppedIn(r.partitionID(), r.partition.LeaderEpoch)
		return isStopped
	})
}

// findUncommitted sets [Partition.Uncommitted] where the high watermark is stuck. This reveals an ISR member that has
// stopped fetching. Kafka removes such a member only after replica.lag.time.max.ms, and writes with acks=all hang until
// then.
func (in *inspection) findUncommitted(ctx context.Context, s *Snapshot) {
	leaders := s.replicas(func(r replica) bool {
		// Below min.insync.replicas, Kafka holds the high watermark back on purpose (KIP-966).
		return r.leads() && !r.Empty() && len(r.partition.ISR) >= max(2, int(r.topic.MinISR.Value))
	})

	var followers []replica
	for _, leader := range in.watchWatermarks(ctx, leaders) {
		p := leader.partition
		p.Uncommitted = true
		for _, id := range p.ISR {
			if !slices.ContainsFunc(p.Logs, func(l Log) bool { return l.Broker == id }) {
				p.Logs = append(p.Logs, Log{Broker: id, trusted: true})
			}
		}

		slices.SortFunc(p.Logs, func(a, b Log) int { return cmp.Compare(a.Broker, b.Broker) })
		for i := range p.Logs {
			r := replica{Log: &p.Logs[i], topic: leader.topic, partition: p}
			if r.trusted && r.comparable() && !s.Broker(r.Broker).Unresponsive {
				followers = append(followers, r)
			}
		}
	}

	in.readOffsets(ctx, followers, latestOffset, func(r replica, offset int64) {
		target := r.leader().End.Value
		r.End = Known(min(offset, target))
		r.Trail = target - r.End.Value
		r.Stalled = r.Trail > 0
		if r.Stalled {
			r.Delay = Delay{Min: CatchUpWindow}
		}
	})
}

// watchWatermarks returns the leaders whose high watermark is below their End, and does not move during CatchUpWindow.
// It omits leaders whose high watermark cannot be read, which is normal just after an election (KIP-207).
func (in *inspection) watchWatermarks(ctx context.Context, leaders []replica) []replica {
	began := time.Now()
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		last := time.Since(began) >= CatchUpWindow
		record := func(r replica, offset, _ int64, err error) {
			moved := wait > firstPause && offset != r.Watermark
			r.Watermark = offset
			if err != nil || moved {
				r.Watermark = r.End.Value
			}
		}

		in.listOffsetsAs(ctx, consumerReplica, leaders, itself, always(latestOffset), record)
		leaders = slices.DeleteFunc(leaders, func(r replica) bool { return r.Watermark >= r.End.Value })
		if len(leaders) == 0 || last || !Pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return leaders
		}
	}
}

// findDetached sets [Log.Detached]. On an idle partition, neither the offsets nor the ISR show that an observer has
// stopped fetching. But such an observer redirects consumers to the leader (rule 13 of the patch). A newly demoted
// observer also redirects them until its next fetch, so the redirect counts only if it lasts for CatchUpWindow.
func (in *inspection) findDetached(ctx context.Context, s *Snapshot) {
	pending := s.replicas(func(r replica) bool {
		isAtEnd := r.comparable() && r.Trail == 0 && r.End == r.leader().End
		return isAtEnd && !r.trusted && !r.Diverged && !r.topic.Unreadable
	})

	began := time.Now()
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		last := time.Since(began) >= CatchUpWindow
		in.probeRedirects(ctx, pending, func(r replica, redirected bool) { r.Detached = redirected })
		pending = slices.DeleteFunc(pending, func(r replica) bool { return !r.Detached })
		if len(pending) == 0 || last || !Pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return
		}
	}
}
