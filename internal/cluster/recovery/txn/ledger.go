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

	"github.com/samber/lo"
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
	// Unknown transactions have no decision that is provably theirs in the records that were read.
	Unknown Outcome = "unknown"
)

// maxSkewMs is how far the clocks of a coordinator and of a partition's leader may differ.
const maxSkewMs = 1000

// Marker is the end of a transaction in a partition.
type Marker struct {
	// Time is in Unix milliseconds, by the leader's clock.
	Time          int64
	Committed     bool
	ProducerEpoch int16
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
	// FirstOfEpoch is set if the producer had written no records to the partition in this epoch before.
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
	// ownsEpoch is set from transaction version 2 on (KIP-890), where each transaction has its own producer epoch.
	ownsEpoch bool
	// A coordinator that has lost an abort takes the producer's next transaction for the rest of this one. If it has
	// committed that, the attempt stands for two transactions with different outcomes.
	lostAbort, keptCommit bool
	// ongoingAtLoss is set if it has no decision in the coordinator's log up to the truncation offset.
	ongoingAtLoss bool
	// first is its oldest known record.
	first origin
}

// history is what is known about one producer ID.
type history struct {
	// id is the transactional ID.
	id string
	// lostNothing is set if its coordinator is known, and that log has not been truncated.
	lostNothing bool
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
	byID := map[string]*history{}
	return func(b recordbatch.Batch) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		return eachState(b, func(r recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
			compacted = compacted || r.Offset != next
			next = r.Offset + 1
			if h := byID[id]; h != nil && !lost {
				h.active = nil // the transaction of a producer's last epoch is completed under its next producer ID
			}
			if state == nil {
				return
			}
			if h := l.producers[state.ProducerID]; h != nil {
				h.id = id
				h.lostNothing = !lost && truncatedAt == math.MaxInt64
				byID[id] = h
				h.add(*state, origin{
					offset:           r.Offset,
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

func partitionsIn(state kmsg.TxnMetadataValue) (ids []kafka.PartitionID) {
	for _, t := range state.Topics {
		for _, p := range t.Partitions {
			ids = append(ids, kafka.PartitionID{Topic: t.Topic, Partition: p})
		}
	}
	return ids
}

// origin describes the record that a state was read from.
type origin struct {
	offset, time               int64
	coordinatorEpoch           int32
	lost, compacted, afterLoss bool
}

func (h *history) add(state kmsg.TxnMetadataValue, record origin) {
	if !record.compacted {
		h.completeFrom = 0
	}
	if !record.lost {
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
	a.ownsEpoch = state.ClientTransactionVersion >= 2
	for _, id := range partitionsIn(state) {
		a.partitions[id] = true
	}

	if !record.lost && !record.afterLoss {
		a.ongoingAtLoss = state.State == kmsg.TransactionStateOngoing
	}

	complete := a.decide(state.State, record)
	if !record.lost && !complete {
		h.active = a
	}
}

// decide applies a state, and reports whether all markers have been written.
func (a *attempt) decide(state kmsg.TransactionState, record origin) (complete bool) {
	switch state {
	case kmsg.TransactionStatePrepareCommit, kmsg.TransactionStateCompleteCommit:
		// The producer may have been told that it committed. A commit therefore wins over an abort by a coordinator
		// that lost this record and timed the transaction out.
		a.outcome = Committed
		a.keptCommit = a.keptCommit || !record.lost
	case kmsg.TransactionStatePrepareAbort, kmsg.TransactionStateCompleteAbort:
		a.lostAbort = a.lostAbort || record.lost
		if a.outcome != Committed {
			a.outcome = Aborted
		}
	default:
		return false
	}

	if !record.afterLoss { // otherwise, an earlier decision may be lost
		a.decided = min(cmp.Or(a.decided, record.time), record.time)
	}
	complete = state == kmsg.TransactionStateCompleteCommit || state == kmsg.TransactionStateCompleteAbort
	if complete {
		a.completed = max(a.completed, record.time)
	}
	return complete
}

// Outcome returns the coordinator's decision, if that is the same for all of its transactions that t can be.
func (l *Ledger) Outcome(t Transaction) Outcome {
	h := l.producers[t.ProducerID]
	outcomes := lo.Uniq(lo.Map(h.identify(t), func(a *attempt, _ int) Outcome { return h.outcomeOf(a, t) }))
	switch {
	case len(outcomes) == 1 && outcomes[0] != Unknown:
		return outcomes[0]
	case h.isActive(t):
		return Ongoing
	}
	return Unknown
}

// outcomeOf returns the outcome of t, supposing that the attempt is the best match for it.
func (h *history) outcomeOf(a *attempt, t Transaction) Outcome {
	switch {
	case a == nil, a.lostAbort && a.keptCommit:
		return Unknown
	case (a.first.lost || a.first.afterLoss) && !h.isSame(a, t):
		return Unknown // it may be from the other side of a loss
	}
	return a.outcome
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

// isActive reports whether the coordinator is going to end t, and has no other transaction that t can be.
func (h *history) isActive(t Transaction) bool {
	return h.willEnd(t) && len(lo.Without(h.identify(t), h.active, nil)) == 0
}

// identify returns every attempt that t can be, and at least one: nil stands for an attempt without a record.
//
// Each attempt writes a marker to each of its partitions, so t is the first attempt after t's previous marker. Within
// one producer epoch, only the clocks of two brokers tell which that is.
func (h *history) identify(t Transaction) []*attempt {
	unrecorded := []*attempt{nil}
	if h == nil {
		return unrecorded
	}

	all := slices.SortedFunc(maps.Values(h.attempts), inLogOrder)
	candidates := lo.Filter(all, func(a *attempt, _ int) bool { return a.fits(t) })
	if len(candidates) == 0 {
		return unrecorded
	}

	// The first records need not be from the first attempt: one that has sent no record leaves only its marker.
	marker := t.Previous.Value
	hasPredecessor := t.Previous.Known && marker.ProducerEpoch == t.ProducerEpoch && !candidates[0].ownsEpoch
	complete := h.completeFrom <= int(t.ProducerEpoch)
	switch {
	case !hasPredecessor && t.FirstOfEpoch && complete:
		return candidates[:1]
	case !hasPredecessor:
		return unrecorded
	}

	possible := successors(marker, candidates)
	if !complete && candidates[0].mayFollow(marker) { // compaction may have removed the marker's author
		possible = append(possible, candidates[0])
	}

	mayBeCompacted := !complete && all[0].mayFollow(marker)
	if mayBeCompacted || len(possible) == 0 {
		return append(possible, nil)
	}
	return possible
}

// successors returns the attempts that follow a possible author of the marker. The last attempt is followed by nil,
// because the coordinator may have lost the next one.
func successors(marker Marker, attempts []*attempt) (next []*attempt) {
	precedes := func(a *attempt) bool { return a.mayHaveWritten(marker) }
	if !slices.ContainsFunc(attempts, precedes) { // an earlier recovery wrote it
		precedes = func(a *attempt) bool { return a.start <= marker.Time+maxSkewMs }
	}

	for i, a := range attempts {
		switch {
		case !precedes(a):
		case i == len(attempts)-1:
			next = append(next, nil)
		case attempts[i+1].mayFollow(marker):
			next = append(next, attempts[i+1])
		}
	}
	return next
}

// inLogOrder uses no times, because a clock can be set back, and the next coordinator has another clock.
func inLogOrder(a, b *attempt) int {
	return cmp.Or(
		cmp.Compare(a.first.coordinatorEpoch, b.first.coordinatorEpoch),
		cmp.Compare(a.first.offset, b.first.offset),
	)
}

// mayFollow reports whether the attempt can have begun after a marker.
func (a *attempt) mayFollow(marker Marker) bool { return a.start >= marker.Time-maxSkewMs }

func (a *attempt) mayHaveWritten(marker Marker) bool {
	endedOtherwise := a.decided != 0 && (a.outcome == Committed) != marker.Committed
	isEarlier := a.completed != 0 && a.completed < marker.Time-maxSkewMs
	isLater := cmp.Or(a.decided, a.start) > marker.Time+maxSkewMs || a.first.coordinatorEpoch > marker.CoordinatorEpoch
	return !endedOtherwise && !isEarlier && !isLater
}
