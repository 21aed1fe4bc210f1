package recovery

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
)

// This file collects the findings of the incident report.

// inDoubtDir is the subdirectory of an export for in-doubt transactions. The new leaders have their records, but may
// have aborted them although the lost site had committed them.
const inDoubtDir = "in-doubt"

// surveyBytes limits how much of a partition's new data is searched for lost records that producers have sent again.
// Retries arrive first, and reading all traffic since the failover would delay the recovery.
const surveyBytes = 4 << 20

func ofApplication(e export.Segment) bool { return !export.IsInternal(e.Topic) }

func ofCoordinator(e export.Segment) bool { return e.Topic == txn.StateTopic }

func (r *run) lossOf(t *kafka.Topic) *state.TopicLoss {
	return r.incident.Add(t.Name, t.EncodedID(), r.state.Began)
}

func (s *salvaging) lossAt(o export.Origin) *state.TopicLoss {
	return s.incident.Add(s.partitionOf(o).Topic, o.TopicID, s.state.Began)
}

// noteReaders records the groups whose commits show that they have read lost records, and the Streams applications.
func (r *run) noteReaders(commits group.Commits, hasReadLost func(id kafka.PartitionID, offset int64) bool) {
	for key, commit := range commits {
		t := r.snapshot.Topic(key.Topic)
		if t == nil || export.IsInternal(t.Name) {
			continue
		}

		if hasReadLost(key.PartitionID, commit.Offset) {
			loss := r.lossOf(t)
			loss.Groups = lo.Union(loss.Groups, []string{key.Group})
		}
		if commit.Transactional {
			r.lossOf(t).AddRepeating(key.Group)
		}
	}

	groups := lo.UniqMap(lo.Keys(commits), func(key group.Key, _ int) string { return key.Group })
	r.incident.Streams = state.StreamsApplications(r.snapshot, lo.Union(r.incident.Streams, groups))
}

// isBeyondTruncation reports whether an offset is past the last record that a partition has kept.
func (r *run) isBeyondTruncation(id kafka.PartitionID, offset int64) bool {
	truncatedAt, truncated := r.state.TruncationOffsets.Get(id)
	return truncated && offset > truncatedAt
}

// noteOffsets records what has become of the lost offsets: gaps, or new records.
func (s *salvaging) noteOffsets() {
	for _, tail := range s.sources.tails {
		for _, gap := range s.leaderLog(tail.PartitionID).Gaps {
			if gap.From < tail.Until && tail.From < gap.Until {
				loss := s.lossOf(s.snapshot.Topic(tail.Topic))
				loss.Gaps = lo.Union(loss.Gaps, []state.Range{{Partition: tail.Partition, OffsetRange: gap}})
			}
		}
	}

	for _, reused := range s.result.Offsets.Reused {
		loss := s.lossOf(s.snapshot.Topic(reused.Topic))
		loss.Reused = lo.Union(loss.Reused, []state.Range{{Partition: reused.Partition, OffsetRange: reused.OffsetRange}})
	}
}

// noteUncheckedOffsets counts lost offsets as reused where the leader's log no longer shows whether a gap covers them.
func (s *salvaging) noteUncheckedOffsets() {
	for _, tail := range s.sources.tails {
		if !slices.Contains(s.result.Offsets.Unchecked, tail.PartitionID) {
			continue
		}

		for _, offsets := range tail.Without(s.leaderLog(tail.PartitionID).Gaps) {
			loss := s.lossOf(s.snapshot.Topic(tail.Topic))
			loss.Reused = lo.Union(loss.Reused, []state.Range{{Partition: tail.Partition, OffsetRange: offsets}})
		}
	}
}

// noteUnrecovered records the lost offsets that are in no export, because they have expired or are written off.
func (s *salvaging) noteUnrecovered() {
	tails := lo.GroupBy(s.sources.tails, func(tail lostTail) kafka.PartitionID { return tail.PartitionID })
	open := s.state.Outstanding(s.snapshot, s.store.Settled)
	returned := lo.Without(s.state.Brokers, open.Awaited...)

	for p := range health.Partitions(s.snapshot) {
		id := p.PartitionID()
		if export.IsInternal(id.Topic) || !s.Selection.Selects(p) {
			continue
		}

		for _, tail := range tails[id] {
			if s.unexported[id] && s.options.WriteOff {
				origin := export.Origin{Topic: id.Topic, TopicID: p.Topic.EncodedID(), Partition: id.Partition}
				s.noteWrittenOff(origin, tail.epoch, tail.OffsetRange)
			}
		}
		if len(tails[id]) > 0 || lo.Some(p.Replicas, returned) {
			s.noteExpired(p, tails[id])
		}
	}
}

// noteExpired records the lost offsets that retention deleted before they could be exported: from the truncation offset
// to the first record that a returned replica still has.
//
// If the leader's log now starts after the truncation offset, a tail that has also expired on the returning replica
// leaves no trace. The end of the range is then unknown.
func (s *salvaging) noteExpired(p health.Partition, tails []lostTail) {
	expired, truncated := s.state.UnknownTail(p.PartitionID(), state.Expired)
	if !truncated || s.incident.Find(p.Topic.Name, p.Topic.EncodedID()).HasRecordAt(p.ID, expired.From) {
		return
	}

	firstLeft := p.Log(p.Leader).Start.Value
	if len(tails) > 0 {
		firstLeft = lo.Min(lo.Map(tails, func(tail lostTail, _ int) int64 { return tail.retainedFrom }))
		expired.Until = kafka.Known(firstLeft)
	}
	if firstLeft > expired.From {
		s.lossOf(p.Topic).AddUnrecovered(expired)
	}
}

func (s *salvaging) noteWrittenOff(origin export.Origin, epoch int32, offsets kafka.OffsetRange) {
	if export.IsInternal(origin.Topic) {
		return
	}

	s.lossAt(origin).AddUnrecovered(state.Unrecovered{
		Partition: origin.Partition,
		Epoch:     epoch,
		From:      offsets.From,
		Until:     kafka.Known(offsets.Until),
		Reason:    state.WrittenOff,
	})
}

// report counts the exported records that the leaders lack, and hands the exports from the recovery to the incident.
func (s *salvaging) report(ctx context.Context) error {
	if err := s.exportInDoubt(ctx); err != nil {
		return err
	}
	if err := s.incident.Exports.Remember(s.fresh); err != nil {
		return err
	}
	s.incident.Coordinators = lo.Union(s.incident.Coordinators, s.fresh.Where(ofCoordinator).IDs())

	if err := s.survey(ctx); err != nil {
		return err
	}

	finished := s.fresh.Where(s.isFinished)
	s.state.Exports.Forget(finished.IDs())
	if err := s.store.Save(ctx); err != nil {
		return err
	}

	// The other directories come from the notes, which are untrusted, so they are only read.
	return finished.Where(func(e export.Segment) bool { return e.Dir() == filepath.Clean(s.dir) }).MarkSalvaged()
}

// survey counts the partitions that have new segments, and those whose counts may have changed since an earlier run.
func (s *salvaging) survey(ctx context.Context) error {
	isFresh := lo.KeyBy(s.fresh.Segments, export.Segment.Key)
	exported := s.reachable().Where(func(e export.Segment) bool {
		loss := s.incident.Find(s.partitionOf(e.Origin).Topic, e.TopicID)
		mayChange := loss != nil && loss.IsUndecided() || s.hasNewDecisions()
		return ofApplication(e) && (lo.HasKey(isFresh, e.Key()) || mayChange)
	})

	options, err := s.replayOptions(ctx, exported)
	if err != nil {
		return err
	}
	options.Known = state.KnownTails(s.incident.Sorted()...)
	options.SurveyBytes = surveyBytes
	options.Reconsider = s.hasNewDecisions()

	results, err := exported.Survey(ctx, s.client, s.snapshot, options)
	for _, r := range results {
		if r.Err != nil {
			s.failExport(r.Origin, r.Err)
		}
	}
	s.recordTails(exported, results, "")
	return err
}

func (s *salvaging) recordTails(exported export.Export, results []export.Result, decision state.Decision) {
	segments := lo.GroupBy(exported.Segments, export.Segment.Key)
	for _, r := range results {
		isAffected := len(r.Tails) > 0 || s.incident.Find(s.partitionOf(r.Origin).Topic, r.TopicID) != nil
		if r.Counted && isAffected {
			ids := export.Export{Segments: segments[r.Key()]}.IDs()
			s.lossAt(r.Origin).Update(r.Partition, ids, r.Tails, decision, s.state.Began)
		}
	}
}

// isFinished reports whether the recovery has no more use for a fresh segment.
func (s *salvaging) isFinished(e export.Segment) bool {
	switch {
	case e.Find(s.snapshot) != nil && e.Topic == group.OffsetsTopic:
		return slices.Contains(s.state.Restored, e.Partition) || s.givesUpTransactions()
	case ofCoordinator(e):
		return !s.state.Needs(state.EndTransactions)
	}
	return s.mayDrop(s.partitionOf(e.Origin))
}

// reachable returns all segments that the run can read.
func (s *salvaging) reachable() export.Export { return s.fresh.With(s.sources.reported) }

// hasNewDecisions reports whether the run has found records that the transaction coordinators have lost.
func (s *salvaging) hasNewDecisions() bool {
	return slices.ContainsFunc(s.fresh.Segments, ofCoordinator)
}

// exportInDoubt exports the leaders' records from the first in-doubt transaction up to the truncation offset. The
// export omits the markers that were written later, so a survey decides these transactions again. The survey finds all
// other exported records already present.
func (s *salvaging) exportInDoubt(ctx context.Context) error {
	isNeeded := len(s.fresh.Segments) > 0 || s.state.Needs(state.ExportContested)

	var ranges []export.Range
	for p := range health.Partitions(s.snapshot) {
		from, inDoubt := s.state.InDoubt.Get(p.PartitionID())
		until, _ := s.state.TruncationOffsets.Get(p.PartitionID())
		if end := p.Log(p.Leader).End; end.Known {
			until = min(until, end.Value) // the leader may have lost more since the truncation
		}
		if inDoubt && from < until && p.HasLeader() && !export.IsInternal(p.Topic.Name) {
			ranges = append(ranges, export.Range{PartitionID: p.PartitionID(), Broker: p.Leader, From: from, Until: until})
		}
	}

	if isNeeded && len(ranges) > 0 && !s.SkipExport {
		dir := filepath.Join(s.dir, inDoubtDir)
		if err := s.addExport(export.FromBrokers(ctx, s.client, s.snapshot, ranges, dir)); err != nil {
			return err
		}
	}

	if !lo.EveryBy(ranges, func(r export.Range) bool { return s.mayDrop(r.PartitionID) }) {
		s.state.Require(state.ExportContested)
	} else if !s.state.Needs(state.EndTransactions) {
		s.state.Complete(state.ExportContested)
	}
	return nil
}

// replayOptions loads the coordinators' decisions about the exported transactions that have no marker.
func (s *salvaging) replayOptions(ctx context.Context, exported export.Export) (export.ReplayOptions, error) {
	var options export.ReplayOptions
	producers := exported.OpenProducers(ctx)
	if len(producers) == 0 {
		return options, nil
	}

	ledger, complete, err := s.transactionSearch(ctx).Ledger(ctx, producers)
	options.Ledger = ledger
	options.LedgerComplete = complete && !s.lacksDecisions()
	return options, err
}

// lacksDecisions reports whether records that the transaction coordinators have lost may be out of this run's reach: on
// a broker that has not returned, in a saved file on another host, or in an export on another machine.
func (s *salvaging) lacksDecisions() bool {
	t := s.snapshot.Topic(txn.StateTopic)
	if t == nil {
		return false
	}

	wanted := slices.Concat(s.incident.Coordinators, s.state.Exports.Segments())
	if !lo.Every(s.reachable().IDs(), wanted) {
		return true
	}

	open := s.state.Outstanding(s.snapshot, s.store.Settled)
	for _, p := range health.PartitionsOf(s.snapshot, t) {
		if _, truncated := s.state.TruncationOffsets.Get(p.PartitionID()); truncated && lo.Some(p.Replicas, open.Awaited) {
			return true
		}
	}
	return slices.ContainsFunc(lo.Flatten(lo.Values(open.Saved)), func(f kafka.SavedRecords) bool {
		return f.Topic == txn.StateTopic
	})
}
