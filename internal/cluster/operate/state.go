// Package operate holds the rules for operating a cluster with observers, as pure functions on a snapshot, and
// the few calls that carry them out.
package operate

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// State is what clients can do with a partition.
type State int

// The states of a partition, from good to bad.
const (
	// Writable partitions accept writes with acks=all.
	Writable State = iota
	// BelowMinISR partitions refuse writes with acks=all, and can be read.
	BelowMinISR
	// Leaderless partitions can neither be written nor read.
	Leaderless
)

// Event is something that happens to brokers.
type Event struct {
	// Lost brokers die.
	Lost []int32
	// Started brokers come back with their disks.
	Started []int32
	// Promoted brokers are no longer observers.
	Promoted []int32
}

// StateAfter returns the partition's state when the event and what follows from it are over.
func StateAfter(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, e Event) State {
	touched := func(b int32) bool {
		return slices.Contains(e.Lost, b) || slices.Contains(e.Started, b) || slices.Contains(e.Promoted, b)
	}
	if !slices.ContainsFunc(p.Replicas, touched) {
		return StateNow(t, p)
	}
	lost := func(b int32) bool { return slices.Contains(e.Lost, b) }
	started := func(b int32) bool { return slices.Contains(e.Started, b) }
	alive := func(b int32) bool { return !lost(b) && (s.Broker(b).Alive || started(b)) }
	member := func(b int32) bool { return slices.Contains(p.ISR, b) }
	dead := func(b int32) bool { return !alive(b) }
	last := LastInSync(p)
	if len(e.Started) == 0 && p.Leader == kafka.None || !slices.ContainsFunc(last, alive) {
		return Leaderless
	}
	// A broker that has crashed is no longer eligible. Then the last leader leads, when no other may be eligible.
	if p.Leader == kafka.None && len(p.ELR)+len(p.LastLeader) > 0 && slices.ContainsFunc(last, dead) {
		return Leaderless
	}
	inSync, observers := 0, 0
	for _, b := range p.Replicas {
		promoted := slices.Contains(e.Promoted, b)
		switch {
		case !alive(b) || p.Log(b).Diverged:
		case member(b):
			inSync++
		case s.Observer(t, p, b) && !promoted:
			observers++
		case promoted || started(b) || p.Leader == kafka.None:
			inSync++ // it copies what it lacks, and joins
		}
	}
	if s.Observers.AutoPromotion {
		inSync += observers
	}
	if inSync < MinISR(t, p) {
		return BelowMinISR
	}
	return Writable
}

// LastInSync returns the replicas that may become the leader without losing records.
func LastInSync(p *kafka.Partition) []int32 {
	out := slices.Concat(p.ISR, p.ELR)
	if p.Leader == kafka.None {
		out = append(out, p.LastLeader...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// StateNow returns the partition's present state.
func StateNow(t *kafka.Topic, p *kafka.Partition) State {
	switch {
	case p.Leader == kafka.None:
		return Leaderless
	case len(p.ISR) < MinISR(t, p):
		return BelowMinISR
	}
	return Writable
}

// MinISR returns how many in-sync replicas the partition needs for writes with acks=all. It is at least 1, and not
// more than there are replicas.
func MinISR(t *kafka.Topic, p *kafka.Partition) int {
	return max(1, min(int(t.MinISR.V), len(p.Replicas)))
}

// Impact counts the partitions that an event changes for the worse or for the better.
type Impact struct {
	// Stops counts the partitions that accept writes now and would not then. Leaderless counts those of them
	// that would also have no leader.
	Stops, Leaderless int
	// Resumes counts the partitions that refuse writes now and would accept them then. Led counts the leaderless
	// partitions that would get a leader.
	Resumes, Led int
}

// ImpactOf returns what the event would change.
func ImpactOf(s *kafka.Snapshot, e Event) Impact {
	var i Impact
	for t, p := range s.Partitions() {
		now, then := StateNow(t, p), StateAfter(s, t, p, e)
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

// Name returns the partition's name as Kafka writes it: TOPIC-NUMBER.
func Name(t *kafka.Topic, p *kafka.Partition) string { return fmt.Sprintf("%s-%d", t.Name, p.ID) }

// CountUnwritable counts all partitions, those on which acks=all writes fail, and those for which that is unknown
// because min.insync.replicas could not be read.
func CountUnwritable(s *kafka.Snapshot) (partitions, failing, unknown int) {
	silent := func(id int32) bool { return s.Broker(id).Silent } // acks=all waits for it
	for t, p := range s.Partitions() {
		partitions++
		if StateNow(t, p) != Writable || slices.ContainsFunc(p.ISR, silent) {
			failing++
		} else if !t.MinISR.Known {
			unknown++
		}
	}
	return partitions, failing, unknown
}
