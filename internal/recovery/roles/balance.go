package roles

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

// Leaders maps partitions to the brokers that should lead them.
type Leaders map[kafka.PartitionID]int32

// BalancedLeaders chooses a leader for each partition that has candidates, as [layout.BalanceLeaders] does. The other
// partitions count toward the load of their current leaders.
func BalancedLeaders(s *kafka.Snapshot, candidates func(health.Partition) []int32) Leaders {
	var ids []kafka.PartitionID
	var open, fixed []layout.Leadership
	for p := range health.Partitions(s) {
		if brokers := candidates(p); len(brokers) > 0 {
			ids = append(ids, p.PartitionID())
			open = append(open, layout.Leadership{Topic: p.Topic.Name, Candidates: brokers})
		} else if p.HasLeader() {
			fixed = append(fixed, layout.Leadership{Topic: p.Topic.Name, Candidates: []int32{p.Leader}})
		}
	}

	chosen := layout.BalanceLeaders(append(open, fixed...))
	leaders := Leaders{}
	for i, id := range ids {
		leaders[id] = chosen[i]
	}
	return leaders
}

// PreferInSite reorders the replicas so that the given leader comes first among the given site's brokers. The patched
// controller prefers the first replica that is not an observer, so the other site's replicas can keep their positions
// while they are observers. A switchover back to that site then restores its previous preferred leader.
func PreferInSite(replicas, site []int32, leader int32) []int32 {
	first := slices.IndexFunc(replicas, func(broker int32) bool { return slices.Contains(site, broker) })
	reordered := slices.Clone(replicas)
	reordered[slices.Index(replicas, leader)] = replicas[first]
	reordered[first] = leader
	return reordered
}

// Assignments returns the reordered assignments that make the chosen brokers the preferred leaders within the given
// site. All chosen brokers must belong to that site.
func (l Leaders) Assignments(s *kafka.Snapshot, site []int32) (changed []kafka.Assignment) {
	for p := range health.Partitions(s) {
		leader, chosen := l[p.PartitionID()]
		if !chosen {
			continue
		}
		if to := PreferInSite(p.Replicas, site, leader); !slices.Equal(to, p.Replicas) {
			changed = append(changed, kafka.Assignment{PartitionID: p.PartitionID(), Replicas: to})
		}
	}
	return changed
}

// Elect runs a preferred election for each partition whose chosen broker is in sync but not yet the leader, and waits
// for the results.
func (l Leaders) Elect(ctx context.Context, client *kafka.Client) error {
	if len(l) == 0 {
		return nil
	}

	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}

	var plan safety.Plan
	elected := Leaders{}
	for p := range health.Partitions(s) {
		if leader, chosen := l[p.PartitionID()]; chosen && p.Leader != leader && p.InISR(leader) {
			plan.Preferred = append(plan.Preferred, p.PartitionID())
			elected[p.PartitionID()] = leader
		}
	}

	if err := safety.Apply(ctx, client, plan, nil); err != nil {
		return err
	}
	return operate.AwaitAgreement(ctx, client, nil, func(p health.Partition) bool {
		leader, chosen := elected[p.PartitionID()]
		return !chosen || p.Leader == leader
	})
}

// OnlyReorders returns a precondition that fails if the assignments would add or remove a replica. That happens if
// another client has reassigned a partition since they were planned. It returns nil if there are no assignments.
func OnlyReorders(assignments []kafka.Assignment) safety.Precondition {
	if len(assignments) == 0 {
		return nil
	}

	return func(s *kafka.Snapshot) error {
		for _, a := range assignments {
			p, exists := health.Find(s, a.PartitionID)
			if exists && (p.IsReassigning() || !maps.Equal(lo.Keyify(p.Replicas), lo.Keyify(a.Replicas))) {
				return fmt.Errorf("%s was reassigned by another client %w", a.PartitionID, operate.ErrOutdated)
			}
		}
		return nil
	}
}
