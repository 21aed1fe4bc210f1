package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/recovery/state"
)

// This file rolls back temporary overrides: the changes to observer settings and replica assignments that are needed
// only during an election or while a replica is deleted. The original values are stored in the cluster, so that the
// next run of the command can restore them if this run is interrupted.

// NewOverrides records the settings and assignments that the plan changes, with their original values from the
// snapshot, so that they can be rolled back.
func NewOverrides(s *kafka.Snapshot, p safety.Plan) state.TemporaryOverrides {
	var overrides state.TemporaryOverrides
	for _, key := range slices.Sorted(maps.Keys(p.Config)) {
		overrides.Config = append(overrides.Config, NewConfigOverride(s, key, p.Config[key]))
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

// NewConfigOverride records a temporary value of a cluster default.
func NewConfigOverride(s *kafka.Snapshot, key string, temporary *string) state.ConfigOverride {
	override := state.ConfigOverride{Key: key, Temporary: temporary}
	if value, isSet := s.Observers.Configs[key]; isSet {
		override.Original = &value
	}
	return override
}

// Undo returns the changes that are still needed to roll back the overrides. The values come from the stored state,
// which anybody with ALTER_CONFIGS can write, so the operator must see them before they are applied.
func Undo(d state.TemporaryOverrides, s *kafka.Snapshot) safety.Plan {
	return rollbackPlan(s, d, false)
}

// AfterUndo returns the snapshot as a rollback will leave it, for planning. A replica that the rollback adds is left
// out, because it has no log yet.
func AfterUndo(d state.TemporaryOverrides, before *kafka.Snapshot) *kafka.Snapshot {
	undo := Undo(d, before)
	s := before.Clone()
	s.Observers = s.Observers.With(undo.Config)

	for _, a := range undo.Assignments {
		p := s.Partition(a.Topic, a.Partition)
		if onlyReordered := len(p.Replicas) == len(a.Replicas) && lo.Every(a.Replicas, p.Replicas); onlyReordered {
			p.Replicas = a.Replicas
		}
	}
	return s
}

// TakeOver rolls back the overrides of an interrupted run, if there are any. That run may still be running. Storing the
// state first makes this run the owner of the recovery, and the other one stops when it notices that.
func (st *Store) TakeOver(ctx context.Context) error {
	if st.State.TemporaryOverrides.IsZero() {
		return nil
	}
	if err := st.Save(ctx); err != nil {
		return err
	}
	return st.RollBack(ctx)
}

// RollBack undoes the temporary overrides, even if only some were applied. It waits until the cluster reports the
// original values, and then removes the overrides from the stored state. It skips values that somebody else has changed
// in the meantime.
func (st *Store) RollBack(ctx context.Context) error {
	due := st.State.TemporaryOverrides
	if due.IsZero() {
		return nil
	}

	submitted := false
	err := safety.Await(ctx, func() (string, error) {
		s, err := st.client.Snapshot(ctx)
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
		return "the original observer lists and assignments", safety.Apply(ctx, st.client, p, offline)
	})
	if err != nil {
		return fmt.Errorf("roll back the temporary lists and assignments: %w; run the same command again to finish", err)
	}

	st.State.Failovers.Restore(due.Guards)
	st.State.TemporaryOverrides = state.TemporaryOverrides{}
	return st.Save(ctx)
}

// rollbackPlan returns the changes that are still needed to undo the overrides. If includeUnchanged is true, it also
// sets the values that already appear to be restored, in case the snapshot is stale.
func rollbackPlan(s *kafka.Snapshot, overrides state.TemporaryOverrides, includeUnchanged bool) safety.Plan {
	p := safety.Plan{Config: kafka.ConfigUpdates{}}
	has := func(key string, value *string) bool {
		current, isSet := s.Observers.Configs[key]
		return isSet == (value != nil) && current == lo.FromPtr(value)
	}
	changedByOthers := func(d state.ConfigOverride) bool { return !has(d.Key, d.Temporary) && !has(d.Key, d.Original) }

	// An observer list consists of two keys, one for broker IDs and one for racks. If somebody else has changed either
	// key, restore neither.
	byList := lo.GroupBy(overrides.Config, func(d state.ConfigOverride) string {
		return strings.TrimSuffix(strings.TrimSuffix(d.Key, string(kafka.SettingIDs)), string(kafka.SettingRacks))
	})
	for _, list := range byList {
		for _, d := range list {
			if !slices.ContainsFunc(list, changedByOthers) && (includeUnchanged || !has(d.Key, d.Original)) {
				p.Config[d.Key] = d.Original
			}
		}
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
