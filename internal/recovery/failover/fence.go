package failover

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// establishFencing returns once no former leader of the partitions can acknowledge a write. A broker that appears
// offline may only be cut off from the controllers, and still lead for the producers that reach it.
//
// The method waits for the leaders' leases (observer.lease.ms) to expire, because an isolated leader then rejects
// writes. It returns an [errkind.Refused] error if the expiry cannot be confirmed. With --fenced, the operator asserts
// that the leaders are no longer accepting writes, and the method returns immediately.
func (pl *planner) establishFencing(ctx context.Context) error {
	var fencing Fenced
	var partitions []health.Partition
	for _, planned := range pl.possible {
		p, _ := health.Find(pl.before, planned.PartitionID)
		if unseen := triage.PossibleLeaders(p); len(unseen) > 0 {
			partitions = append(partitions, p)
			fencing.Brokers = append(fencing.Brokers, unseen...)
		}
	}

	fencing.Brokers = sortedSet(fencing.Brokers)
	if pl.options.Fenced {
		pl.warnings.Unverified = sortedSet(slices.Concat(pl.warnings.Unverified, fencing.Brokers))
	}
	if len(pl.warnings.Unverified) > 0 {
		pl.Operator.Notify(Fenced{Brokers: pl.warnings.Unverified})
	}
	if pl.options.Fenced || len(partitions) == 0 {
		return nil
	}

	fencing.ByLease = true
	readState := func(broker int32) kafka.BrokerState { return pl.Client.State(ctx, broker) }
	for states := pl.before.States; ; states = kafka.AskEach(lo.Keys(states), readState) {
		remaining, unproven := remainingLease(partitions, states)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case len(unproven) > 0 || pl.State.QuorumRecovered:
			return pl.refuseUnfenced(fencing.Brokers, unproven, states)
		case remaining == 0 || pl.DryRun:
			fencing.Remaining = remaining
			pl.Operator.Notify(fencing)
			return nil
		}

		pl.Operator.Notify(AwaitingLeases{Brokers: fencing.Brokers, Remaining: remaining})
		kafka.Pause(ctx, remaining)
	}
}

// remainingLease returns the time until the last lease of a former leader expires. It also returns the partitions for
// which no replica knows when the lease expires.
func remainingLease(
	partitions []health.Partition, states map[int32]kafka.BrokerState,
) (longest time.Duration, unproven []health.Partition) {
	for _, p := range partitions {
		remaining := p.Fencing(states).Remaining
		if !remaining.Known {
			unproven = append(unproven, p)
		}
		longest = max(longest, remaining.Value)
	}
	return longest, unproven
}

func (pl *planner) refuseUnfenced(
	brokers []int32, unproven []health.Partition, states map[int32]kafka.BrokerState,
) error {
	reason := whyUnproven(pl.before, unproven, states)
	if pl.State.QuorumRecovered {
		reason = "the quorum was recovered, and leaders that still reach the old one keep their leases"
	}

	return errkind.Refused.Errorf("%s may still be running behind a network partition, and acknowledge writes that "+
		"an election would lose: %s. Stop or power off each of these brokers, or block its clients; then add --fenced",
		textutil.Brokers(brokers), reason)
}

// whyUnproven explains why leases cannot guarantee that the former leaders of the given partitions reject writes.
func whyUnproven(s *kafka.Snapshot, unproven []health.Partition, states map[int32]kafka.BrokerState) string {
	names := func(partitions []health.Partition) string {
		return textutil.JoinFirst(lo.Map(partitions, func(p health.Partition, _ int) string { return p.Name() }))
	}
	unleased := lo.Filter(unproven, func(p health.Partition, _ int) bool { return p.Settings().Lease.Value == 0 })
	unconfirmed := lo.FlatMap(unproven, func(p health.Partition, _ int) []int32 { return p.Fencing(states).Unconfirmed })

	switch {
	case s.Observers.ZooKeeper:
		return "with ZooKeeper, leaders have no lease"
	case len(unleased) > 0:
		return "observer.lease.ms is not set for " + names(unleased)
	case len(unconfirmed) > 0:
		return fmt.Sprintf("the lease of %s was not confirmed by %s after the last restart, expired session, "+
			"reassignment or change of the lease", names(unproven), textutil.Brokers(sortedSet(unconfirmed)))
	default:
		return "no replica of " + names(unproven) + " has reported the lease for the current leader epoch " +
			"(a second attempt may succeed)"
	}
}
