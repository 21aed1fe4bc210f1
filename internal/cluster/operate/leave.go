package operate

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
)

// Draining the last observers is the way back to stock Kafka. Their replicas are removed instead of replaced, and then
// all observer.* settings are deleted.

const leavingRisk = "No observer will be left. This deletes the observers' replicas, the layout and all observer.* " +
	"settings. To replace an observer instead, pass --to."

// leaves reports whether the request drains the last observers, or repeats such a drain. It is false while the roles
// are temporary, and while another command needs the stored state.
func (r DrainRequest) leaves(s *kafka.Snapshot) bool {
	planner, err := layout.NewPlanner(s)
	if err != nil || len(r.To) > 0 || r.keepsObservers {
		return false
	}

	listed := s.Observers.Union()
	remaining := lo.Without(s.BrokersWhere(listed.MayContain), slices.Concat(r.Brokers, planner.Drained)...)
	if len(remaining) > 0 || !lo.Every(r.Brokers, planner.Drain.Brokers()) || len(planner.PromotedFrom()) > 0 {
		return false
	}
	needsFailback, err := NeedsFailback(s)
	if err != nil || needsFailback || s.HasOpenRecovery() {
		return false
	}

	// A cluster that never had observers has the same settings, but there the brokers still have replicas.
	isEmpty := lo.EveryBy(r.Brokers, func(id int32) bool { return !hasReplicas(s, id, nil) })
	hasLeft := isEmpty && !s.Observers.ListOf(kafka.ClusterDefault).Stored && len(s.Observers.Overrides()) == 0 &&
		planner.Default == nil && len(planner.Shapes) == 0
	return hasLeft || r.drainsObserver(s)
}

func (r DrainRequest) drainsObserver(s *kafka.Snapshot) bool {
	return slices.ContainsFunc(r.Brokers, func(id int32) bool { return s.Observers.Union().Contains(s.Broker(id)) })
}

// keepFullCounts stores the number of full replicas of each topic that is still on the brokers, if a resumed drain
// would derive a different number. shapes maps the topics to the shapes that the drain has removed from the layout.
func (r DrainRequest) keepFullCounts(s *kafka.Snapshot, planner *layout.Planner, shapes map[string]layout.Shape) {
	for i := range s.Topics {
		t := &s.Topics[i]
		full := shapes[t.Name].Counts().Full
		moves := slices.ContainsFunc(t.Partitions, func(p kafka.Partition) bool { return lo.Some(p.Replicas, r.Brokers) })
		if moves && planner.ShapeOf(t).Counts().Full != full {
			planner.Set(t, layout.Shape{Replicas: layout.AnyRack(full), Exact: true})
		}
	}
}

// withoutObservers returns the partition's assignment once the last observers are drained. An observer is replaced by a
// full replica only if the partition has fewer of those than it should.
func withoutObservers(p health.Partition, pool layout.Pool, shape layout.Shape) ([]int32, error) {
	from := p.Target()
	needed := min(len(from), max(shape.Counts().Full, p.MinISR()))
	return pool.Extend(from, layout.Counts{Full: max(needed, pool.Count(from).Full)})
}

func deletionOfAll(s *kafka.Snapshot) kafka.ConfigUpdates {
	deletions := kafka.ConfigUpdates{}
	for _, key := range slices.Concat(lo.Keys(s.Observers.Configs), s.IgnoredSettings) {
		deletions[key] = nil
	}
	return deletions
}

// deleteSettings deletes all observer.* settings, unless they are still needed. It returns a sentence on the outcome.
func deleteSettings(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) (string, error) {
	const remain = "The observer.* settings remain. To delete them, "
	switch {
	case slices.ContainsFunc(lo.Values(s.Observers.Files), func(l kafka.ObserverList) bool { return len(l.IDs) > 0 }):
		return remain + "empty the observer.ids file on every node, and run this command again.", nil
	case slices.ContainsFunc(lo.Values(s.States), func(b kafka.BrokerState) bool { return len(b.Saved) > 0 }):
		return remain + "export and delete the brokers' saved files, and run this command again.", nil
	}

	mover := Mover{Client: client, Before: s}
	err := mover.Configure(ctx, deletionOfAll(s))
	return "The observer.* settings are deleted. You can stop 'observerctl watch', and return to stock jars.", err
}
