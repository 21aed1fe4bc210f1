package health

import (
	"fmt"
	"math"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// State is the availability of a partition.
type State int

// The states, in order of severity.
const (
	// Writable partitions accept writes with acks=all.
	Writable State = iota
	// BelowMinISR partitions are readable, but reject writes with acks=all.
	BelowMinISR
	// Leaderless partitions can neither be written nor read.
	Leaderless
)

// Event is a hypothetical change to brokers, given by ID.
type Event struct {
	// Lost brokers and controllers go offline.
	Lost []int32
	// Started brokers restart with their logs intact.
	Started []int32
	// Promoted brokers are no longer observers.
	Promoted []int32
	// CatchUp assumes that lagging replicas catch up. Otherwise only healthy ones count.
	CatchUp bool
}

// withoutQuorum reports whether the cluster is known to have no active controller after e.
func (e Event) withoutQuorum(s *kafka.Snapshot) bool {
	return s.NoController || s.Quorum != nil && len(e.Lost) > 0 && !QuorumSurvives(s, e.Lost)
}

// replicates reports whether a replica outside the ISR, on a live broker, can be expected to follow the leader after e.
func (e Event) replicates(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	if p.Leader == kafka.None {
		return p.Log(b).Problem == "" && !Established(s, t, p, b) // nothing shows whether an observer still fetches
	}
	c := Of(s, t, p, b).Condition
	return c.Healthy() || e.CatchUp && c == Lagging
}

// StateAfter predicts the partition's state once the elections and ISR changes caused by e have completed.
func StateAfter(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, e Event) State {
	return stateAfter(s, t, p, e, e.withoutQuorum(s))
}

func stateAfter(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, e Event, withoutQuorum bool) State {
	touched := func(b int32) bool {
		return slices.Contains(e.Lost, b) || slices.Contains(e.Started, b) || slices.Contains(e.Promoted, b)
	}
	if !slices.ContainsFunc(p.Replicas, touched) {
		return StateNow(t, p)
	}
	lost := func(b int32) bool { return slices.Contains(e.Lost, b) }
	if withoutQuorum {
		return frozenState(t, p, lost)
	}
	started := func(b int32) bool { return slices.Contains(e.Started, b) }
	alive := func(b int32) bool { return !lost(b) && (s.Broker(b).Alive && !p.ReplicaOffline(b) || started(b)) }
	member := func(b int32) bool { return slices.Contains(p.ISR, b) }
	offline := func(b int32) bool { return !alive(b) }
	last := LastInSync(p)
	if len(e.Started) == 0 && p.Leader == kafka.None || !slices.ContainsFunc(last, alive) {
		return Leaderless
	}
	// An unclean shutdown removes a broker from the ELR. The last known leader is elected only once the ELR is empty.
	if p.Leader == kafka.None && len(p.ELR)+len(p.LastLeader) > 0 && slices.ContainsFunc(last, offline) {
		return Leaderless
	}
	inSync := 0
	observers := 0
	for _, b := range p.Replicas {
		promoted := slices.Contains(e.Promoted, b) && s.Listed(t.Name, b)
		switch {
		case !alive(b) || p.Log(b).Diverged:
		case member(b):
			inSync++
		case !started(b) && !e.replicates(s, t, p, b):
		case !promoted && (Established(s, t, p, b) || roleUnknown(s, t, b)):
			observers++
		case promoted || started(b) || p.Leader == kafka.None:
			inSync++ // it catches up and joins the ISR
		}
	}
	if inSync < promoteBelow(s, t, p, e.Promoted) {
		inSync += observers
	}
	if inSync < MinISR(t, p) {
		return BelowMinISR
	}
	return Writable
}

// frozenState is the state after a loss that no controller reacts to: acks=all waits for the lost members of the ISR.
func frozenState(t *kafka.Topic, p *kafka.Partition, lost func(int32) bool) State {
	switch {
	case p.Leader == kafka.None || lost(p.Leader):
		return Leaderless
	case slices.ContainsFunc(p.ISR, lost):
		return BelowMinISR
	}
	return StateNow(t, p)
}

// Established reports whether the leader treats the replica as an observer. One that is being added joins the ISR.
func Established(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	return s.Observer(t, p, b) && !slices.Contains(p.Adding, b)
}

// roleUnknown reports whether the broker's role in the topic depends on a rack that is unknown.
func roleUnknown(s *kafka.Snapshot, t *kafka.Topic, b int32) bool {
	return !s.Listed(t.Name, b) && s.Observers.Of(t.Name).List.Value.MayContain(s.Broker(b))
}

// promoteBelow returns the ISR size below which observers join once the given brokers are promoted; see
// ObserverReplicas.promoteBelow in the patch. Unknown roles count as full replicas, which predicts no false recovery.
func promoteBelow(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, promoted []int32) int {
	isFull := func(b int32) bool { return !s.Listed(t.Name, b) || slices.Contains(promoted, b) }
	full := count(p.Replicas, isFull) - max(count(p.Adding, isFull), count(p.Removing, isFull))
	switch policy := s.Observers.Of(t.Name).Promotion; {
	case full < MinISR(t, p):
		return math.MaxInt
	case policy == kafka.UnderReplicated:
		return full
	case policy == kafka.UnderMinISR:
		return MinISR(t, p)
	}
	return 0
}

// AlwaysJoin reports whether the partition has fewer full replicas than min.insync.replicas, so that all of its
// observers join the ISR under any policy.
func AlwaysJoin(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	return promoteBelow(s, t, p, nil) == math.MaxInt
}

// PromotesItself reports whether caught-up observers join when the ISR is below min.insync.replicas.
func PromotesItself(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	return promoteBelow(s, t, p, nil) > 0
}

// NeedsObservers reports whether the leader keeps the observers that are in the ISR.
func NeedsObservers(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	return FullInSync(s, t, p) < max(MinISR(t, p), promoteBelow(s, t, p, nil))
}

// FullInSync counts the members of the ISR that are not observers.
func FullInSync(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) int {
	return count(p.ISR, func(b int32) bool { return !Established(s, t, p, b) })
}

// LastInSync returns the sorted candidates for a clean election: the ISR, the ELR and the last known leader (KIP-966).
func LastInSync(p *kafka.Partition) []int32 {
	out := slices.Concat(p.ISR, p.ELR)
	if p.Leader == kafka.None {
		out = append(out, p.LastLeader...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// StateNow returns the partition's current state.
func StateNow(t *kafka.Topic, p *kafka.Partition) State {
	switch {
	case p.Leader == kafka.None:
		return Leaderless
	case len(p.ISR) < MinISR(t, p):
		return BelowMinISR
	}
	return Writable
}

// MinISR returns the effective min.insync.replicas. From Kafka 3.7 on, the replication factor caps it.
func MinISR(t *kafka.Topic, p *kafka.Partition) int {
	if t.StrictMinISR {
		return max(1, int(t.MinISR.Value))
	}
	return max(1, min(int(t.MinISR.Value), len(p.Replicas)))
}

// Impact counts the partitions whose state an event changes.
type Impact struct {
	// Stops counts the partitions that stop accepting writes, and Leaderless those that lose their leader.
	Stops, Leaderless int
	// Resumes counts the partitions that become writable, and Led those that regain a leader.
	Resumes, Led int
}

// ImpactOf predicts the effect of e on all partitions in s.
func ImpactOf(s *kafka.Snapshot, e Event) Impact {
	var i Impact
	withoutQuorum := e.withoutQuorum(s)
	for t, p := range s.Partitions() {
		now := StateNow(t, p)
		then := stateAfter(s, t, p, e, withoutQuorum)
		switch {
		case now == then:
			continue
		case now == Writable:
			i.Stops++
		case then == Writable:
			i.Resumes++
		}
		if now == Leaderless {
			i.Led++
		}
		if then == Leaderless {
			i.Leaderless++
		}
	}
	return i
}

// Name formats a partition as Kafka does, such as "orders-0".
func Name(t *kafka.Topic, p *kafka.Partition) string { return fmt.Sprintf("%s-%d", t.Name, p.ID) }

// WritesFail reports whether acks=all writes are known to be rejected, or to wait for an unresponsive ISR member.
func WritesFail(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) bool {
	unresponsive := func(id int32) bool { return s.Broker(id).Unresponsive }
	return StateNow(t, p) != Writable || slices.ContainsFunc(p.ISR, unresponsive)
}

// CountUnwritable counts all partitions, those on which acks=all writes fail, and those for which that is unknown
// because min.insync.replicas could not be read.
func CountUnwritable(s *kafka.Snapshot) (partitions, failing, unknown int) {
	for t, p := range s.Partitions() {
		partitions++
		if WritesFail(s, t, p) {
			failing++
		} else if !t.MinISR.Known {
			unknown++
		}
	}
	return partitions, failing, unknown
}

func count(ids []int32, f func(int32) bool) int {
	n := 0
	for _, id := range ids {
		if f(id) {
			n++
		}
	}
	return n
}
