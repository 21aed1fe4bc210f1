package elect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"
	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

// rollback reverts the observer lists and assignments that a plan changes only to elect or rebuild replicas. Kafka does
// not remember the originals, so it is saved before the plan is applied, and a later process can finish it.
type rollback struct {
	Config      []detour[string, *string]
	Assignments []detour[kafka.PartitionID, []int32]
	// ExportDir is where the records that the plan endangers were exported.
	ExportDir string
}

// detour is a temporary change to one value.
type detour[K, V any] struct {
	Key                 K
	Original, Temporary V
}

// newRollback returns the rollback of p to the state in s.
func newRollback(s *kafka.Snapshot, p safety.Plan, exportDir string) *rollback {
	r := &rollback{ExportDir: exportDir}
	for key, value := range p.Config {
		d := detour[string, *string]{Key: key, Temporary: value}
		if original, stored := s.Observers.Configs[key]; stored {
			d.Original = &original
		}
		r.Config = append(r.Config, d)
	}
	for _, a := range p.Assignments {
		r.Assignments = append(r.Assignments, detour[kafka.PartitionID, []int32]{
			Key:       a.PartitionID,
			Original:  s.Partition(a.Topic, a.Partition).Replicas,
			Temporary: a.Replicas,
		})
	}
	return r
}

// loadRollback reads a saved rollback, or returns nil if there is none.
func loadRollback(path string) (*rollback, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := &rollback{}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// save writes the rollback atomically.
func (r *rollback) save(path string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return renameio.WriteFile(path, text, 0o600, renameio.WithTempDir(filepath.Dir(path)))
}

// finish restores the originals, however much of the plan was applied, waits until the cluster reports them, and
// deletes the saved file. It skips values that somebody else has changed since.
func (r *rollback) finish(ctx context.Context, client *kafka.Client, path string) error {
	submitted := false
	err := safety.Await(ctx, func() (string, error) {
		s, err := client.Snapshot(ctx)
		if err != nil {
			return "", err
		}
		if err := operate.CheckTopics(s, nil); err != nil {
			return "", err
		}
		// The snapshot may predate the plan, so the first round also submits the values that appear unchanged.
		p := r.remaining(s, !submitted)
		submitted = true
		if len(p.Config)+len(p.Assignments) == 0 {
			return "", nil
		}
		return "the original observer lists and assignments", safety.Apply(ctx, client, p, nil)
	})
	if err != nil {
		return fmt.Errorf("roll back the temporary changes in %s: %w; run the same command again to finish", path, err)
	}
	return os.Remove(path)
}

func (r *rollback) remaining(s *kafka.Snapshot, includeUnchanged bool) safety.Plan {
	p := safety.Plan{Config: kafka.ConfigUpdates{}}
	for _, d := range r.Config {
		current, stored := s.Observers.Configs[d.Key]
		is := func(value *string) bool { return stored == (value != nil) && (!stored || current == *value) }
		if is(d.Temporary) || includeUnchanged && is(d.Original) {
			p.Config[d.Key] = d.Original
		}
	}
	for _, d := range r.Assignments {
		now := s.Partition(d.Key.Topic, d.Key.Partition)
		if now == nil || len(now.Adding) > 0 {
			continue
		}
		temporary := slices.Equal(lo.Without(now.Replicas, now.Removing...), d.Temporary)
		unchanged := slices.Equal(now.Replicas, d.Original)
		switch {
		case len(now.Removing) == 0 && (temporary || includeUnchanged && unchanged):
			p.Assignments = append(p.Assignments, kafka.Assignment{PartitionID: d.Key, Replicas: d.Original})
		case temporary: // with KRaft, a pending removal outlives a new assignment, so it must be canceled
			p.Assignments = append(p.Assignments, kafka.Assignment{PartitionID: d.Key})
		}
	}
	return p
}
