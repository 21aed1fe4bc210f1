package store

import (
	"os"
	"path/filepath"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
)

// RememberExport records the segments' location on this machine, replacing any earlier location.
func RememberExport(all *state.Exports, exported export.Export) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}

	for _, segments := range lo.PartitionBy(exported.Segments, export.Segment.Dir) {
		dir, err := filepath.Abs(segments[0].Dir())
		if err != nil {
			return err
		}

		ids := export.Export{Segments: segments}.IDs()
		all.Forget(ids)
		*all = append(*all, state.Export{Host: host, Dir: dir, Segments: ids})
	}
	return nil
}

// Unprocessed returns the segments that no earlier recovery has processed, even through a copy in another directory.
func (st *Store) Unprocessed(snapshot *kafka.Snapshot, all export.Export) export.Export {
	return all.Where(func(e export.Segment) bool {
		file := export.SavedFile{Origin: e.Origin, From: e.From, Until: e.Until, Epoch: e.LastEpoch}.Reported()
		return !e.Salvaged() && lo.EveryBy(snapshot.Brokers, func(b kafka.Broker) bool {
			return !st.Settled.Has(b.ID, file)
		})
	})
}
