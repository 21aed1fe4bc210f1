package state

import (
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/textutil"
)

// This file decides which incident a loss belongs to, and whether there is evidence that its count is complete.

// Sighting is the beginning of lost records that a replica, a saved file or an export has.
type Sighting struct {
	kafka.PartitionID
	Epoch int32
	From  int64
}

// Explains reports whether a recorded truncation accounts for lost records. They can begin after the truncation offset,
// because retention continues at the old site.
func (state *State) Explains(seen Sighting) bool {
	truncatedAt, truncated := state.TruncationOffsets.Get(seen.PartitionID)
	return truncated && truncatedAt <= seen.From && !state.truncatedBefore(seen)
}

// truncatedBefore reports whether the records were written after a recorded truncation of their partition. An old site
// that has kept a quorum of its own goes on counting epochs, so they tell nothing then.
func (state *State) truncatedBefore(seen Sighting) bool {
	epoch, truncated := state.Epochs.Get(seen.PartitionID)
	return truncated && int64(seen.Epoch) > epoch && !state.QuorumRecovered
}

// Begin starts a new incident. It closes the account of the previous one, whose truncation offsets are still in open,
// and removes old decided losses to make room.
func (in *Incident) Begin(s *kafka.Snapshot, open *State, settled Settled) {
	in.account(s, open, settled, NoEvidence)

	isOld := func(l *TopicLoss) bool { return !l.IsUndecided() && time.Since(l.Since) > reportLifetime }
	for key, history := range in.Topics {
		in.Topics[key] = slices.DeleteFunc(history, isOld)
		if len(in.Topics[key]) == 0 {
			delete(in.Topics, key)
		}
	}

	in.Number++
	in.Began = time.Now().UTC().Truncate(time.Second)
	in.Offline = nil
	in.AfterLoss = len(Sightings(s, settled)) > 0 || showsCrash(s)
}

// showsCrash reports whether Kafka elects no leader although a full replica is online. That is how a power loss on all
// full replicas looks, which can have taken the same records from each of them.
func showsCrash(s *kafka.Snapshot) bool {
	for p := range health.Partitions(s) {
		isLiveAndFull := func(broker int32) bool { return !p.IsOffline(broker) && !p.TreatsAsObserver(broker) }
		if !p.HasLeader() && slices.ContainsFunc(p.Replicas, isLiveAndFull) {
			return true
		}
	}
	return false
}

// NoteOutage begins an incident with the first election of a recovery, and when a partition needs another one. All
// partitions that have no leader then belong to that incident, however many runs elect them.
func (in *Incident) NoteOutage(s *kafka.Snapshot, open *State, settled Settled) {
	var leaderless Offsets
	isNew := len(open.TruncationOffsets) == 0
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		if epoch, elected := open.Epochs.Get(id); elected && p.Leader == kafka.None {
			noted, _ := in.Leaderless.Get(id)
			isNew = isNew || p.HadLeaderSince(int32(max(epoch, noted)))
			leaderless.Set(id, int64(p.LeaderEpoch))
		}
	}

	if isNew {
		in.Begin(s, open, settled)
		in.Leaderless = leaderless
	}
}

// Recount forgets the counts of the records that the winner of an election brings back, until a salvage compares them
// again. Some decided counts stand: a log does not show whether its transactions were aborted, or its records replayed.
func (h History) Recount(partition int32, winner kafka.Log) {
	for _, loss := range h {
		first, end := loss.tailsOf(partition)
		for i, t := range loss.Tails[first:end] {
			stands := t.Interrupted || t.Decision == Replayed || t.Transactional && t.Decision != ""
			if !stands && winner.Holds(t.From, t.From+1, t.Epoch) {
				loss.Tails[first+i].Lost = kafka.Value[int64]{}
			}
		}
	}
}

// AddUnexplained records losses that no election of open has caused. The replica that has the records may have lagged,
// so their count is never exact. They begin an incident if none is open, or if a partition has lost records again.
func (in *Incident) AddUnexplained(s *kafka.Snapshot, open *State, settled Settled, all []Sighting, reason Reason) {
	all = lo.Reject(all, func(seen Sighting, _ int) bool { return textutil.IsInternal(seen.Topic) })
	beginsIncident := func(seen Sighting) bool {
		isOnRecord := in.Find(seen.Topic, s.Topic(seen.Topic).EncodedID()).Explains(seen.Partition, seen.Epoch, seen.From)
		return !isOnRecord && (len(open.TruncationOffsets) == 0 || open.truncatedBefore(seen))
	}
	if in.Number == 0 || slices.ContainsFunc(all, beginsIncident) {
		in.Begin(s, open, settled)
	}

	for _, seen := range all {
		// A disk that was emptied during the incident can have saved files again, which would pass for evidence.
		in.AfterLoss = in.AfterLoss || seen.From == 0

		loss := in.Owner(s, export.NewOrigin(s, s.Topic(seen.Topic), seen.Partition), seen.Epoch, seen.From)
		loss.AddUnrecovered(Unrecovered{Partition: seen.Partition, Epoch: seen.Epoch, From: seen.From, Reason: reason})
	}
}

// Account records the partitions for which no more records can turn up, but nothing shows that all were found.
func (in *Incident) Account(s *kafka.Snapshot, open *State, settled Settled) {
	in.account(s, open, settled, "")
}

// account adds an open-ended range to each truncated partition whose count is not known to be complete. ifPending is
// the reason for a partition whose records a salvage may still find. If it is empty, these partitions are left out.
func (in *Incident) account(s *kafka.Snapshot, open *State, settled Settled, ifPending Reason) {
	in.accountInterrupted(s, open, settled, ifPending)

	awaited := open.Awaited(s)
	unexported := lo.KeyBy(Sightings(s, settled), func(seen Sighting) kafka.PartitionID { return seen.PartitionID })
	disks := findSurvivingDisks(s, open)
	failovers := s.Observers.Failovers()

	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		unknown, truncated := open.UnknownTail(id, NoEvidence)
		history := in.Find(t.Name, t.EncodedID())
		if !truncated || textutil.IsInternal(t.Name) || history.hasUnrecovered(unknown) {
			continue
		}
		unknown.From = min(unknown.From, failovers.LostFrom(t, p.ID, unknown.Epoch))

		// The commit of a transaction without a marker can have been on any of the brokers.
		witnesses := lo.Intersect(p.Replicas, in.Offline)
		_, inDoubt := open.Transactions.InDoubt.Get(id)
		if inDoubt || history.hasVerdicts(p.ID) {
			witnesses = in.Offline
		}

		isUncounted := len(open.Exports) > 0 || inDoubt && open.Transactions.arePending()
		if isUncounted || lo.HasKey(unexported, id) || lo.Some(witnesses, awaited) {
			unknown.Reason = ifPending
		} else if !in.AfterLoss && disks.haveAll(id, witnesses) {
			continue
		}

		if unknown.Reason != "" {
			loss := in.Add(s, t.Name, t.EncodedID())
			loss.Unrecovered = append(loss.Unrecovered, unknown)
			loss.Unacknowledged = loss.Unacknowledged || unknown.Reason == NoEvidence && len(witnesses) > 0
		}
	}
}

// hasUnrecovered reports whether the same truncation is already known to have unrecovered offsets.
func (h History) hasUnrecovered(u Unrecovered) bool {
	same := func(old Unrecovered) bool {
		return !old.Interrupted && old.Partition == u.Partition && old.Epoch >= u.Epoch
	}
	return slices.ContainsFunc(h, func(l *TopicLoss) bool { return slices.ContainsFunc(l.Unrecovered, same) })
}

func (h History) hasVerdicts(partition int32) bool {
	has := func(t Tail) bool { return t.Partition == partition && len(t.Verdicts) > 0 }
	return len(h) > 0 && slices.ContainsFunc(h[len(h)-1].Tails, has)
}

// survivingDisks has the replicas, and the whole brokers, that are known to have kept their disks through an incident.
//
// A log that matches its leader's is no evidence, because an empty disk is refilled within moments. Only lost records
// are: a broker that has saved some cannot have fetched them from the new leader.
type survivingDisks struct {
	replicas map[Replica]bool
	brokers  map[int32]bool
}

func findSurvivingDisks(s *kafka.Snapshot, open *State) survivingDisks {
	disks := survivingDisks{replicas: map[Replica]bool{}, brokers: map[int32]bool{}}
	for broker, reported := range s.States {
		for _, f := range reported.Saved {
			if seen, exists := sightingOf(s, f); exists && open.Explains(seen) {
				disks.replicas[Replica{PartitionID: seen.PartitionID, Broker: broker}] = true
				disks.brokers[broker] = !reported.JBOD
			}
		}
	}
	return disks
}

func (d survivingDisks) haveAll(id kafka.PartitionID, brokers []int32) bool {
	survived := func(broker int32) bool {
		return d.brokers[broker] || d.replicas[Replica{PartitionID: id, Broker: broker}]
	}
	return len(brokers) > 0 && lo.EveryBy(brokers, survived)
}

func sightingOf(s *kafka.Snapshot, f kafka.SavedRecords) (seen Sighting, topicExists bool) {
	t := s.TopicOfFile(f.Topic, f.TopicID)
	if t == nil {
		return seen, false
	}

	f.Topic = t.Name
	return Sighting{PartitionID: f.PartitionID, Epoch: f.Epoch, From: f.From}, true
}

// Sightings returns the lost records that unsettled saved files and diverged replicas have.
func Sightings(s *kafka.Snapshot, settled Settled) []Sighting {
	var all []Sighting
	for _, f := range slices.Concat(lo.Values(unsettled(s, settled))...) {
		if seen, exists := sightingOf(s, f); exists {
			all = append(all, seen)
		}
	}

	for t, p := range s.Partitions() {
		for _, log := range p.Logs {
			if log.Diverged {
				id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
				all = append(all, Sighting{PartitionID: id, Epoch: log.LastEpoch.Value, From: log.Common.Value})
			}
		}
	}
	return all
}
