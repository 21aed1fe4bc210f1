package state

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/textutil"
)

// Interrupted is a transaction whose coordinator may have lost its commit; see [txn.Open.Interrupted].
type Interrupted struct {
	txn.Transaction
	// Incident is the number of the incident in which it was found.
	Incident int `json:"incident"`
}

// HasAllDecisions reports whether each broker that may have lost a coordinator's records has returned with its disk.
func (in *Incident) HasAllDecisions(s *kafka.Snapshot, open *State) bool {
	disks := findSurvivingDisks(s, open)
	for number := range open.TruncationOffsets[txn.StateTopic] {
		p := s.Partition(txn.StateTopic, number)
		id := kafka.PartitionID{Topic: txn.StateTopic, Partition: number}
		if p == nil || !disks.haveAll(id, lo.Intersect(p.Replicas, in.Offline)) {
			return false
		}
	}
	return !in.AfterLoss
}

// accountInterrupted is [Incident.account] for the interrupted transactions. Their count is complete once they have
// been surveyed with all that the coordinators have lost.
func (in *Incident) accountInterrupted(s *kafka.Snapshot, open *State, settled Settled, ifPending Reason) {
	isUnexported := len(open.Awaited(s)) > 0 || slices.ContainsFunc(Sightings(s, settled), Sighting.isOfCoordinator)
	isPending := isUnexported || len(open.Exports) > 0 || open.Transactions.arePending()
	hasAllDecisions := in.HasAllDecisions(s, open)

	for _, t := range in.interrupted(s, open) {
		isSurveyed := in.Find(t.Topic, s.Topic(t.Topic).EncodedID()).HasRecordAt(t.Partition, t.FirstOffset)
		switch {
		case isPending && ifPending != "":
			in.addUnknownOutcome(s, t, ifPending)
		case isPending:
		case !isSurveyed || !hasAllDecisions:
			in.addUnknownOutcome(s, t, NoEvidence)
		}
	}
}

// WriteOffDecisions records that records of the coordinators are given up, which may have had commits.
func (in *Incident) WriteOffDecisions(s *kafka.Snapshot, open *State) {
	for _, t := range in.interrupted(s, open) {
		in.addUnknownOutcome(s, t, WrittenOff)
	}
}

// AddUnknownOutcomes records that the partitions, which must exist, may have given a transaction the wrong outcome at
// an unknown offset.
func (in *Incident) AddUnknownOutcomes(s *kafka.Snapshot, partitions []kafka.PartitionID) {
	for _, id := range partitions {
		loss := in.Add(s, id.Topic, s.Topic(id.Topic).EncodedID())
		loss.AddUnrecovered(Unrecovered{Partition: id.Partition, Reason: NoEvidence, Interrupted: true})
		// Without an offset, nothing shows that an earlier decision was about the same transaction.
		loss.Unacknowledged = true
	}
}

// interrupted returns the latest incident's interrupted transactions in the topics of applications.
func (in *Incident) interrupted(s *kafka.Snapshot, open *State) []txn.Transaction {
	all := lo.FilterMap(open.Transactions.Interrupted, func(t Interrupted, _ int) (txn.Transaction, bool) {
		return t.Transaction, t.Incident >= in.Number
	})

	// An earlier version has stored only their first offsets.
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		_, truncated := open.TruncationOffsets.Get(id)
		if from, inDoubt := open.Transactions.InDoubt.Get(id); inDoubt && !truncated {
			all = append(all, txn.Transaction{PartitionID: id, FirstOffset: from})
		}
	}

	isUnreported := func(t txn.Transaction) bool { return s.Topic(t.Topic) == nil || textutil.IsInternal(t.Topic) }
	return slices.DeleteFunc(all, isUnreported)
}

func (in *Incident) addUnknownOutcome(s *kafka.Snapshot, t txn.Transaction, reason Reason) {
	loss := in.Add(s, t.Topic, s.Topic(t.Topic).EncodedID())
	if loss.hasUnknownOutcome(t.Partition, t.FirstOffset) {
		return
	}

	unknown := Unrecovered{Partition: t.Partition, From: t.FirstOffset, Reason: reason, Interrupted: true}
	loss.Unrecovered = append(loss.Unrecovered, unknown)
	loss.Unacknowledged = loss.Unacknowledged || reason != NotYetSalvaged
}

func (l *TopicLoss) hasUnknownOutcome(partition int32, from int64) bool {
	return slices.ContainsFunc(l.Unrecovered, func(u Unrecovered) bool {
		return u.Interrupted && u.Partition == partition && u.From == from
	})
}

// OwnerOfTail is like [Incident.Owner]. Interrupted transactions cut no leader epoch, so only their own offsets tell
// which loss they belong to.
func (in *Incident) OwnerOfTail(s *kafka.Snapshot, o export.Origin, t export.Tail) *TopicLoss {
	if !t.Interrupted {
		return in.Owner(s, o, t.Epoch, t.Until-1)
	}

	anyTail := func(Tail) bool { return true }
	for _, loss := range in.Find(o.Topic, o.TopicID) {
		if loss.HasTail(t.Partition, t.Epoch, t.From, anyTail) || loss.hasUnknownOutcome(t.Partition, t.From) {
			return loss
		}
	}
	return in.Add(s, o.Topic, o.TopicID)
}

func (seen Sighting) isOfCoordinator() bool { return seen.Topic == txn.StateTopic }
