// Package txn ends the transactions that a loss of records has left hanging (KIP-98, KIP-664).
//
// The coordinator's decision counts. It is read from __transaction_state itself, because a coordinator only describes
// a producer's latest transaction, and is not running before that topic has leaders.
package txn

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// StateTopic is the log of the transaction coordinators.
const StateTopic = "__transaction_state"

// Outcome is what the coordinator has made of a transaction.
type Outcome string

// The outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	// Ongoing transactions end when their producer says so, or after its transaction.timeout.ms.
	Ongoing Outcome = "ongoing"
	// Unknown transactions have no decision in the records that were read, and no coordinator will make one.
	Unknown Outcome = "unknown"
)

// maxSkewMs is how far the clocks of a coordinator and of a partition's leader may differ.
const maxSkewMs = 1000

// Marker is the end of a transaction in a partition.
type Marker struct {
	// Time is in Unix milliseconds, by the leader's clock.
	Time      int64
	Committed bool
	// LeaderEpoch is that of the partition, and CoordinatorEpoch that of the author's partition of [StateTopic].
	LeaderEpoch, CoordinatorEpoch int32
}

// Transaction is a transaction without a marker, as one partition knows it.
type Transaction struct {
	kafka.PartitionID
	ProducerID    int64 `json:"producerId"`
	ProducerEpoch int16 `json:"producerEpoch"`
	FirstOffset   int64 `json:"firstOffset"`
	// LeaderEpoch is that of its first batch.
	LeaderEpoch int32 `json:"-"`
	// FirstOfEpoch is set if the producer had not written to the partition in this epoch before. From transaction
	// version 2 on (KIP-890), each transaction has its own epoch.
	FirstOfEpoch bool `json:"-"`
	// Previous is the marker of the producer's previous transaction in the partition. It distinguishes transactions
	// that share a producer epoch.
	Previous kafka.Value[Marker] `json:"-"`
}

// Is reports whether both describe the same transaction, although maybe at different times.
func (t Transaction) Is(other Transaction) bool { return t.key() == other.key() }

// key has the fields that never change.
func (t Transaction) key() Transaction {
	return Transaction{PartitionID: t.PartitionID, ProducerID: t.ProducerID, FirstOffset: t.FirstOffset}
}

// attempt is a transaction as its coordinator knows it. Times are Unix milliseconds, by the coordinator's clock.
type attempt struct {
	start      int64
	epoch      int16
	partitions map[kafka.PartitionID]bool
	outcome    Outcome
	// Its markers were written between these two times, which are 0 until they are known.
	decided, completed int64
	// first is its oldest known record.
	first origin
}

// history is what is known about one producer ID.
type history struct {
	// id is the transactional ID.
	id string
	// createdIn is the coordinator epoch in which the producer ID was handed out.
	createdIn kafka.Value[int32]
	// attempts are indexed by their start.
	attempts map[int64]*attempt
	// active is the transaction for which the coordinator will still write markers, or nil.
	active *attempt
	// epoch is the last producer epoch that the present coordinator has handed out.
	epoch kafka.Value[int16]
	// markerEpoch is the producer epoch that the markers of active will have. Aborting an ongoing transaction bumps the
	// epoch.
	markerEpoch int
	// completeFrom is the first producer epoch of which compaction has removed no transaction.
	completeFrom int
}

// Ledger has the transactions of some producers. Several logs may be added concurrently.
type Ledger struct {
	mu        sync.Mutex
	producers map[int64]*history
}

// NewLedger returns an empty ledger, which ignores all other producers.
func NewLedger(producers []int64) *Ledger {
	l := &Ledger{producers: map[int64]*history{}}
	for _, id := range producers {
		l.producers[id] = &history{attempts: map[int64]*attempt{}, completeFrom: math.MaxInt}
	}
	return l
}

// Reader returns a function that adds the batches of one partition of [StateTopic], in order. With lost, they are
// records that the present coordinator does not have. Its errors wrap [recordbatch.ErrCorrupt].
func (l *Ledger) Reader(lost bool) func(recordbatch.Batch) error {
	return l.reader(lost, math.MaxInt64)
}

// reader is like [Ledger.Reader], for a log whose records from truncatedAt on have replaced lost ones.
func (l *Ledger) reader(lost bool, truncatedAt int64) func(recordbatch.Batch) error {
	next := int64(0)
	compacted := false
	return func(b recordbatch.Batch) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return eachState(b, func(r recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
			compacted = compacted || r.Offset != next
			next = r.Offset + 1
			if state == nil {
				return
			}
			if h := l.producers[state.ProducerID]; h != nil {
				h.id = id
				h.add(*state, origin{
					time:             r.Timestamp,
					coordinatorEpoch: b.Header.PartitionLeaderEpoch,
					lost:             lost,
					compacted:        compacted,
					afterLoss:        r.Offset >= truncatedAt,
				})
			}
		})
	}
}

// eachState decodes a batch of [StateTopic]. state is nil once the transactional ID has expired.
func eachState(b recordbatch.Batch, visit func(r recordbatch.Record, id string, state *kmsg.TxnMetadataValue)) error {
	records, err := b.Records()
	if err != nil || b.Is(recordbatch.Control) {
		return err
	}

	for _, r := range records {
		var key kmsg.TxnMetadataKey
		var state *kmsg.TxnMetadataValue
		err := key.ReadFrom(r.Key)
		if err == nil && r.Value != nil {
			state = &kmsg.TxnMetadataValue{}
			err = state.ReadFrom(r.Value)
		}
		if err != nil {
			return fmt.Errorf("%w: the transaction state at offset %d: %w", recordbatch.ErrCorrupt, r.Offset, err)
		}
		visit(r, key.TransactionalID, state)
	}
	return nil
}

// origin describes the record that a state was read from.
type origin struct {
	time                       int64
	coordinatorEpoch           int32
	lost, compacted, afterLoss bool
}

func (h *history) add(state kmsg.TxnMetadataValue, record origin) {
	if !record.compacted {
		h.completeFrom = 0
	}
	if !record.lost {
		h.active = nil
		h.epoch = kafka.Known(state.ProducerEpoch)
		h.markerEpoch = int(state.ProducerEpoch)
		if state.State == kmsg.TransactionStateOngoing {
			h.markerEpoch++
		}
	}

	epoch := state.ProducerEpoch
	if state.State == kmsg.TransactionStateEmpty && epoch == 0 {
		h.createdIn = kafka.Known(record.coordinatorEpoch)
	}
	if state.State == kmsg.TransactionStateEmpty || state.State == kmsg.TransactionStateDead {
		h.completeFrom = min(h.completeFrom, int(epoch))
		return
	}
	if state.ClientTransactionVersion >= 2 && state.State != kmsg.TransactionStateOngoing {
		epoch-- // the decision has bumped it
	}
	// Compaction removes a producer's oldest records first. This record has survived, so all later epochs are complete.
	h.completeFrom = min(h.completeFrom, int(epoch)+1)

	a := h.attempts[state.StartTimestamp]
	if a == nil {
		a = &attempt{start: state.StartTimestamp, epoch: epoch, partitions: map[kafka.PartitionID]bool{}, outcome: Unknown}
		a.first = record
		h.attempts[a.start] = a
	}
	a.epoch = min(a.epoch, epoch)
	for _, t := range state.Topics {
		for _, p := range t.Partitions {
			a.partitions[kafka.PartitionID{Topic: t.Topic, Partition: p}] = true
		}
	}

	complete := a.decide(state.State, record.time)
	if !record.lost && !complete {
		h.active = a
	}
}

// decide applies a state, and reports whether all markers have been written.
func (a *attempt) decide(state kmsg.TransactionState, timestamp int64) (complete bool) {
	switch state {
	case kmsg.TransactionStatePrepareCommit, kmsg.TransactionStateCompleteCommit:
		// The producer may have been told that it committed. A commit therefore wins over an abort by a coordinator
		// that lost this record and timed the transaction out.
		a.outcome = Committed
	case kmsg.TransactionStatePrepareAbort, kmsg.TransactionStateCompleteAbort:
		if a.outcome != Committed {
			a.outcome = Aborted
		}
	default:
		return false
	}

	a.decided = cmp.Or(a.decided, timestamp)
	complete = state == kmsg.TransactionStateCompleteCommit || state == kmsg.TransactionStateCompleteAbort
	if complete {
		a.completed = cmp.Or(a.completed, timestamp)
	}
	return complete
}

// Outcome returns the coordinator's decision. Where one producer epoch has several transactions, it assumes that the
// brokers' clocks differ by less than half the time between two of them.
func (l *Ledger) Outcome(t Transaction) Outcome {
	h := l.producers[t.ProducerID]
	a := h.identify(t)
	switch {
	case a != nil && a.first.lost && !h.isSame(a, t):
		return Unknown // it may be from another incident
	case a != nil && a.outcome != Unknown:
		return a.outcome
	case h.willEnd(t) && (a == nil || a == h.active):
		return Ongoing
	}
	return Unknown
}

// IsCertain reports whether [Ledger.Outcome] can be trusted to say if a lost transaction was committed: either the
// coordinator's record is provably its own, or none with which that could be confused has a commit.
func (l *Ledger) IsCertain(lost Transaction) bool {
	h := l.producers[lost.ProducerID]
	a := h.identify(lost)
	if a == nil {
		return false
	}

	for _, other := range h.attempts {
		if other.fits(lost) && other.outcome == Committed {
			return h.isSame(a, lost)
		}
	}
	return true
}

func (a *attempt) fits(t Transaction) bool {
	return a.epoch == t.ProducerEpoch && a.partitions[t.PartitionID]
}

// isSame reports whether no loss can separate an attempt from a transaction that it fits. A coordinator that has lost
// records hands out the same producer epochs again. But every loss begins a leader epoch, so it is enough that both
// began in the leader epochs of the previous marker.
func (h *history) isSame(a *attempt, t Transaction) bool {
	if a.first.afterLoss {
		return false // an old site with a quorum of its own can have reached the same leader epochs
	}
	if t.FirstOfEpoch && t.ProducerEpoch == 0 { // it comes with the producer ID, so it is handed out only once
		return h.createdIn == kafka.Known(a.first.coordinatorEpoch)
	}

	sameLeader := t.LeaderEpoch == t.Previous.Value.LeaderEpoch
	sameCoordinator := a.first.coordinatorEpoch == t.Previous.Value.CoordinatorEpoch
	return t.Previous.Known && sameLeader && sameCoordinator
}

// willEnd reports whether the coordinator is going to write a marker that ends t. The marker may be meant for a later
// transaction of the same producer.
func (h *history) willEnd(t Transaction) bool {
	return h != nil && h.active != nil && h.active.fits(t)
}

// identify returns the coordinator's record of a transaction, or nil if it cannot be determined. Each attempt writes
// one marker to each of its partitions, so t belongs to the attempt that follows the author of t's previous marker.
func (h *history) identify(t Transaction) *attempt {
	if h == nil {
		return nil
	}

	all := slices.SortedFunc(maps.Values(h.attempts), func(a, b *attempt) int { return cmp.Compare(a.start, b.start) })
	candidates := slices.DeleteFunc(slices.Clone(all), func(a *attempt) bool { return !a.fits(t) })

	complete := h.completeFrom <= int(t.ProducerEpoch)
	next := -1
	switch marker := t.Previous.Value; {
	case len(candidates) == 0:
	case t.FirstOfEpoch && complete:
		next = 0
	case t.FirstOfEpoch || !t.Previous.Known:
	case authorOf(marker, candidates) >= 0:
		next = authorOf(marker, candidates) + 1
	case complete || all[0].start < marker.Time: // an earlier recovery wrote the marker, or its author is compacted
		next = slices.IndexFunc(candidates, func(a *attempt) bool { return a.start > marker.Time })
	}

	if next < 0 || next == len(candidates) {
		return nil
	}
	return candidates[next]
}

// authorOf returns the index of the attempt that most likely wrote a marker: it has the same outcome, and is closest in
// time. It returns -1 if no such attempt is within maxSkewMs.
func authorOf(marker Marker, attempts []*attempt) int {
	author := -1
	closest := int64(maxSkewMs)
	for i, a := range attempts {
		if a.outcome == Unknown || (a.outcome == Committed) != marker.Committed {
			continue
		}
		distance := max(a.decided-marker.Time, marker.Time-cmp.Or(a.completed, a.decided), 0)
		if distance < closest {
			author = i
			closest = distance
		}
	}
	return author
}
