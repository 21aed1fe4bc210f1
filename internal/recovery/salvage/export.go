package salvage

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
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
	s.State.Copies.Incomplete = lo.Union(s.State.Copies.Incomplete, s.State.IncompleteReplicas(s.Snapshot))
	if err := store.RememberExport(&s.State.Exports, exports.fresh); err != nil {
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
	tail := unshared(d, d.Observer)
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

func isTransactionState(e export.Segment) bool { return e.Topic == txn.StateTopic }

// readableSegments returns all exported segments of this recovery that can be read on this machine.
func (s *salvageRun) readableSegments(exports *exportResult) export.Export {
	return exports.fresh.With(s.sources.reported)
}

// exportTransactions exports records that are still in the leaders' logs, but were aborted because of the loss. It
// covers transactions in doubt, whose commit may have been lost, and transactions that continue in the exported
// records.
func (s *salvageRun) exportTransactions(ctx context.Context, exports *exportResult) error {
	inDoubt := store.Transactions(s.State.Transactions.InDoubt)
	due := lo.Filter(inDoubt, func(t txn.Transaction, _ int) bool {
		isReadable := s.Snapshot.LeaderOf(t.PartitionID) != kafka.None
		isDeleted := s.Snapshot.Topic(t.Topic) == nil
		return isDeleted || s.Selection.HasPartition(t.PartitionID) && (isReadable || s.options.WriteOff)
	})

	if !s.SkipExport {
		transactions, err := exports.fresh.SpanningTransactions(ctx, s.Client, s.Snapshot)
		if err := s.addExport(exports, export.Export{}, err); err != nil {
			return err
		}
		for _, t := range due {
			if s.Snapshot.Topic(t.Topic) != nil {
				transactions = append(transactions, export.Transaction{Transaction: t})
			}
		}

		exported, err := export.FromTransactions(ctx, s.Client, s.Snapshot, transactions, s.Dir)
		if err := s.addExport(exports, exported, err); err != nil {
			return err
		}
	}

	s.State.Transactions.InDoubt = store.Stored(lo.Reject(inDoubt, func(t txn.Transaction, _ int) bool {
		return slices.ContainsFunc(due, t.Is) && s.mayDrop(exports, t.PartitionID)
	}))
	return nil
}

// report copies all exported segments of this recovery to the run's export directory, and counts their records.
func (s *salvageRun) report(ctx context.Context, exports *exportResult) error {
	all := s.readableSegments(exports)
	if len(all.Segments) == 0 || len(exports.fresh.Segments) == 0 && s.ExportDir == "" {
		return nil
	}

	// MarkSalvaged, below, creates a file beside each segment. The paths of earlier exports come from the cluster's
	// configuration and are untrusted, so this run must not write there. Copy the segments to its own directory first.
	collected, err := all.CollectIn(ctx, s.Dir)
	if err != nil {
		return err
	}
	if err := store.RememberExport(&s.State.Salvaged, collected); err != nil {
		return err
	}
	if err := s.summarize(ctx); err != nil {
		if !s.options.WriteOff || ctx.Err() != nil {
			return err
		}
		s.Operator.Notify(ExportUnreadable{Err: err})
	}

	finished := collected.Where(func(e export.Segment) bool { return s.isFinished(exports, e) })
	s.State.Exports.Forget(finished.IDs())
	if err := s.Store.Save(ctx); err != nil {
		return err
	}
	return finished.MarkSalvaged()
}

// summarize reads the run's directory as 'salvage show' does, and adds the result to the findings.
func (s *salvageRun) summarize(ctx context.Context) error {
	exported, err := export.Open(s.Dir)
	if err != nil {
		return err
	}
	partitions, err := exported.Summarize(ctx)
	if err != nil {
		return err
	}
	findings := s.Store.Findings
	findings.SetExport(s.State.Salvaged, partitions)

	// Lost offset commits are reported but not restored. The output that the consumers produced may have been lost too,
	// and restoring their commits would keep them from processing the input again.
	commits := group.Commits{}
	err = exported.ReadTopic(ctx, group.OffsetsTopic, commits.Add)
	groups := lo.Map(lo.Keys(commits), func(key group.Key, _ int) string { return key.Group })
	findings.LostCommits = slices.Sorted(slices.Values(lo.Union(findings.LostCommits, groups)))
	return err
}

// isFinished reports whether the recovery has completely processed a segment.
func (s *salvageRun) isFinished(exports *exportResult, e export.Segment) bool {
	if isTransactionState(e) {
		return !s.State.Transactions.MayHang
	}
	return s.mayDrop(exports, s.partitionOf(e.Origin))
}
