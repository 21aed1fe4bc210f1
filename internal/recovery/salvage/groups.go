package salvage

import (
	"context"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// This file decides on late rewinds, which no hold has protected. See "Late rewinds" in docs/full/recovery.md.

// LateRewind describes one partition of a group that is running, or may have consumed since the loss.
type LateRewind struct {
	group.Key
	// The group may have skipped the new records from SkippedFrom on, and a rewind moves it back there. SkippedUntil is
	// the end of the lost records that were found. It is unknown while brokers are missing.
	SkippedFrom  int64              `json:"skippedFrom"`
	SkippedUntil kafka.Value[int64] `json:"skippedUntil"`
	// Repeated is the number of records between SkippedFrom and the group's commit.
	Repeated int64 `json:"repeated"`
	// Requested is set if the operator has asked for the rewind. Otherwise, the group is left as it is.
	Requested bool `json:"requested"`
}

// requireRewinds schedules a rewind for the lost records that consumers could have read, unless an election has done
// so.
func (s *salvageRun) requireRewinds(ctx context.Context) {
	cleanSince := sync.OnceValue(func() map[kafka.PartitionID]int32 { return s.Client.CleanSince(ctx, s.Snapshot) })
	for _, tail := range s.sources.tails {
		t := s.Snapshot.Topic(tail.Topic)
		from := max(tail.From, s.Snapshot.LeaderLog(tail.PartitionID).Start.Value)
		explained := s.State.Explains(tail) || s.State.Failovers.Explains(t, tail.Partition, tail.Epoch, tail.From)
		rewoundTo, unelected := s.State.Unelected.Get(tail.PartitionID)
		if textutil.IsInternal(t.Name) || explained && from >= rewoundTo || from >= tail.Until {
			continue
		}
		// Clean elections drop only records above the high watermark, which no consumer has seen.
		if epoch, known := cleanSince()[tail.PartitionID]; !known || tail.Epoch < epoch || s.State.QuorumRecovered {
			s.State.RequireRewind(tail.PartitionID, from)
			if unelected {
				s.State.Unelected.Lower(tail.PartitionID, from)
			}
		}
	}
}

// readLostCommits returns the lost commits for the partitions that are rewound to the start of their logs. Other lost
// commits are not used, because they may refer to an earlier topic of the same name, and could make a group skip
// records.
func (s *salvageRun) readLostCommits(ctx context.Context) (group.Commits, error) {
	toStart := map[kafka.PartitionID]bool{}
	late, _ := s.Admission.LateRewinds()
	for id, offset := range late.All() {
		if offset <= s.Snapshot.LeaderLog(id).Start.Value {
			toStart[id] = true
		}
	}
	if len(toStart) == 0 {
		return nil, nil
	}

	// The plan must show these groups, so it cannot wait for the real export, which also reports any failure.
	dir, err := os.MkdirTemp("", "observerctl-commits-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ranges := lo.Filter(s.sources.ranges, func(r export.Range, _ int) bool { return r.Topic == group.OffsetsTopic })
	files := lo.Filter(s.sources.files, func(f export.SavedFile, _ int) bool { return f.Topic == group.OffsetsTopic })
	fromBrokers, _ := export.FromBrokers(ctx, s.Client, s.Snapshot, ranges, dir)
	fromFiles, _ := export.FromFiles(ctx, files, dir)

	commits := group.Commits{}
	all := s.sources.reported.With(s.sources.unreported).With(fromBrokers).With(fromFiles)
	err = all.ReadTopic(ctx, group.OffsetsTopic, commits.Add)
	return lo.PickBy(commits, func(key group.Key, _ group.Commit) bool { return toStart[key.PartitionID] }), err
}

// planRewinds returns the groups that may be rewound now. It lists in [Salvaged.LateRewinds] those that need the
// operator's consent.
func (s *salvageRun) planRewinds(ctx context.Context) (repair group.Repair, allowed []group.Group, err error) {
	late, done := s.Admission.LateRewinds()
	s.result.LateRewinds = nil
	if len(late) == 0 {
		return repair, nil, nil
	}

	repair = group.Repair{Coordinators: group.NewCoordinators(s.Client, s.Snapshot), To: late.Get}
	repair.Lost = s.lostCommits
	groups, err := repair.Plan(ctx, slices.Concat(s.SkipGroups, done))
	logged := sync.OnceValues(func() (group.Commits, error) {
		return group.ReadCommits(ctx, s.Search(s.Snapshot.LeaderOf))
	})
	hasConsumed := func(c group.Change) bool {
		commits, err := logged()
		return c.To < c.From.Value && (err != nil || s.mayHaveConsumed(ctx, c, commits[c.Key]))
	}

	var undecided []string
	for _, g := range groups {
		requested := slices.Contains(s.options.RewindGroups, g.Name)
		isLate := g.NeedsRepair() && (len(g.Members) > 0 || slices.ContainsFunc(g.Changes, hasConsumed))
		if isLate {
			s.result.LateRewinds = append(s.result.LateRewinds, s.describeRewinds(g, late, requested)...)
		}
		g.OnlyIfIdle = !requested
		g.Subscribed = g.Subscribed && g.NeedsRepair() // leave the other groups' commits alone
		if isLate && !requested {
			undecided = append(undecided, g.Name)
		} else {
			allowed = append(allowed, g)
		}
	}
	s.Admission.AwaitDecision(undecided)
	return repair, allowed, err
}

// mayHaveConsumed reports whether a commit can include new records. That is ruled out if it is beyond the end of the
// log, or older than the first new record.
func (s *salvageRun) mayHaveConsumed(ctx context.Context, c group.Change, commit group.Commit) (consumed bool) {
	// The snapshot is older than the commit, so ask the leader where its log ends now.
	log, err := s.Client.OpenLog(ctx, s.Snapshot.Topic(c.Topic), c.Partition, s.Snapshot.LeaderOf(c.PartitionID))
	if err != nil || c.From.Value > log.End {
		return err != nil
	}
	err = log.Read(ctx, c.To, log.End, func(b recordbatch.Batch) error {
		written := b.Header.FirstTimestamp // set by the producer, and so possibly wrong
		isOlder := commit.Time < written && written <= s.Snapshot.BrokerTime().UnixMilli()
		consumed = !isOlder || commit.LeaderEpoch >= b.Header.PartitionLeaderEpoch
		return kafka.ErrStopReading
	})
	return consumed || err != nil
}

func (s *salvageRun) describeRewinds(g group.Group, late state.Offsets, requested bool) []LateRewind {
	return lo.Map(slices.SortedFunc(maps.Keys(g.Affected), group.Key.Compare), func(key group.Key, _ int) LateRewind {
		from, _ := late.Get(key.PartitionID)
		until, found := s.lostUntil.Get(key.PartitionID)
		log := s.Snapshot.LeaderLog(key.PartitionID)
		return LateRewind{
			Key:          key,
			SkippedFrom:  from,
			SkippedUntil: kafka.Value[int64]{Value: until, Known: found},
			Repeated:     max(0, min(g.Affected[key].Offset, log.End.Value)-max(from, log.Start.Value)),
			Requested:    requested,
		}
	})
}

// repairGroups rewinds the groups that the plan has shown, provided that this is still allowed.
func (s *salvageRun) repairGroups(ctx context.Context, shown []string) error {
	if late, _ := s.Admission.LateRewinds(); len(late) == 0 {
		return nil
	}
	repair, groups, err := s.planRewinds(ctx)
	if err != nil {
		return err
	}
	unplanned, groups := lo.FilterReject(groups, func(g group.Group, _ int) bool {
		return g.NeedsRepair() && !slices.Contains(shown, g.Name)
	})
	outcome, err := s.Rewind(ctx, repair, groups)
	if err != nil {
		return err
	}

	s.Admission.FinishLate(slices.Concat(outcome.Done, s.SkipGroups), outcome.IsComplete() && len(unplanned) == 0)
	// Store the progress even after an interruption, so that the next run does not ask for the same rewinds again.
	return s.Store.Save(context.WithoutCancel(ctx))
}
