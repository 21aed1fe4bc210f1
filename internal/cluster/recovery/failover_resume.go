package recovery

import (
	"context"
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// concludeElections reports the resume offsets of the elected partitions, and rolls back the temporary settings.
func (f *failover) concludeElections(ctx context.Context) error {
	s, err := f.client.Snapshot(ctx)
	if err != nil {
		return err
	}

	hasNoConsumers := func(id kafka.PartitionID, _ int64) bool {
		return s.Partition(id.Topic, id.Partition) == nil || textutil.IsInternal(id.Topic)
	}
	f.state.Rewinds.Held.DeleteFunc(hasNoConsumers)
	f.state.Rewinds.Late.DeleteFunc(hasNoConsumers)
	f.state.Resume.DeleteFunc(hasNoConsumers)

	f.result.Resume = f.resumeOffsets(s)
	for id, offset := range f.result.Resume.All() {
		f.state.Resume.Lower(id, offset)
	}
	f.operator.Notify(ResumeOffsets{Offsets: f.result.Resume})

	if !f.plan.supersedes(f.state.Running) && f.failoverHasCandidates(s) {
		return f.rollBack(ctx, onlyRoles)
	}
	return f.rollBack(ctx, everything)
}

// resumeOffsets returns the first offset at which each new leader may differ from what consumers have read. It omits
// Kafka's internal topics.
func (f *failover) resumeOffsets(s *kafka.Snapshot) (resume state.Offsets) {
	firstLost := state.FirstLostOffsets(f.plan.before, f.store.Settled)
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		truncatedAt, truncated := f.state.TruncationOffsets.Get(id)
		_, electedNow := f.plan.winners[id]
		electedEarlier := f.plan.resuming && truncated && !slices.Contains(f.state.Brokers, p.Leader)
		if !electedNow && !electedEarlier || textutil.IsInternal(t.Name) {
			continue
		}

		// If the winner never followed the leader of an earlier election, the two logs differ from that election's offset
		// on, which may be below the winner's log end offset.
		epoch, _ := f.state.Epochs.Get(id)
		resume.Set(id, min(truncatedAt, f.state.Failovers.LostFrom(t, p.ID, int32(epoch))))
		if offset, found := f.state.Resume.Get(id); found {
			resume.Lower(id, offset)
		}

		// If an interrupted run planned the election, Kafka may since have elected a replica with a shorter log.
		if offset, found := firstLost.Get(id); found && !electedNow {
			resume.Lower(id, offset)
		}
	}
	return resume
}
