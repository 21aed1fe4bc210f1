package salvage

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/errkind"
)

// exportResult is the result of a run's exports.
type exportResult struct {
	// fresh holds the exported segments that are not in the salvage report yet. They come from this run, or from an
	// unfinished earlier run.
	fresh export.Export
	// unexported is the set of partitions whose lost records were not exported.
	unexported map[kafka.PartitionID]bool
	// problems lists the export errors. It is empty with --write-off, which accepts the loss.
	problems []Problem
}

// export copies the diverged replicas' tails and the saved files. If one partition fails, the others continue.
func (s *salvageRun) export(ctx context.Context) (*exportResult, error) {
	exports := &exportResult{fresh: s.sources.unreported, unexported: map[kafka.PartitionID]bool{}}
	if s.SkipExport {
		for _, tail := range s.sources.tails {
			exports.unexported[tail.PartitionID] = true
		}
		return exports, nil
	}

	exported, err := export.FromBrokers(ctx, s.Client, s.Snapshot, s.sources.ranges, s.Dir)
	if err := s.addExport(exports, exported, err); err != nil {
		return nil, err
	}
	exported, err = export.FromFiles(ctx, s.sources.files, s.Dir)
	if err := s.addExport(exports, exported, err); err != nil {
		return nil, err
	}

	for _, f := range s.sources.files {
		if f.Damage != "" {
			s.failExport(exports, f.Origin, errkind.Integrity.Errorf("%s was exported only in part: %s", f.Path, f.Damage))
		}
	}

	if len(exports.unexported) > 0 || len(exports.fresh.Segments) > len(s.sources.unreported.Segments) {
		s.Operator.Notify(recovery.Exported{Dir: s.Dir, Failed: len(exports.unexported)})
	}
	return exports, nil
}

func (s *salvageRun) addExport(exports *exportResult, exported export.Export, err error) error {
	// Do this at once, because the state will refer to the new segments instead of identical earlier ones.
	if err := exported.InheritCopied(s.sources.unreported.With(s.sources.reported)); err != nil {
		return err
	}
	var failures export.PartitionsError
	if err != nil && !errors.As(err, &failures) {
		return err
	}

	exports.fresh = exports.fresh.With(exported)
	for origin, err := range failures {
		s.failExport(exports, origin, err)
	}
	return nil
}

func (s *salvageRun) failExport(exports *exportResult, origin export.Origin, err error) {
	id := s.partitionOf(origin)
	exports.unexported[id] = true
	if s.options.WriteOff {
		return
	}

	writeOff := advice.Step{Kind: advice.WriteOff}
	if origin.Find(s.Snapshot) != nil {
		writeOff.Targets.Partitions = []string{id.Topic}
	}
	err = advice.Errorf("%w. If that cannot be repaired, %s discards the records that are not exported", err, writeOff)
	exports.problems = append(exports.problems, newProblem(id, err))
}

// mayDrop reports whether the replicas of a partition may drop their lost records.
func (s *salvageRun) mayDrop(exports *exportResult, id kafka.PartitionID) bool {
	return !exports.unexported[id] || s.options.WriteOff
}

// recordLoss stores the location of the export, and the offsets and epochs of the lost records. It must run before the
// replicas truncate their tails, because the offsets and epochs cannot be determined afterwards.
func (s *salvageRun) recordLoss(ctx context.Context, exports *exportResult) error {
	s.State.UpdateResumeOffsets(s.Snapshot, s.Store.Settled)
	s.recordTruncations()
	if err := s.State.Exports.Remember(exports.fresh); err != nil {
		return err
	}

	s.Store.Findings.WrittenOff = s.Store.Findings.WrittenOff || s.options.WriteOff
	s.settle(exports)
	if s.writesOffBrokers() {
		s.writeOffBrokers(exports)
	}
	return s.Store.Save(ctx)
}

// recordTruncations adds losses that no failover caused to the recovery state, such as when a leader has lost its disk.
// It records the first lost offset of each partition, and schedules the repair of transactions.
func (s *salvageRun) recordTruncations() {
	var firstLost state.Offsets
	for _, tail := range s.unexplainedTails() {
		firstLost.Lower(tail.PartitionID, tail.From)
		truncatedAt, _ := firstLost.Get(tail.PartitionID)
		s.State.TruncationOffsets.Set(tail.PartitionID, truncatedAt)
		s.State.Epochs.Raise(tail.PartitionID, int64(tail.Epoch))
		s.State.Transactions.MayHang = true
	}
}

// unexplainedTails returns the tails whose cause, such as a failover, is not recorded in the recovery state yet.
func (s *salvageRun) unexplainedTails() []state.Loss {
	return lo.Reject(s.sources.tails, func(tail state.Loss, _ int) bool { return s.State.Explains(tail) })
}

// settle marks the saved files that are exported or written off, so that they no longer keep the recovery open.
func (s *salvageRun) settle(exports *exportResult) {
	for _, f := range s.sources.files {
		if !s.mayDrop(exports, s.partitionOf(f.Origin)) {
			continue
		}
		// A file with the same name on another broker contains the same records, so mark it for every broker.
		for broker := range s.Snapshot.States {
			s.Store.Settled.Add(broker, f.Reported())
		}
	}

	diverged := lo.GroupBy(s.sources.diverged, func(d triage.DivergedReplica) kafka.PartitionID { return d.PartitionID })
	segments := lo.GroupBy(s.sources.unreported.Segments, export.Segment.Key)
	for broker, reported := range s.Snapshot.States {
		for _, f := range reported.Saved {
			origin := export.OriginOf(f)
			id := s.partitionOf(origin)

			// A saved file also counts as exported if its records were read from a diverged replica's log.
			isExported := origin.Find(s.Snapshot) != nil && !exports.unexported[id] &&
				slices.ContainsFunc(diverged[id], func(d triage.DivergedReplica) bool { return hasAll(d, f) })

			// The same goes for a former leader whose log was exported before it truncated.
			isExported = isExported || slices.ContainsFunc(segments[origin.Key()], func(e export.Segment) bool {
				return e.Holds(f.From, f.Until, f.Epoch)
			})

			if isExported || s.options.WriteOff && s.selectsOrigin(origin) {
				s.Store.Settled.Add(broker, f)
			}
		}
	}
}

// hasAll reports whether the tail of a diverged replica contains all records of a saved file.
func hasAll(d triage.DivergedReplica, f kafka.SavedRecords) bool {
	tail := d.Unshared(d.Observer)
	sameLog := d.Observer.Common.Known && d.Observer.LastEpoch == kafka.Known(f.Epoch)
	return sameLog && tail.From <= f.From && f.Until <= tail.Until
}

// writeOffBrokers stops waiting for the brokers that have not returned, and for the exports on other machines.
func (s *salvageRun) writeOffBrokers(exports *exportResult) {
	awaited := s.State.Awaited(s.Snapshot)
	outOfReach := lo.Without(s.State.Exports.Segments(), exports.fresh.IDs()...)

	s.State.Brokers = lo.Without(s.State.Brokers, awaited...)
	s.State.WrittenOff = slices.Sorted(slices.Values(lo.Union(s.State.WrittenOff, awaited)))
	s.State.Exports.Forget(outOfReach)
}
