package failover

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/state"
)

// leaderCandidates returns the given leader, plus the other replicas in the failover's target site that could lead once
// they have caught up. It returns nil if the partition must not be rebalanced.
func (plan *plan) leaderCandidates(
	p health.Partition, leader int32, stale map[state.Replica]struct{},
) []int32 {
	before := plan.before.Partition(p.Topic.Name, p.ID)
	if before == nil || !plan.selects(p) || p.IsReassigning() || !slices.Contains(plan.site.brokers, leader) {
		return nil
	}

	return lo.Filter(p.Replicas, func(broker int32, _ int) bool {
		// Exclude replicas that lack the leader's oldest records or are stale. A follower fetches only new records, so
		// catching up would not make such a replica complete.
		isComplete := !before.Log(broker).StartsLate &&
			!lo.HasKey(stale, state.Replica{PartitionID: p.PartitionID(), Broker: broker})
		isInSite := slices.Contains(plan.site.brokers, broker)
		return broker == leader || isInSite && recovery.Follows(plan.before, p, broker) && isComplete
	})
}

// balanceWinners spreads the planned leaders of a failover evenly, wherever several replicas have equally good logs.
func (pl *planner) balanceWinners(s *kafka.Snapshot) {
	// A winner outside the site is no observer during the elections. It would also win wherever it precedes the site's
	// replicas, so each winner must come first in its assignment, as already planned.
	best := leadersOf(pl.possible)
	if !lo.Every(pl.site.brokers, lo.Values(best)) {
		return
	}

	stale := lo.Keyify(pl.State.StaleReplicas(pl.before))
	leaders := roles.BalancedLeaders(s, func(p health.Partition) []int32 {
		winner, elected := best[p.PartitionID()]
		if !elected {
			return pl.leaderCandidates(p, p.Leader, stale)
		}
		return lo.Filter(pl.leaderCandidates(p, winner, stale), func(broker int32, _ int) bool {
			return triage.CompareLogs(p, p.Log(broker), p.Log(winner)) == 0
		})
	})

	pl.keepsOrder = map[kafka.PartitionID]bool{}
	for i := range pl.possible {
		planned := &pl.possible[i]
		leader, chosen := leaders[planned.PartitionID]
		if !chosen {
			continue
		}

		position := slices.IndexFunc(planned.Logs, func(l kafka.Log) bool { return l.Broker == leader })
		planned.Logs[0], planned.Logs[position] = planned.Logs[position], planned.Logs[0]
		planned.Leader = leader

		// Reorder only the replicas in the target site. The other replicas become observers, so the controller does not elect
		// them even if they come first in the assignment.
		replicas := s.Partition(planned.Topic, planned.Partition).Replicas
		planned.Replicas = roles.PreferInSite(replicas, lo.Without(pl.site.brokers, planned.Offline...), leader)
		pl.keepsOrder[planned.PartitionID] = true
	}
}

// balancePreferred reorders replicas to spread the preferred leaders evenly. The elections alone may leave the leaders
// uneven, because they must choose the best log, and they skip partitions that already have a leader. Leaders that this
// run elected keep leading until Kafka's next preferred election, so that their clients are not interrupted again.
func balancePreferred(
	ctx context.Context, client *kafka.Client, plan *plan, s *kafka.Snapshot, staleReplicas []state.Replica,
) error {
	if !plan.isFailover() {
		return nil
	}
	stale := lo.Keyify(staleReplicas)
	leaders := roles.BalancedLeaders(s, func(p health.Partition) []int32 {
		return plan.leaderCandidates(p, p.Leader, stale)
	})

	// Reorder only the online brokers. An offline broker keeps its position in each assignment, so that it leads its share
	// of the partitions when it returns.
	online := lo.Filter(plan.site.brokers, func(broker int32, _ int) bool { return s.Broker(broker).Alive })
	leaders = lo.PickBy(leaders, func(_ kafka.PartitionID, leader int32) bool { return slices.Contains(online, leader) })
	reorder := safety.Plan{Assignments: leaders.Assignments(s, online)}
	if err := safety.ApplyIf(ctx, client, reorder, plan.losses, roles.OnlyReorders(reorder.Assignments)); err != nil {
		return err
	}

	return lo.PickBy(leaders, func(id kafka.PartitionID, leader int32) bool {
		p := s.Partition(id.Topic, id.Partition)
		first, _ := lo.Find(p.Replicas, func(broker int32) bool { return slices.Contains(plan.site.brokers, broker) })
		return p.Leader != leader && !lo.HasKey(plan.winners, id) && slices.Contains(online, first)
	}).Elect(ctx, client)
}
