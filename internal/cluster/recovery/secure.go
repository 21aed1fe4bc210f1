package recovery

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// This file secures lost records: it exports them, and stores where they are before any replica drops them.

// secured is the result of a run's exports.
type secured struct {
	// fresh has the segments that still need processing: from this run, or from an earlier run that did not finish.
	fresh export.Export
	// unexported has the partitions whose replicas and saved files are still the only copies.
	unexported map[kafka.PartitionID]bool
	// problems has the reasons, unless these partitions are written off.
	problems []Problem
}

// export copies the diverged replicas' tails and the saved files. A partition that fails holds up no other.
func (s *salvaging) export(ctx context.Context) (*secured, error) {
	sec := &secured{fresh: s.sources.unreported, unexported: map[kafka.PartitionID]bool{}}
	if s.SkipExport {
		for _, tail := range s.sources.tails {
			sec.unexported[tail.PartitionID] = true
		}
		return sec, nil
	}

	exported, err := export.FromBrokers(ctx, s.client, s.snapshot, s.sources.ranges, s.dir)
	if err := s.addExport(sec, exported, err); err != nil {
		return nil, err
	}
	exported, err = export.FromFiles(ctx, s.sources.files, s.dir)
	if err := s.addExport(sec, exported, err); err != nil {
		return nil, err
	}

	for _, f := range s.sources.files {
		if f.Damage != "" {
			s.failExport(sec, f.Origin, errkind.Integrity.Errorf("%s was exported only in part: %s", f.Path, f.Damage))
		}
	}

	if len(sec.unexported) > 0 || len(sec.fresh.Segments) > len(s.sources.unreported.Segments) {
		s.operator.Notify(Exported{Dir: s.dir, Failed: len(sec.unexported)})
	}
	return sec, nil
}

func (s *salvaging) addExport(sec *secured, exported export.Export, err error) error {
	var failures export.PartitionsError
	if err != nil && !errors.As(err, &failures) {
		return err
	}

	sec.fresh = sec.fresh.With(exported)
	for origin, err := range failures {
		s.failExport(sec, origin, err)
	}
	return nil
}

func (s *salvaging) failExport(sec *secured, origin export.Origin, err error) {
	id := s.partitionOf(origin)
	sec.unexported[id] = true
	if s.options.WriteOff {
		return
	}

	writeOff := advice.Step{Kind: advice.WriteOff}
	if origin.Find(s.snapshot) != nil {
		writeOff.Targets.Partitions = []string{id.Topic}
	}
	err = advice.Errorf("%w. If that cannot be repaired, %s gives up the records that are not exported", err, writeOff)
	sec.problems = append(sec.problems, newProblem(id, err))
}

// mayDrop reports whether the replicas of a partition may drop their lost records.
func (s *salvaging) mayDrop(sec *secured, id kafka.PartitionID) bool {
	return !sec.unexported[id] || s.options.WriteOff
}

// recordLoss stores everything that can no longer be found out once the replicas have dropped their tails.
func (s *salvaging) recordLoss(ctx context.Context, sec *secured) error {
	s.state.UpdateResumeOffsets(s.snapshot, s.store.Settled)
	s.recordTruncations()
	if err := s.state.Exports.Remember(sec.fresh); err != nil {
		return err
	}

	s.store.Findings.WrittenOff = s.store.Findings.WrittenOff || s.options.WriteOff
	s.settle(sec)
	if s.givesUpBrokers() {
		s.giveUpBrokers(sec)
	}
	return s.store.Save(ctx)
}

// recordTruncations stores the truncation offsets of losses that no failover caused, such as when a leader has lost its
// disk.
func (s *salvaging) recordTruncations() {
	var firstLost state.Offsets
	for _, tail := range s.unexplainedTails() {
		if from, reused := s.firstReused(tail); reused {
			s.state.RequireRewind(tail.PartitionID, from)
		}

		firstLost.Lower(tail.PartitionID, tail.From)
		truncatedAt, _ := firstLost.Get(tail.PartitionID)
		s.state.TruncationOffsets.Set(tail.PartitionID, truncatedAt)
		s.state.Epochs.Raise(tail.PartitionID, int64(tail.Epoch))
		s.state.Transactions.MayHang = true
	}
}

// unexplainedTails returns the lost tails that no recorded truncation accounts for.
func (s *salvaging) unexplainedTails() []state.Loss {
	return lo.Reject(s.sources.tails, func(tail state.Loss, _ int) bool { return s.state.Explains(tail) })
}

// firstReused returns the first offset of a tail at which a group could skip a record of the leader. There is none if
// retention has passed the tail, or if an election has already rewound the groups.
//
// An offset gap proves nothing here. The tail ends where its replica stopped fetching, and the leaders may have lost
// much more, even an earlier gap and the records behind it.
func (s *salvaging) firstReused(tail state.Loss) (offset int64, reused bool) {
	t := s.snapshot.Topic(tail.Topic)
	byElection := s.state.Failovers.Explains(t, tail.Partition, tail.Epoch, tail.From)
	if textutil.IsInternal(t.Name) || byElection {
		return 0, false
	}

	offset = s.retained(tail.PartitionID, tail.From)
	return offset, offset < tail.Until
}

// settle marks the saved files that are exported or written off, so that they keep no recovery open.
func (s *salvaging) settle(sec *secured) {
	for _, f := range s.sources.files {
		if !s.mayDrop(sec, s.partitionOf(f.Origin)) {
			continue
		}
		// Replicas of one log have the same records under the same name.
		for broker := range s.snapshot.States {
			s.store.Settled.Add(broker, f.Reported())
		}
	}

	diverged := lo.GroupBy(s.sources.diverged, func(d operate.DivergedReplica) kafka.PartitionID { return d.PartitionID })
	for broker, reported := range s.snapshot.States {
		for _, f := range reported.Saved {
			origin := export.Origin{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Partition}
			id := s.partitionOf(origin)

			// A diverged replica has saved the same records that were read from its log.
			isExported := origin.Find(s.snapshot) != nil && !sec.unexported[id] &&
				slices.ContainsFunc(diverged[id], func(d operate.DivergedReplica) bool { return hasAll(d, f) })

			if isExported || s.options.WriteOff && s.selectsOrigin(origin) {
				s.store.Settled.Add(broker, f)
			}
		}
	}
}

// hasAll reports whether the tail of a diverged replica has all records of a saved file.
func hasAll(d operate.DivergedReplica, f kafka.SavedRecords) bool {
	tail := d.Unshared(d.Observer)
	sameLog := d.Observer.Common.Known && d.Observer.LastEpoch == kafka.Known(f.Epoch)
	return sameLog && tail.From <= f.From && f.Until <= tail.Until
}

// giveUpBrokers stops waiting for the brokers that have not returned, and for the exports on other machines.
func (s *salvaging) giveUpBrokers(sec *secured) {
	awaited := s.state.Awaited(s.snapshot)
	outOfReach := lo.Without(s.state.Exports.Segments(), sec.fresh.IDs()...)

	// Without the lost records, nothing shows whether an offset gap was large enough.
	for p := range health.Partitions(s.snapshot) {
		if offset, truncated := s.state.TruncationOffsets.Get(p.PartitionID()); truncated && lo.Some(p.Replicas, awaited) {
			s.state.Resume.Lower(p.PartitionID(), offset)
		}
	}

	s.state.Brokers = lo.Without(s.state.Brokers, awaited...)
	s.state.WrittenOff = sortedSet(slices.Concat(s.state.WrittenOff, awaited))
	s.state.Exports.Forget(outOfReach)
}
