package store

import (
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// Admission is the state machine that decides when clients may continue after a loss of records. It consists of the
// hold, which makes the brokers keep clients waiting, and of the rewinds of consumer groups, which depend on the hold.
// A transition takes effect with the next write of the [Store].
//
// A failover passes through these states. The last column is what the next run does after a kill.
//
//	state              entered by      clients that wait                      the next run
//	idle                               none                                   has nothing to finish
//	held               HoldClients     readers of the elected partitions,     makes all planned rewinds
//	                                   affected groups, producers, markers
//	groups admitted    AdmitGroups     readers, producers, markers, and       rewinds only the waiting groups
//	                                   groups that wait for a transaction
//	markers admitted   AdmitMarkers    producers, and the waiting groups      does the same
//	idle               AdmitAll        none
//
// [Admission.PlanRewind] precedes these, and [Admission.HoldGroups] and [Admission.HoldProducers] add the clients that
// are found on the way. [Admission.AdmitReads] happens at any time between AdmitGroups and the end, and is the only
// transition that may be called concurrently with others.
//
// A planned rewind repeats no new record, because no consumer can have read one. If the hold ends before the rewind is
// made, it becomes a late rewind, which may repeat any number of them; see [Admission.NoticeExpiry] and
// [Admission.Abandon]. Only a salvage makes late rewinds, and they remain until [Admission.FinishLate].
type Admission struct {
	rewinds *state.Rewinds
	// hold is stored under its own keys, which the brokers read.
	hold *hold
}

// Planning returns an admission that can only plan rewinds, for a state that may be a mere copy.
func Planning(s *state.State) *Admission { return &Admission{rewinds: &s.Rewinds} }

// Planned returns the offset to which a failover is going to rewind the groups of a partition, if any. For Kafka's
// internal topics, it only marks an election.
func (a *Admission) Planned(id kafka.PartitionID) (int64, bool) { return a.rewinds.Planned.Get(id) }

// HasPlanned reports whether any repair depends on the hold.
func (a *Admission) HasPlanned() bool { return len(a.rewinds.Planned) > 0 }

// PlannedRewinds returns the planned rewinds, without Kafka's internal topics.
func (a *Admission) PlannedRewinds() state.Offsets {
	return lo.PickBy(a.rewinds.Planned, func(topic string, _ map[int32]int64) bool { return !textutil.IsInternal(topic) })
}

// IsDue reports whether a group has yet to get the planned rewinds. A group that was admitted has read new records
// since, and must not be rewound again.
func (a *Admission) IsDue(name string) bool {
	return !a.rewinds.Admitted || slices.Contains(a.rewinds.Waiting, name)
}

// Waiting returns the groups whose rewinds wait for the end of a transaction.
func (a *Admission) Waiting() []string { return a.rewinds.Waiting }

// LateRewinds returns the late rewinds, and the groups that need none of them.
func (a *Admission) LateRewinds() (to state.Offsets, done []string) {
	return a.rewinds.Late, a.rewinds.Done
}

// Hold returns a copy of the hold.
func (a *Admission) Hold() (copied state.Hold) {
	a.hold.locked(func(h state.Hold) { copied = maps.Clone(h) })
	return copied
}

// PlanRewind plans to rewind the groups that have read a partition beyond an offset.
func (a *Admission) PlanRewind(id kafka.PartitionID, offset int64) {
	a.rewinds.Planned.Lower(id, offset)
}

// PlanElection is like [Admission.PlanRewind], for the log end offset of a new leader.
func (a *Admission) PlanElection(id kafka.PartitionID, end int64) {
	if _, isPlanned := a.Planned(id); isPlanned {
		a.rewinds.Reelected = true
	}
	a.PlanRewind(id, end)
}

// CancelElections drops the planned rewinds whose elections were never made. It keeps all if a partition has had two
// elections, because the earlier one may have been made.
func (a *Admission) CancelElections(wasNotMade func(id kafka.PartitionID, offset int64) bool) {
	if !a.rewinds.Reelected {
		a.rewinds.Planned.DeleteFunc(wasNotMade)
	}
}

// Restart prepares for further elections. If an interrupted run has admitted the groups, its rewinds cannot be combined
// with new ones. Restart then makes those of the waiting groups late, and reports whether there were any.
func (a *Admission) Restart() (postponed bool) {
	if a.rewinds.Admitted {
		postponed = len(a.rewinds.Waiting) > 0
		a.postponeRest()
	}
	return postponed
}

// HoldClients holds the readers of the partitions, the given producers, and the markers of the open transactions.
func (a *Admission) HoldClients(
	s *kafka.Snapshot, partitions []kafka.PartitionID, producers []txn.Producer, open []txn.Open,
) {
	a.hold.locked(func(h state.Hold) {
		h.Add(state.RunningRepairs, "failover")
		h.AddPartitions(s, partitions)
		h.Add(state.HeldTransactionalIDs, txn.IDs(producers)...)
		h.Add(state.HeldMarkers, lo.Map(open, func(o txn.Open, _ int) string { return fmt.Sprint(o.ProducerID) })...)
	})
}

// HoldProducers holds producers that are about to be fenced, unless their whole coordinator is held.
func (a *Admission) HoldProducers(producers []txn.Producer) {
	a.hold.locked(func(h state.Hold) {
		isHeld := func(p txn.Producer, _ int) bool { return h.HasPartition(p.PartitionID) }
		h.Add(state.HeldTransactionalIDs, txn.IDs(lo.Reject(producers, isHeld))...)
	})
}

// HoldMarkers holds the markers of producers.
func (a *Admission) HoldMarkers(producers []txn.Producer) {
	a.hold.locked(func(h state.Hold) {
		h.Add(state.HeldMarkers, lo.Map(producers, func(p txn.Producer, _ int) string { return fmt.Sprint(p.ProducerID) })...)
	})
}

// HoldGroups holds groups that are about to be rewound, and guards them against the commits of former members.
func (a *Admission) HoldGroups(groups []group.Group) {
	mayCommitLate := func(g group.Group, _ int) bool { return g.MayCommitLate() }
	a.hold.locked(func(h state.Hold) {
		h.Add(state.HeldGroups, group.Names(groups)...)
		h.Add(state.EvictedGroups, group.Names(lo.Filter(groups, mayCommitLate))...)
	})
}

// AdmitGroups admits all groups but those that must wait for a transaction.
func (a *Admission) AdmitGroups(s *kafka.Snapshot, waiting []string) {
	if a.HasPlanned() { // otherwise the hold has expired, and a salvage decides about the rewinds
		a.rewinds.Admitted, a.rewinds.Waiting = true, waiting
	}
	a.hold.locked(func(h state.Hold) {
		h.RemoveTopic(s.Topic(group.OffsetsTopic)) // this has held all groups of the elected coordinators
		delete(h, state.HeldGroups)
		h.Add(state.HeldGroups, a.rewinds.Waiting...)
	})
}

// AdmitReads lets consumers fetch again. The given groups have all their members back, and need no guard any more.
func (a *Admission) AdmitReads(s *kafka.Snapshot, rejoined []string) {
	a.hold.locked(func(h state.Hold) {
		h.Remove(state.EvictedGroups, rejoined...)
		h.KeepOnlyTopic(s.Topic(txn.StateTopic))
	})
}

// AdmitMarkers lets the coordinators write their markers again.
func (a *Admission) AdmitMarkers() { a.release(state.HeldMarkers) }

// AdmitProducers admits the transactional producers, and the markers of their transactions.
func (a *Admission) AdmitProducers(s *kafka.Snapshot) {
	a.hold.locked(func(h state.Hold) { h.RemoveTopic(s.Topic(txn.StateTopic)) })
	a.release(state.HeldTransactionalIDs, state.HeldMarkers)
}

// AdmitAll admits the remaining groups, and forgets the planned rewinds. It follows [Admission.AdmitProducers].
func (a *Admission) AdmitAll() {
	a.forgetPlanned()
	a.release(state.HeldGroups, state.RunningRepairs)
}

// Postpone adds the planned rewinds to the late ones, after they could be made only for the given groups.
func (a *Admission) Postpone(done []string) {
	r, planned := a.rewinds, a.PlannedRewinds()
	if len(planned) == 0 {
		return
	}
	if len(r.Late) > 0 {
		done = lo.Intersect(done, r.Done)
	}
	for id, offset := range planned.All() {
		r.Late.Lower(id, offset)
	}
	r.Done, r.Undecided = done, nil
}

// NoticeExpiry makes the remaining rewinds late if the hold has lapsed since the previous call, even briefly, while
// repairs depended on it. It reports whether that has happened.
func (a *Admission) NoticeExpiry() (expired bool) {
	expired = a.hold.takeLapse() && a.HasPlanned()
	if expired {
		a.postponeRest()
	}
	return expired
}

// Abandon ends the hold of a failover that will not be resumed, and makes its remaining rewinds late.
func (a *Admission) Abandon() {
	a.postponeRest()
	a.release(state.HeldPartitions, state.HeldTransactionalIDs, state.HeldMarkers, state.HeldGroups, state.RunningRepairs)
}

// AwaitDecision records the groups whose late rewinds need the operator's consent.
func (a *Admission) AwaitDecision(groups []string) { a.rewinds.Undecided = groups }

// FinishLate admits the groups after their late rewinds, and remembers those that are done. If that is all of them, and
// no decision is due, it forgets the late rewinds.
func (a *Admission) FinishLate(done []string, isAll bool) {
	a.rewinds.Done = lo.Union(a.rewinds.Done, done)
	if isAll && len(a.rewinds.Undecided) == 0 {
		*a.rewinds = state.Rewinds{}
	}
	a.release(state.HeldGroups)
}

// postponeRest turns the planned rewinds that have not been made into late ones.
func (a *Admission) postponeRest() {
	if !a.rewinds.Admitted || len(a.rewinds.Waiting) > 0 {
		a.Postpone(nil)
	}
	a.forgetPlanned()
}

func (a *Admission) forgetPlanned() {
	*a.rewinds = state.Rewinds{Late: a.rewinds.Late, Done: a.rewinds.Done, Undecided: a.rewinds.Undecided}
}

func (a *Admission) release(kinds ...state.HoldKind) {
	a.hold.locked(func(h state.Hold) {
		for _, kind := range kinds {
			delete(h, kind)
		}
	})
}
