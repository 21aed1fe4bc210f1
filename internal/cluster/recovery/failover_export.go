package recovery

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/safety"
)

// exportEndangered exports the records that live replicas could lose in the elections.
func (f *failover) exportEndangered(ctx context.Context) error {
	if f.SkipExport {
		return nil
	}

	byDir := map[string][]export.Range{}
	for _, loss := range f.plan.losses {
		dir := f.dir
		if loss.Effect == safety.Unguarded {
			dir = filepath.Join(dir, PrecautionDir)
		}
		if loss.Exportable() {
			byDir[dir] = append(byDir[dir],
				export.Range{PartitionID: loss.PartitionID, Broker: loss.Broker, From: loss.From, Until: loss.Until})
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		if _, err := export.FromBrokers(ctx, f.client, f.snapshot, byDir[dir], dir); err != nil {
			return fmt.Errorf("no leader was elected: %w", err)
		}
		f.operator.Notify(Exported{Dir: dir})
	}

	// The operator may have run 'salvage export' into the same directory before stopping the old leaders. Add all
	// unprocessed segments in the directory to the recovery state, so that a later salvage finds those segments too.
	exported, err := openExport(f.dir)
	if err != nil {
		return err
	}
	return f.state.Exports.Remember(exported.Where(f.isNew))
}

// settleRegained stops treating records as lost if a new leader contains them. That happens when a diverged observer is
// elected after its diverged records were exported, or were copied to a file on a broker. Such files are added to
// [state.Settled], so that they need no export. The exported segments move to [PrecautionDir], so that 'salvage copy'
// does not produce their records a second time.
func (f *failover) settleRegained(ctx context.Context) error {
	for broker, reported := range f.plan.before.States {
		for _, file := range reported.Saved {
			origin := export.Origin{Topic: file.Topic, TopicID: file.TopicID, Partition: file.Partition}
			if f.winnerLog(origin).Holds(file.From, file.Until, file.Epoch) {
				f.store.Settled.Add(broker, file)
			}
		}
	}

	regained, err := f.regainedSegments()
	if len(regained.Segments) == 0 {
		return err
	}

	// Remove the segments from the stored state before moving them. Otherwise, a run that is killed after the move would
	// leave the recovery waiting for segments that are no longer in the export directory.
	f.state.Exports.Forget(regained.IDs())
	if err := f.store.Save(ctx); err != nil {
		return err
	}
	return regained.MoveTo(filepath.Join(f.dir, PrecautionDir))
}

// regainedSegments returns the exported segments whose records a winner has.
func (f *failover) regainedSegments() (export.Export, error) {
	exported, err := openExport(f.dir)
	return exported.Where(func(s export.Segment) bool {
		return !s.OneTransaction && !s.Salvaged() && f.winnerLog(s.Origin).Holds(s.From, s.Until, s.LastEpoch)
	}), err
}

func (f *failover) winnerLog(o export.Origin) kafka.Log {
	winner, elected := f.plan.winners[o.PartitionID()]
	if !elected || o.Find(f.plan.before) == nil {
		return kafka.Log{}
	}
	return f.plan.before.Partition(o.Topic, o.Partition).Log(winner)
}
