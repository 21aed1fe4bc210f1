package recovery

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/textutil"
)

// A coordinator acknowledges a commit before it sends the markers. If it then loses the commit, the transaction is
// aborted even in a partition that has lost nothing. This file follows such interrupted transactions.

// noteInterrupted remembers a transaction, unless the in-doubt range of a truncated partition has its records.
func (r *run) noteInterrupted(t txn.Transaction) {
	truncatedAt, truncated := r.state.TruncationOffsets.Get(t.PartitionID)
	isInRange := truncated && t.FirstOffset < truncatedAt && !textutil.IsInternal(t.Topic)
	if isInRange || r.isNotedAsInterrupted(t) {
		return
	}

	noted := state.Interrupted{Transaction: t, Incident: r.incident.Number}
	r.state.Transactions.Interrupted = append(r.state.Transactions.Interrupted, noted)
	// Retention and compaction remove aborted records, so the export must not wait for the lost site.
	r.state.Transactions.Contested = r.state.Transactions.Contested || !textutil.IsInternal(t.Topic)
}

func (r *run) isNotedAsInterrupted(t txn.Transaction) bool {
	return slices.ContainsFunc(r.state.Transactions.Interrupted, func(noted state.Interrupted) bool { return noted.Is(t) })
}

// findLostCommits returns the partitions of applications whose commits a coordinator may have lost without an election.
// An election finds the interrupted transactions open, because it searches before their coordinator runs again. After
// any other loss, a timeout or a restarted producer can abort them first.
func (s *salvaging) findLostCommits(ctx context.Context, sec *secured) ([]kafka.PartitionID, error) {
	var inDoubt []kafka.PartitionID
	for _, seen := range s.coordinatorLosses() {
		if s.state.Failovers.Explains(s.snapshot.Topic(seen.Topic), seen.Partition, seen.Epoch, seen.From) {
			continue
		}

		lost := sec.fresh.Where(func(e export.Segment) bool { return s.partitionOf(e.Origin) == seen.PartitionID })
		readLost := func(visit func(recordbatch.Batch) error) error { return lost.ReadTopic(ctx, txn.StateTopic, visit) }
		found, err := s.search(s.leaderOf).FindLostCommits(ctx, seen.PartitionID, seen.From, readLost)
		if err != nil {
			return nil, err
		}
		inDoubt = lo.Union(inDoubt, found)
	}
	return s.reportable(inDoubt), nil
}

// noteRegainedCommits is like [salvaging.findLostCommits], for the lost records that an election brings back. No
// salvage will export them.
func (e *election) noteRegainedCommits(ctx context.Context) error {
	for _, planned := range e.possible {
		from, hasDiverged := e.snapshot.DivergedAt(planned.PartitionID, planned.Logs[0])
		if planned.Topic != txn.StateTopic || !hasDiverged {
			continue
		}

		inDoubt, err := e.search(e.futureLeader).FindRegainedCommits(ctx, planned.PartitionID, from)
		if err != nil {
			return err
		}
		e.incident.AddUnknownOutcomes(e.snapshot, e.reportable(inDoubt))
	}
	return nil
}

// reportable returns the partitions that still exist, and belong to applications.
func (r *run) reportable(ids []kafka.PartitionID) []kafka.PartitionID {
	return lo.Filter(ids, func(id kafka.PartitionID, _ int) bool {
		return r.snapshot.Partition(id.Topic, id.Partition) != nil && !textutil.IsInternal(id.Topic)
	})
}

// coordinatorLosses returns the lost tails of the transaction coordinators that the run exports or writes off.
func (s *salvaging) coordinatorLosses() []state.Sighting {
	all := lo.Map(s.sources.tails, func(tail lostTail, _ int) state.Sighting { return tail.sighting() })
	if s.options.WriteOff { // it also settles the saved files on other hosts
		all = append(all, state.Sightings(s.snapshot, s.store.Settled)...)
	}

	return lo.Filter(lo.Uniq(all), func(seen state.Sighting, _ int) bool {
		return seen.Topic == txn.StateTopic && s.Selection.HasPartition(seen.PartitionID)
	})
}

// exportInterrupted exports the interrupted transactions that have been aborted, so that a survey decides them again.
// It forgets the committed ones. finished is false if a later run has to try again.
func (s *salvaging) exportInterrupted(ctx context.Context, sec *secured) (finished bool, err error) {
	// A producer has one open transaction per partition and incident, so a segment needs no markers between them.
	type segment struct {
		kafka.PartitionID
		incident int
	}
	aborted := map[segment][]txn.Ended{}
	var commits []txn.Transaction
	var committed []state.Interrupted
	finished = true

	for _, t := range s.state.Transactions.Interrupted {
		if s.snapshot.Topic(t.Topic) == nil {
			continue
		}

		end, err := s.search(s.leaderOf).FindEnd(ctx, t.Transaction)
		switch {
		case err != nil:
			s.failExport(sec, export.NewOrigin(s.snapshot, s.snapshot.Topic(t.Topic), t.Partition), err)
			finished = false
		case end.Outcome == txn.Ongoing:
			finished = false
		case end.Outcome == txn.Committed:
			committed = append(committed, t)
		case end.Outcome == txn.Unknown: // unless an earlier run has exported it, the loss stays unknown
		case t.Topic == group.OffsetsTopic:
			commits = append(commits, t.Transaction)
		case !textutil.IsInternal(t.Topic):
			key := segment{PartitionID: t.PartitionID, incident: t.Incident}
			aborted[key] = append(aborted[key], end)
		}
	}
	s.state.Transactions.Interrupted = lo.Without(s.state.Transactions.Interrupted, committed...)

	if len(aborted) > 0 && !s.SkipExport {
		dir := filepath.Join(s.dir, inDoubtDir)
		exported, err := export.FromInterrupted(ctx, s.client, s.snapshot, lo.Values(aborted), dir)
		finished = finished && err == nil
		if err := s.addExport(sec, exported, err); err != nil {
			return false, err
		}
	}
	return finished || s.givesUpBrokers(), s.noteAbortedCommits(ctx, sec, commits)
}

// noteAbortedCommits names the groups whose offsets were in aborted transactions that may have been committed. It does
// not wait for the lost site, because compaction can remove these records first.
func (s *salvaging) noteAbortedCommits(ctx context.Context, sec *secured, aborted []txn.Transaction) error {
	if len(aborted) == 0 {
		return nil
	}

	search := s.transactionSearch(ctx, sec)
	producers := lo.Map(aborted, func(t txn.Transaction, _ int) int64 { return t.ProducerID })
	ledger, complete, err := search.Ledger(ctx, producers)
	if err != nil {
		return err
	}
	complete = complete && !s.options.WriteOff && !s.lacksDecisions(sec) && s.incident.HasAllDecisions(s.snapshot, s.state)

	commits := group.Commits{}
	for _, t := range aborted {
		uncommitted, err := search.RulesOutCommit(ctx, ledger, t)
		if err != nil {
			return err
		}
		if uncommitted && complete {
			continue
		}
		if err := search.ReadTransaction(ctx, t, commits.Add); err != nil {
			return err
		}
	}
	s.noteCommits(commits)

	// A later incident must not name the groups again.
	isDone := func(t state.Interrupted) bool { return slices.ContainsFunc(aborted, t.Is) }
	s.state.Transactions.Interrupted = slices.DeleteFunc(s.state.Transactions.Interrupted, isDone)
	return nil
}
