package operate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// resubmitTimeout limits how long a command that has done its own work spends on the reassignments of others.
const resubmitTimeout = 20 * time.Second

// Resubmissions returns the moves for which [health.Partition.AwaitsResubmission] holds. It omits those that would
// delete a running replica whose records the leader may lack. A move that lowers the number of replicas also
// waits until its observers have caught up, because it would otherwise leave fewer copies than stock Kafka does.
func Resubmissions(s *kafka.Snapshot) (moves []Move) {
	for p := range health.Partitions(s) {
		isExpendable := func(broker int32) bool { return p.IsOffline(broker) || p.Replica(broker).Condition.Redundant() }
		if !p.AwaitsResubmission() || !lo.EveryBy(p.Removing, isExpendable) {
			continue
		}

		isCaughtUp := func(broker int32) bool { return p.Replica(broker).Condition == health.CaughtUp }
		keepsCopies := lo.CountBy(p.Removing, p.InISR) <= len(p.Adding)
		if keepsCopies || lo.EveryBy(lo.Without(p.Target(), p.ISR...), isCaughtUp) {
			moves = append(moves, Move{PartitionID: p.PartitionID(), From: p.Replicas, To: p.Target()})
		}
	}
	return moves
}

// Resubmit submits the [Resubmissions] of s again, which completes them. It needs ALTER on the cluster.
func Resubmit(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, moves []Move) error {
	// A ZooKeeper controller learns of a new observer list asynchronously, like any other broker.
	if _, err := safety.AwaitConfig(ctx, client, nil); err != nil {
		return err
	}

	// Whoever began a reassignment has accepted the removal of its offline replicas.
	plan := (&Reassignment{Moves: moves}).Plan()
	accepted, err := safety.Review(s, plan, false)
	if err != nil {
		return err
	}
	return safety.ApplyIf(ctx, client, plan, accepted, func(now *kafka.Snapshot) error {
		for _, m := range moves {
			if p, exists := health.Find(now, m.PartitionID); !exists || !slices.Equal(p.Target(), m.To) {
				return fmt.Errorf("%s was reassigned by another client %w", m, ErrOutdated)
			}
		}
		return nil
	})
}

// completeReassignments calls [Resubmit] after a plan that was made from the given snapshot. The plan has succeeded, so
// a failure is only printed.
func (r *Runner) completeReassignments(ctx context.Context, client *kafka.Client, before *kafka.Snapshot) {
	if !slices.ContainsFunc(slices.Collect(health.Partitions(before)), health.Partition.IsReassigning) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resubmitTimeout)
	defer cancel()

	var moves []Move
	s, err := client.InspectHealth(ctx)
	if err == nil {
		moves = Resubmissions(s)
	}
	if len(moves) > 0 {
		err = Resubmit(ctx, client, s, moves)
	}

	if err != nil {
		r.println(fmt.Sprintf("A reassignment may still wait for an observer: %s. %s shows how to complete it.",
			kafka.Reason(err, "ALTER on the cluster"), advice.Step{Kind: advice.Status}))
	} else if len(moves) > 0 {
		r.println("resubmitted " + textutil.Count(len(moves), "reassignment") + " that waited only for observers")
	}
}
