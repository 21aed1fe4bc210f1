package health

import (
	"iter"
	"math"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// Partition combines a partition with its topic and its snapshot. Its methods identify brokers by ID.
type Partition struct {
	*kafka.Partition
	Topic    *kafka.Topic
	Snapshot *kafka.Snapshot
}

// Partitions iterates over all partitions of s, by topic name and number.
func Partitions(s *kafka.Snapshot) iter.Seq[Partition] {
	return func(yield func(Partition) bool) {
		for t, p := range s.Partitions() {
			if !yield(Partition{Partition: p, Topic: t, Snapshot: s}) {
				return
			}
		}
	}
}

// PartitionsOf returns the partitions of a topic of s.
func PartitionsOf(s *kafka.Snapshot, t *kafka.Topic) []Partition {
	partitions := make([]Partition, len(t.Partitions))
	for i := range t.Partitions {
		partitions[i] = Partition{Partition: &t.Partitions[i], Topic: t, Snapshot: s}
	}
	return partitions
}

// Find returns a partition of s, and whether it exists.
func Find(s *kafka.Snapshot, id kafka.PartitionID) (Partition, bool) {
	p := s.Partition(id.Topic, id.Partition)
	return Partition{Partition: p, Topic: s.Topic(id.Topic), Snapshot: s}, p != nil
}

// Under returns a copy of p that uses another observer configuration.
func (p Partition) Under(observers kafka.Observers) Partition {
	s := *p.Snapshot
	s.Observers = observers
	p.Snapshot = &s
	return p
}

// AssignedTo returns a copy of p with the given replicas and no ongoing reassignment.
func (p Partition) AssignedTo(replicas []int32) Partition {
	after := *p.Partition
	after.Replicas = replicas
	after.Adding = nil
	after.Removing = nil
	p.Partition = &after
	return p
}

// PartitionID returns the topic's name and the partition's number.
func (p Partition) PartitionID() kafka.PartitionID {
	return kafka.PartitionID{Topic: p.Topic.Name, Partition: p.ID}
}

// Name formats the partition as Kafka does, such as "orders-0".
func (p Partition) Name() string { return p.PartitionID().String() }

// Settings returns the effective observer settings of the topic.
func (p Partition) Settings() kafka.ObserverSettings { return p.Snapshot.Observers.Of(p.Topic.Name) }

func (p Partition) list() *kafka.ListSetting {
	return p.Snapshot.Observers.ListOf(p.Topic.Name)
}

// HasLeader reports whether the partition has a leader.
func (p Partition) HasLeader() bool { return p.Leader != kafka.None }

// InISR reports whether the broker is a member of the ISR.
func (p Partition) InISR(broker int32) bool { return slices.Contains(p.ISR, broker) }

// IsAdding reports whether an ongoing reassignment adds the broker.
func (p Partition) IsAdding(broker int32) bool { return slices.Contains(p.Adding, broker) }

// IsReassigning reports whether a reassignment is ongoing.
func (p Partition) IsReassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// Target returns the replicas that remain once an ongoing reassignment completes.
func (p Partition) Target() []int32 { return lo.Without(p.Replicas, p.Removing...) }

// AwaitsResubmission reports whether a reassignment is still open although it lacks only observers in its ISR:
//
//  1. The reassignment waits for a full replica that is offline or behind.
//  2. That broker becomes an observer, so it will never join the ISR.
//  3. The controller checks the reassignment again only if the partition changes, or if it is submitted again.
func (p Partition) AwaitsResubmission() bool {
	if !p.IsReassigning() || !p.HasLeader() {
		return false
	}
	target := p.Target()
	missing := lo.Without(target, p.ISR...)
	return len(missing) > 0 && lo.EveryBy(missing, p.TreatsAsObserver) && !p.AssignedTo(target).HasTooFewFullReplicas()
}

// MinISR returns the effective min.insync.replicas. From Kafka 3.7 on, the replication factor caps it.
func (p Partition) MinISR() int {
	configured := int(p.Topic.MinISR.Value)
	if p.Topic.StrictMinISR {
		return max(1, configured)
	}
	return max(1, min(configured, len(p.Replicas)))
}

// LastInSync returns the sorted candidates for a clean election: the ISR, the ELR and the last known leader (KIP-966).
func (p Partition) LastInSync() []int32 {
	candidates := slices.Concat(p.ISR, p.ELR)
	if !p.HasLeader() {
		candidates = append(candidates, p.LastLeader...)
	}
	slices.Sort(candidates)
	return slices.Compact(candidates)
}

// Favored returns the replicas that Kafka prefers even in an unclean election, regardless of their logs, if they are
// online. They are the first non-empty set among the ISR, the ELR and the last known leader (see
// PartitionChangeBuilder.electAnyLeader).
func (p Partition) Favored() []int32 {
	switch {
	case len(p.ISR) > 0:
		return p.ISR
	case len(p.ELR) > 0:
		return p.ELR
	}
	return p.LastLeader
}

// Lists reports whether the broker is known to be on the topic's observer list.
func (p Partition) Lists(broker int32) bool { return p.Snapshot.Listed(p.Topic.Name, broker) }

// IsObserver reports whether the replica is an observer, or becomes one when the reassignment that adds it completes.
func (p Partition) IsObserver(broker int32) bool {
	return p.Snapshot.Observer(p.Topic, p.Partition, broker)
}

// HasObserver reports whether any replica is an observer.
func (p Partition) HasObserver() bool { return slices.ContainsFunc(p.Replicas, p.IsObserver) }

// TreatsAsObserver reports whether the leader treats the replica as an observer now. An observer that a reassignment is
// still adding joins the ISR like a full replica.
func (p Partition) TreatsAsObserver(broker int32) bool {
	return p.IsObserver(broker) && !p.IsAdding(broker)
}

// RoleUnknown reports whether the broker's role in the topic depends on a rack that is unknown.
func (p Partition) RoleUnknown(broker int32) bool {
	return len(p.list().Value.Racks) > 0 && p.Snapshot.Broker(broker).RackUnknown() && !p.Lists(broker)
}

// always is the result of promoteBelow for a partition whose observers join an ISR of any size.
const always = math.MaxInt

// fullReplicas counts the full replicas once the given brokers are promoted; see ObserverRoles in the patch.
//
// If the observer list contains racks, a replica's role depends on its broker's rack, which may be unknown while the
// broker is offline. If the broker is unregistered, the leader does not know the rack either, and does not count the
// replica as full. If the broker is registered, only this tool lacks the rack, and it assumes a full replica. That is
// the cautious choice, because too low a count would predict that observers join the ISR and restore writes.
func (p Partition) fullReplicas(promoted []int32) int {
	byRack := len(p.list().Value.Racks) > 0
	isFull := func(broker int32) bool {
		mayHaveBeenListed := byRack && p.Snapshot.Broker(broker).Unregistered
		return !mayHaveBeenListed && (!p.Lists(broker) || slices.Contains(promoted, broker))
	}
	// During a reassignment, the smaller of the old and the new assignment counts.
	moving := max(lo.CountBy(p.Adding, isFull), lo.CountBy(p.Removing, isFull))
	return lo.CountBy(p.Replicas, isFull) - moving
}

// promoteBelow returns the ISR size below which observers join once the given brokers are promoted.
func (p Partition) promoteBelow(promoted []int32) int {
	full := p.fullReplicas(promoted)
	if full < p.MinISR() {
		return always
	}

	switch p.Settings().Promotion {
	case kafka.Always:
		return always
	case kafka.UnderReplicated:
		return full
	case kafka.UnderMinISR:
		return p.MinISR()
	}
	return 0
}

// HasTooFewFullReplicas reports whether the partition has fewer full replicas than min.insync.replicas, so that all of
// its observers join the ISR under any policy.
func (p Partition) HasTooFewFullReplicas() bool { return p.fullReplicas(nil) < p.MinISR() }

// BlocksRemoval reports whether the replica must join the ISR before Kafka completes the removal of another replica.
func (p Partition) BlocksRemoval(broker int32) bool {
	return !p.InISR(broker) && (!p.IsObserver(broker) || p.HasTooFewFullReplicas())
}

// OfflineBlockers returns the offline replicas that keep the given one from being deleted and copied again. That can be
// the replica itself. An in-sync replica waits for all others if writes need it, or if it is the leader's only backup.
func (p Partition) OfflineBlockers(replica int32) []int32 {
	isNeeded := p.InISR(replica) && len(p.ISR) <= max(2, p.MinISR())
	return lo.Filter(p.Replicas, func(broker int32, _ int) bool {
		return p.IsOffline(broker) && (broker == replica || isNeeded || p.BlocksRemoval(broker))
	})
}

// AlwaysPromotes reports whether observers belong in the ISR even while all full replicas are in sync.
func (p Partition) AlwaysPromotes() bool { return p.promoteBelow(nil) == always }

// AutoPromotes reports whether caught-up observers join when the ISR is below min.insync.replicas.
func (p Partition) AutoPromotes() bool { return p.promoteBelow(nil) > 0 }

// NeedsObservers reports whether the leader keeps the observers that are in the ISR.
func (p Partition) NeedsObservers() bool {
	return p.FullInSync() < max(p.MinISR(), p.promoteBelow(nil))
}

// AwaitsPromotion reports whether too few full replicas are in sync, and the leader admits no observer by itself. An
// observer that leaves such an ISR, if only for a restart, stays outside until somebody promotes it.
func (p Partition) AwaitsPromotion() bool { return !p.AutoPromotes() && p.NeedsObservers() }

// IsSurplus reports whether the replica is an observer that is in the ISR but no longer needed there. The leader
// removes such an observer replica.lag.time.max.ms after a full replica has returned. Clients cannot see that timer, so
// they must expect the removal at any moment.
func (p Partition) IsSurplus(broker int32) bool {
	return p.HasLeader() && p.InISR(broker) && p.TreatsAsObserver(broker) && !p.NeedsObservers()
}

// LastingISR returns the ISR without its surplus observers.
func (p Partition) LastingISR() []int32 {
	if !slices.ContainsFunc(p.ISR, p.IsSurplus) {
		return p.ISR
	}
	return slices.DeleteFunc(slices.Clone(p.ISR), p.IsSurplus)
}

// FullInSync counts the members of the ISR that are not observers.
func (p Partition) FullInSync() int { return len(p.ISR) - lo.CountBy(p.ISR, p.TreatsAsObserver) }

// IsWritable reports whether a partition exists and accepts writes with acks=all.
func IsWritable(s *kafka.Snapshot, id kafka.PartitionID) bool {
	p, exists := Find(s, id)
	return exists && p.State() == Writable
}
