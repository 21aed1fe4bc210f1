package recovery

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/textutil"
)

// This file collects the findings of the incident report.

// inDoubtDir is the subdirectory of an export for in-doubt transactions. The new leaders have their records, but may
// have aborted them although the lost site had committed them.
const inDoubtDir = "in-doubt"

// surveyBytes limits how much of a partition's new data is searched for lost records that producers have sent again.
// Retries arrive first, and reading all traffic since the failover would delay the recovery.
const surveyBytes = 4 << 20

func ofApplication(e export.Segment) bool { return !textutil.IsInternal(e.Topic) }

func ofCoordinator(e export.Segment) bool { return e.Topic == txn.StateTopic }

func (r *run) lossOf(t *kafka.Topic) *state.TopicLoss {
	return r.incident.Add(r.snapshot, t.Name, t.EncodedID())
}

// lossAt returns the loss that a record belongs to.
func (s *salvaging) lossAt(o export.Origin, epoch int32, offset int64) *state.TopicLoss {
	o.Topic = s.partitionOf(o).Topic
	return s.incident.Owner(s.snapshot, o, epoch, offset)
}

func (s *salvaging) historyOf(o export.Origin) state.History {
	return s.incident.Find(s.partitionOf(o).Topic, o.TopicID)
}

// noteIncident adds the planned elections to the incident.
func (e *election) noteIncident(stored *state.State, incident *state.Incident) {
	if len(e.possible) > 0 {
		incident.NoteOutage(e.snapshot, stored, e.store.Settled)
	}
	for _, planned := range e.possible {
		t := e.snapshot.Topic(planned.Topic)
		incident.Find(t.Name, t.EncodedID()).Recount(planned.Partition, planned.Logs[0])

		from, hasDiverged := e.snapshot.DivergedAt(planned.PartitionID, planned.Logs[0])
		if hasDiverged && !textutil.IsInternal(t.Name) {
			loss := incident.Add(e.snapshot, t.Name, t.EncodedID())
			tail := kafka.OffsetRange{From: from, Until: planned.Logs[0].End.Value}
			loss.Reused = lo.Union(loss.Reused, []state.Range{{Partition: planned.Partition, OffsetRange: tail}})
		}
	}

	incident.Offline = lo.Union(incident.Offline, e.offline())
	for _, topic := range e.tiered() {
		incident.Add(e.snapshot, topic, e.snapshot.Topic(topic).EncodedID())
	}
}

// noteLostCommits names the groups that have lost commits. No commit is restored: the work behind it may be lost too,
// and it does not say which topic of that name it was for.
func (s *salvaging) noteLostCommits(ctx context.Context, sec *secured) error {
	commits := group.Commits{}
	if err := sec.fresh.ReadTopic(ctx, group.OffsetsTopic, commits.Add); err != nil {
		return err
	}

	s.noteCommits(commits)
	return nil
}

func (s *salvaging) noteCommits(commits group.Commits) {
	s.noteReaders(commits, s.state.TruncationOffsets.IsBefore)
	for key := range commits {
		if t := s.snapshot.Topic(key.Topic); t != nil && !textutil.IsInternal(t.Name) {
			loss := s.lossOf(t)
			loss.LostCommits = lo.Union(loss.LostCommits, []string{key.Group})
		}
	}
}

// noteReaders records the groups whose commits show that they have read lost records, and the Streams applications.
func (r *run) noteReaders(commits group.Commits, hasReadLost func(id kafka.PartitionID, offset int64) bool) {
	for key, commit := range commits {
		t := r.snapshot.Topic(key.Topic)
		if t == nil || textutil.IsInternal(t.Name) {
			continue
		}

		if hasReadLost(key.PartitionID, commit.Offset) {
			loss := r.lossOf(t)
			loss.Groups = lo.Union(loss.Groups, []string{key.Group})
		}
		if commit.Transactional {
			loss := r.lossOf(t)
			loss.Repeating = lo.Union(loss.Repeating, []string{key.Group})
		}
	}

	groups := lo.Uniq(lo.Map(lo.Keys(commits), func(key group.Key, _ int) string { return key.Group }))
	r.incident.Streams = state.StreamsApplications(r.snapshot, lo.Union(r.incident.Streams, groups))
}

// noteOffsets records what has become of the lost offsets. They count as reused unless a known gap covers them.
func (s *salvaging) noteOffsets() {
	for _, tail := range s.sources.tails {
		if textutil.IsInternal(tail.Topic) {
			continue
		}

		loss := s.lossAt(export.NewOrigin(s.snapshot, s.snapshot.Topic(tail.Topic), tail.Partition), tail.epoch, tail.From)
		gaps := leaderLog(s.snapshot, tail.PartitionID).Gaps
		for _, gap := range gaps {
			if gap.From < tail.Until && tail.From < gap.Until {
				loss.Gaps = lo.Union(loss.Gaps, []state.Range{{Partition: tail.Partition, OffsetRange: gap}})
			}
		}

		known := lo.FilterMap(loss.Gaps, func(gap state.Range, _ int) (kafka.OffsetRange, bool) {
			return gap.OffsetRange, gap.Partition == tail.Partition
		})
		for _, offsets := range tail.Without(known) {
			loss.Reused = lo.Union(loss.Reused, []state.Range{{Partition: tail.Partition, OffsetRange: offsets}})
		}
	}
}

// noteUnrecovered records the lost offsets that are in no export, because they have expired or are written off.
func (s *salvaging) noteUnrecovered(sec *secured) {
	tails := lo.GroupBy(s.sources.tails, func(tail lostTail) kafka.PartitionID { return tail.PartitionID })
	open := s.state.Outstanding(s.snapshot, s.store.Settled)
	returned := lo.Without(s.state.Brokers, open.Awaited...)

	for p := range health.Partitions(s.snapshot) {
		id := p.PartitionID()
		if !s.Selection.Selects(p) {
			continue
		}

		for _, tail := range tails[id] {
			if sec.unexported[id] && s.options.WriteOff {
				origin := export.Origin{Topic: id.Topic, TopicID: p.Topic.EncodedID(), Partition: id.Partition}
				s.noteWrittenOff(origin, tail.epoch, tail.OffsetRange)
			}
		}
		hasSource := len(tails[id]) > 0 || lo.Some(p.Replicas, returned)
		if hasSource && !textutil.IsInternal(id.Topic) {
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
		firstLeft = slices.Min(lo.Map(tails, func(tail lostTail, _ int) int64 { return tail.retainedFrom }))
		expired.Until = kafka.Known(firstLeft)
	}
	if firstLeft > expired.From {
		s.lossOf(p.Topic).AddUnrecovered(expired)
	}
}

func (s *salvaging) noteWrittenOff(origin export.Origin, epoch int32, offsets kafka.OffsetRange) {
	if origin.Topic == txn.StateTopic {
		s.incident.WriteOffDecisions(s.snapshot, s.state)
	}
	if textutil.IsInternal(origin.Topic) {
		return
	}

	s.lossAt(origin, epoch, offsets.From).AddUnrecovered(state.Unrecovered{
		Partition: origin.Partition,
		Epoch:     epoch,
		From:      offsets.From,
		Until:     kafka.Known(offsets.Until),
		Reason:    state.WrittenOff,
	})
}

// report counts the exported records that the leaders lack, and hands the exports from the recovery to the incident.
// It returns the exports with those of the in-doubt transactions.
func (s *salvaging) report(ctx context.Context, before *secured) (*secured, error) {
	sec := &secured{fresh: before.fresh, unexported: maps.Clone(before.unexported), problems: before.problems}
	if err := s.noteLostCommits(ctx, sec); err != nil {
		return nil, err
	}
	if err := s.exportInDoubt(ctx, sec); err != nil {
		return nil, err
	}
	if err := s.incident.Exports.Remember(sec.fresh); err != nil {
		return nil, err
	}
	s.incident.Coordinators = lo.Union(s.incident.Coordinators, sec.fresh.Where(ofCoordinator).IDs())

	results, err := s.survey(ctx, sec)
	if err != nil {
		return nil, err
	}
	if s.doubtBeginnings(results) {
		return s.report(ctx, sec)
	}

	finished := sec.fresh.Where(func(e export.Segment) bool { return s.isFinished(sec, e) })
	s.state.Exports.Forget(finished.IDs())
	if err := s.store.Save(ctx); err != nil {
		return nil, err
	}

	// The other directories come from the notes, which are untrusted, so they are only read.
	return sec, finished.Where(func(e export.Segment) bool { return e.Dir() == filepath.Clean(s.dir) }).MarkSalvaged()
}

// survey counts the partitions that have new segments, and those whose counts may have changed since an earlier run.
func (s *salvaging) survey(ctx context.Context, sec *secured) ([]export.Result, error) {
	isFresh := lo.KeyBy(sec.fresh.Segments, export.Segment.Key)
	exported := s.reachable(sec).Where(func(e export.Segment) bool {
		mayChange := slices.ContainsFunc(s.historyOf(e.Origin), (*state.TopicLoss).IsUndecided) || s.hasNewDecisions(sec)
		return ofApplication(e) && (lo.HasKey(isFresh, e.Key()) || mayChange)
	})

	evidence, err := s.evidence(ctx, sec, exported, s.incident.Sorted())
	if err != nil {
		return nil, err
	}
	if s.hasNewDecisions(sec) {
		evidence.Reconsider = state.KnownTails(slices.DeleteFunc(s.incident.Sorted(), s.isPast)...)
	}

	results, err := exported.Survey(ctx, s.client, s.snapshot, evidence, surveyBytes)
	for _, r := range results {
		if r.Err != nil {
			s.failExport(sec, r.Origin, r.Err)
		}
	}
	s.recordTails(exported, results, nil)
	return results, err
}

// isPast reports whether a loss is from before both this recovery and the latest incident. Its offsets and producer
// epochs have been used again since, so new findings about transactions do not apply to it.
func (s *salvaging) isPast(loss *state.TopicLoss) bool {
	return loss.Incident < s.incident.Number && loss.Since.Before(s.state.Began)
}

// doubtBeginnings marks the transactions as in doubt of which a leader has lost the commit, and has aborted the
// beginning before any run saw it. It reports whether there are new ones, whose beginnings are in no export yet.
func (s *salvaging) doubtBeginnings(results []export.Result) (found bool) {
	for _, r := range results {
		id := s.partitionOf(r.Origin)
		exportedFrom, inDoubt := s.state.Transactions.InDoubt.Get(id)
		if !inDoubt {
			exportedFrom, _ = s.state.TruncationOffsets.Get(id)
		}

		for _, tail := range r.Tails {
			beginsEarlier := r.Spanning > 0 && tail.From < exportedFrom && tail.Until >= exportedFrom
			if beginsEarlier && !tail.Interrupted && !s.isPast(s.lossAt(r.Origin, tail.Epoch, tail.Until-1)) {
				s.state.Transactions.InDoubt.Lower(id, tail.From)
				found = true
			}
		}
	}
	return found
}

// recordTails hands each counted tail to the incident that has lost it. decided has what was carried out on a loss.
func (s *salvaging) recordTails(
	exported export.Export, results []export.Result, decided map[*state.TopicLoss]state.Decision,
) {
	segments := lo.GroupBy(exported.Segments, export.Segment.Key)
	for _, r := range results {
		if !r.Counted {
			continue
		}

		ids := export.Export{Segments: segments[r.Key()]}.IDs()
		origin := r.Origin
		origin.Topic = s.partitionOf(origin).Topic
		tails := lo.GroupBy(r.Tails, func(t export.Tail) *state.TopicLoss {
			return s.incident.OwnerOfTail(s.snapshot, origin, t)
		})
		for _, loss := range s.historyOf(r.Origin) {
			loss.Update(r.Partition, ids, tails[loss], decided[loss])
		}
	}
}

// isFinished reports whether the recovery has no more use for a fresh segment.
func (s *salvaging) isFinished(sec *secured, e export.Segment) bool {
	if ofCoordinator(e) {
		return !s.state.Transactions.MayHang
	}
	return s.mayDrop(sec, s.partitionOf(e.Origin))
}

// reachable returns all segments that the run can read.
func (s *salvaging) reachable(sec *secured) export.Export { return sec.fresh.With(s.sources.reported) }

// hasNewDecisions reports whether the run has found records that the transaction coordinators have lost.
func (s *salvaging) hasNewDecisions(sec *secured) bool {
	return slices.ContainsFunc(sec.fresh.Segments, ofCoordinator)
}

// inDoubtRanges returns the leaders' offsets from the first in-doubt transaction to the last record from before the
// loss. That record is beyond the truncation offset if the leader had diverged from its predecessor.
func (s *salvaging) inDoubtRanges(ctx context.Context) (ranges []export.Range, err error) {
	for p := range health.Partitions(s.snapshot) {
		id := p.PartitionID()
		from, inDoubt := s.state.Transactions.InDoubt.Get(id)
		epoch, truncated := s.state.Epochs.Get(id)
		if !inDoubt || !truncated || !p.HasLeader() || textutil.IsInternal(id.Topic) {
			continue
		}

		until, err := s.client.LeaderEpochEnd(ctx, p.Leader, id, int32(epoch))
		if err != nil {
			return nil, fmt.Errorf("find the end of leader epoch %d in %s: %w", epoch, id, err)
		}
		if from < until {
			ranges = append(ranges, export.Range{PartitionID: id, Broker: p.Leader, From: from, Until: until})
		}
	}
	return ranges, nil
}

// exportInDoubt exports the in-doubt transactions without the markers that were written after the loss, so that a
// survey decides them again. The survey finds all other exported records already present.
func (s *salvaging) exportInDoubt(ctx context.Context, sec *secured) error {
	isNeeded := len(sec.fresh.Segments) > 0 || s.state.Transactions.Contested

	ranges, err := s.inDoubtRanges(ctx)
	if err != nil {
		return err
	}

	if isNeeded && len(ranges) > 0 && !s.SkipExport {
		dir := filepath.Join(s.dir, inDoubtDir)
		exported, err := export.FromBrokers(ctx, s.client, s.snapshot, ranges, dir)
		if err := s.addExport(sec, exported, err); err != nil {
			return err
		}
	}

	finished, err := s.exportInterrupted(ctx, sec)
	if err != nil {
		return err
	}

	if !finished || !lo.EveryBy(ranges, func(r export.Range) bool { return s.mayDrop(sec, r.PartitionID) }) {
		s.state.Transactions.Contested = true
	} else if !s.state.Transactions.MayHang {
		s.state.Transactions.Contested = false
	}
	return nil
}

// evidence returns what earlier runs know about the losses, and the coordinators' decisions about the exported
// transactions that have no marker.
func (s *salvaging) evidence(
	ctx context.Context, sec *secured, exported export.Export, losses []*state.TopicLoss,
) (export.Evidence, error) {
	evidence := export.Evidence{Known: state.KnownTails(losses...)}
	producers := exported.OpenProducers(ctx)
	if len(producers) == 0 {
		return evidence, nil
	}

	ledger, complete, err := s.transactionSearch(ctx, sec).Ledger(ctx, producers)
	evidence.Ledger = ledger
	evidence.LedgerComplete = complete && !s.lacksDecisions(sec)
	return evidence, err
}

// lacksDecisions reports whether records that the transaction coordinators have lost may be out of this run's reach: on
// a broker that has not returned, in a saved file on another host, or in an export on another machine.
func (s *salvaging) lacksDecisions(sec *secured) bool {
	t := s.snapshot.Topic(txn.StateTopic)
	if t == nil {
		return false
	}

	wanted := slices.Concat(s.incident.Coordinators, s.state.Exports.Segments())
	if !lo.Every(s.reachable(sec).IDs(), wanted) {
		return true
	}

	open := s.state.Outstanding(s.snapshot, s.store.Settled)
	for _, p := range health.PartitionsOf(s.snapshot, t) {
		if _, truncated := s.state.TruncationOffsets.Get(p.PartitionID()); truncated && lo.Some(p.Replicas, open.Awaited) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Concat(lo.Values(open.Saved)...), func(f kafka.SavedRecords) bool {
		return f.Topic == txn.StateTopic
	})
}
