package failover

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// establishFencing returns once no former leader of the partitions can acknowledge a write. An offline broker may only
// be cut off from the controllers, and then keeps leading for the producers that reach it. It returns an
// [errkind.Refused] error if that takes a person's word.
func (e *election) establishFencing(ctx context.Context) error {
	var fencing Fenced
	var partitions []health.Partition
	for _, planned := range e.possible {
		p, _ := health.Find(e.snapshot, planned.PartitionID)
		// Every leader since needed one of these in its ISR, and those that are online follow the controller.
		unseen := lo.Reject(p.LastInSync(), func(broker int32, _ int) bool { return e.snapshot.Broker(broker).Alive })
		offline := lo.Reject(planned.Offline, e.isAlive)
		// A change of min.insync.replicas makes the controller forget them all (ClearElrRecord).
		forgotten := len(p.LastInSync()) == 0 && len(offline) > 0
		if len(unseen) > 0 || forgotten {
			partitions = append(partitions, p)
			fencing.Brokers = append(fencing.Brokers, offline...)
		}
	}
	fencing.Brokers = sortedSet(fencing.Brokers)
	if len(partitions) == 0 {
		return nil
	}
	if e.options.Fenced {
		e.operator.Notify(fencing)
		return nil
	}
	fencing.ByLease = true
	for states := e.snapshot.States; ; states = e.readStates(ctx) {
		remaining, unleased := remainingLease(partitions, states)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case len(unleased) > 0 || e.state.QuorumRecovered:
			return e.refuseUnfenced(fencing.Brokers, unleased)
		case remaining == 0 || e.DryRun:
			fencing.Remaining = remaining
			e.operator.Notify(fencing)
			return nil
		}
		e.operator.Notify(AwaitingLeases{Brokers: fencing.Brokers, Remaining: remaining})
		select {
		case <-ctx.Done():
		case <-time.After(remaining):
		}
	}
}

func (r *run) isAlive(broker int32, _ int) bool { return r.snapshot.Broker(broker).Alive }

func (r *run) readStates(ctx context.Context) map[int32]kafka.BrokerState {
	states := map[int32]kafka.BrokerState{}
	for broker := range r.snapshot.States {
		states[broker] = r.client.State(ctx, broker)
	}
	return states
}

// remainingLease returns the time until all former leaders have stopped, and the partitions for which no observer can
// tell. A leader stops as soon as any one of its observers has stayed away.
func remainingLease(
	partitions []health.Partition, states map[int32]kafka.BrokerState,
) (longest time.Duration, unleased []health.Partition) {
	for _, p := range partitions {
		reports := lo.FilterMap(p.Replicas, func(broker int32, _ int) (time.Duration, bool) {
			remaining, reported := states[broker].Leases[p.PartitionID()]
			return remaining, reported
		})
		if len(reports) == 0 {
			unleased = append(unleased, p)
		} else {
			longest = max(longest, slices.Min(reports))
		}
	}
	return longest, unleased
}

func (e *election) refuseUnfenced(brokers []int32, unleased []health.Partition) error {
	names := textutil.JoinFirst(lo.Map(unleased, func(p health.Partition, _ int) string { return p.Name() }))
	var reason string
	switch {
	case e.state.QuorumRecovered:
		reason = "the quorum was recovered, and leaders that still reach the old one keep their leases"
	case e.snapshot.Observers.ZooKeeper:
		reason = "with ZooKeeper, leaders have no lease"
	case unleased[0].Settings().Lease.Value == 0:
		reason = "there is no observer.lease.ms on " + names
	default:
		reason = "no running observer of " + names + " has fetched under the present lease"
	}
	return errkind.Refused.Errorf("%s may still be running behind a network partition, and acknowledge writes that "+
		"an election would lose: %s. Power off or stop what is left there, or block its clients; then add --fenced",
		textutil.Brokers(brokers), reason)
}
