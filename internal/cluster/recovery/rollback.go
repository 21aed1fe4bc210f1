package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/safety"
)

// This file rolls back temporary overrides: the changes to observer settings and replica assignments that are needed
// only during an election or while a replica is deleted. The original values are stored in the cluster, so that the
// next run of the command can restore them if this run is interrupted.

// newOverrides records the settings and assignments that the plan changes, with their original values from the
// snapshot, so that they can be rolled back.
func newOverrides(s *kafka.Snapshot, p safety.Plan) state.TemporaryOverrides {
	var overrides state.TemporaryOverrides
	for _, key := range slices.Sorted(maps.Keys(p.Config)) {
		overrides.Config = append(overrides.Config, newConfigOverride(s, key, p.Config[key]))
	}

	for _, a := range p.Assignments {
		overrides.Assignments = append(overrides.Assignments, state.AssignmentOverride{
			Key:       a.PartitionID,
			Original:  s.Partition(a.Topic, a.Partition).Replicas,
			Temporary: a.Replicas,
		})
	}
	return overrides
}

func newConfigOverride(s *kafka.Snapshot, key string, temporary *string) state.ConfigOverride {
	return state.ConfigOverride{Key: key, Original: storedValue(s, key), Temporary: temporary}
}

// storedValue returns the value of a cluster default, or nil if it is not set.
func storedValue(s *kafka.Snapshot, key string) *string {
	if value, stored := s.Observers.Configs[key]; stored {
		return &value
	}
	return nil
}

// plannedUndo returns the changes that roll back an interrupted run. The values come from the stored state, which
// anybody with ALTER_CONFIGS can write, so the operator must see them before they are applied.
func (r *run) plannedUndo() safety.Plan {
	return rollbackPlan(r.snapshot, r.state.TemporaryOverrides, false)
}

// A rollbackScope splits the temporary overrides into those to undo now, and those to keep.
type rollbackScope func(state.TemporaryOverrides) (due, kept state.TemporaryOverrides)

func everything(all state.TemporaryOverrides) (due, kept state.TemporaryOverrides) { return all, kept }

// onlyRoles keeps the settings that brokers need until they have handled their elections, even if the run has failed.
func onlyRoles(all state.TemporaryOverrides) (due, kept state.TemporaryOverrides) {
	kept.Config, all.Config = lo.FilterReject(all.Config, func(d state.ConfigOverride, _ int) bool {
		return d.Key == kafka.SavedMaxBytesKey
	})
	return all, kept
}

// afterUndo returns the snapshot as [run.undoInterrupted] will leave it, for planning. A replica that the undo adds
// is left out, because it has no log yet.
func (r *run) afterUndo() *kafka.Snapshot {
	due, _ := onlyRoles(r.state.TemporaryOverrides)
	undo := rollbackPlan(r.snapshot, due, false)
	s := r.snapshot.Clone()
	s.Observers = s.Observers.With(undo.Config)

	for _, a := range undo.Assignments {
		p := s.Partition(a.Topic, a.Partition)
		if onlyReordered := len(p.Replicas) == len(a.Replicas) && lo.Every(a.Replicas, p.Replicas); onlyReordered {
			p.Replicas = a.Replicas
		}
	}
	return s
}

// undoInterrupted rolls back the temporary changes of an interrupted run, if there are any.
func (r *run) undoInterrupted(ctx context.Context) error {
	if due, _ := onlyRoles(r.state.TemporaryOverrides); due.IsZero() {
		return nil
	}

	// The earlier run may still be running. Storing the state makes this run the owner of the recovery, and the earlier
	// run stops when it notices the new owner.
	if err := r.store.Save(ctx); err != nil {
		return err
	}
	return r.rollBack(ctx, onlyRoles)
}

// undoInterruptedElection rolls back an interrupted run. That can move leaders and increase leader
// epochs, so it updates them in the run's snapshot.
func (f *failover) undoInterruptedElection(ctx context.Context) error {
	due, _ := onlyRoles(f.state.TemporaryOverrides)
	if err := f.undoInterrupted(ctx); err != nil || due.IsZero() {
		return err
	}

	now, err := f.client.Snapshot(ctx)
	if err != nil {
		return err
	}

	f.use(f.snapshot.Clone())
	for id := range f.plan.winners {
		planned := f.snapshot.Partition(id.Topic, id.Partition)
		p := now.Partition(id.Topic, id.Partition)
		if p == nil || !slices.Equal(p.Replicas, planned.Replicas) || p.HadLeaderSince(planned.LeaderEpoch) {
			return fmt.Errorf("the interrupted run was rolled back, but %s has changed since the plan was made; "+
				"run the command again", id)
		}
	}
	for t, p := range f.snapshot.Partitions() {
		if current := now.Partition(t.Name, p.ID); current != nil {
			p.Leader, p.LeaderEpoch = current.Leader, current.LeaderEpoch
		}
	}
	return nil
}

// rollBack undoes the temporary overrides, even if only some were applied. It waits until the cluster reports the
// original values, and then removes the overrides from the stored state. It skips values that somebody else has changed
// in the meantime.
func (r *run) rollBack(ctx context.Context, scope rollbackScope) error {
	due, kept := scope(r.state.TemporaryOverrides)
	if due.IsZero() {
		return nil
	}

	submitted := false
	err := safety.Await(ctx, func() (string, error) {
		s, err := r.client.Snapshot(ctx)
		if err != nil {
			return "", err
		}
		if err := operate.CheckTopics(s, nil); err != nil {
			return "", err
		}

		// The snapshot may be too old to show the temporary values. The first attempt therefore also submits the original
		// values that appear to be in place already.
		p := rollbackPlan(s, due, !submitted)
		submitted = true
		if len(p.Config)+len(p.Assignments) == 0 {
			return "", nil
		}

		// The safety check reports a possible loss whenever an offline observer becomes a full replica, because it may then
		// truncate its log when it returns. Accept these reports, because the rollback only restores the original roles.
		offline := lo.Filter(safety.Losses(s, p), func(l safety.Loss, _ int) bool {
			return l.Reason == safety.Offline && l.Effect == safety.Unguarded
		})
		return "the original observer lists and assignments", safety.Apply(ctx, r.client, p, offline)
	})
	if err != nil {
		return fmt.Errorf("roll back the temporary lists and assignments: %w; run the same command again to finish", err)
	}

	r.state.TemporaryOverrides = kept
	return r.store.Save(ctx)
}

// rollbackPlan returns the changes that are still needed to undo the overrides. If includeUnchanged is true, it also
// sets the values that already appear to be restored, in case the snapshot is stale.
func rollbackPlan(s *kafka.Snapshot, overrides state.TemporaryOverrides, includeUnchanged bool) safety.Plan {
	p := safety.Plan{Config: kafka.ConfigUpdates{}}
	has := func(key string, value *string) bool {
		current, restored := p.Config[key]
		if !restored {
			current = storedValue(s, key)
		}
		return (current == nil) == (value == nil) && lo.FromPtr(current) == lo.FromPtr(value)
	}
	changedByOthers := func(d state.ConfigOverride) bool { return !has(d.Key, d.Temporary) && !has(d.Key, d.Original) }

	// An observer list consists of two keys, one for broker IDs and one for racks. If somebody else has changed either
	// key, restore neither.
	byList := lo.GroupBy(overrides.Config, func(d state.ConfigOverride) string {
		return strings.TrimSuffix(strings.TrimSuffix(d.Key, string(kafka.SettingIDs)), string(kafka.SettingRacks))
	})
	for _, list := range byList {
		for _, d := range slices.Backward(list) {
			blocks := func(other state.ConfigOverride) bool {
				return (other == d || other.Key != d.Key) && changedByOthers(other)
			}
			if !slices.ContainsFunc(list, blocks) && (includeUnchanged || !has(d.Key, d.Original)) {
				p.Config[d.Key] = d.Original
			}
		}
	}
	if !includeUnchanged { // a later run may have overridden a setting with its original value
		maps.DeleteFunc(p.Config, func(key string, value *string) bool {
			return s.Observers.Reflects(kafka.ConfigUpdates{key: value})
		})
	}

	for _, d := range overrides.Assignments {
		now := s.Partition(d.Key.Topic, d.Key.Partition)
		if now == nil || len(now.Adding) > 0 {
			continue
		}

		temporary := slices.Equal(lo.Without(now.Replicas, now.Removing...), d.Temporary)
		unchanged := slices.Equal(now.Replicas, d.Original)
		needsRestoring := temporary || includeUnchanged && unchanged
		switch {
		case len(now.Removing) == 0 && needsRestoring:
			p.Assignments = append(p.Assignments, kafka.Assignment{PartitionID: d.Key, Replicas: d.Original})
		case temporary: // cancel the pending removal, which in KRaft mode would survive a new assignment
			p.Assignments = append(p.Assignments, kafka.Assignment{PartitionID: d.Key})
		}
	}
	return p
}
