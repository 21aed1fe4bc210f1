package operate

import (
	"context"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// Start throttles and submits moves without waiting for the data to be copied. The moves must only add replicas, so
// that each needs a single reassignment. Call [Unthrottle] once [Ongoing] no longer returns them.
func (m *Mover) Start(ctx context.Context, moves []Move, precondition safety.Precondition) error {
	if len(moves) == 0 {
		return nil
	}
	if err := m.Throttle(ctx, moves); err != nil {
		return err
	}

	plan := (&Reassignment{Moves: moves}).Plan()
	if err := safety.ApplyIf(ctx, m.Client, plan, m.Accepted, precondition); err != nil {
		return err
	}
	return m.verify(ctx, moves)
}

// Ongoing returns the moves in progress. These are the reassignments that Kafka reports, and the partitions in which a
// replica throttled by this tool is still catching up. Only PartitionID and Copies are set in the results.
func Ongoing(s *kafka.Snapshot) (moves []Move) {
	for p := range health.Partitions(s) {
		added := func(b int32, _ int) bool { return p.IsAdding(b) || p.Topic.HasOwnThrottleOn(p.ID, b) }
		if copies := lagging(p, lo.Filter(p.Replicas, added)); len(copies) > 0 || p.IsReassigning() {
			moves = append(moves, Move{PartitionID: p.PartitionID(), Copies: copies})
		}
	}
	return moves
}

// Unthrottle removes the throttles that finished moves have left on the topics. The topics need not exist.
func Unthrottle(ctx context.Context, client *kafka.Client, topics []string) error {
	return setThrottle(ctx, client, topics, nil, 0)
}
