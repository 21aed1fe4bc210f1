// Package txn ends the transactions that a loss of records has left hanging (KIP-98, KIP-664).
//
// A transaction hangs if no coordinator will write the correct commit or abort marker for it. This package writes the
// marker that the coordinator had decided on. It reads that decision directly from __transaction_state, because the
// coordinator's API describes only a producer's latest transaction, and is unavailable until that topic has leaders.
package txn

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// StateTopic is the log of the transaction coordinators, and OffsetsTopic is the log of the group coordinators.
const (
	StateTopic   = "__transaction_state"
	OffsetsTopic = coordinator.OffsetsTopic
)

// Outcome is the coordinator's decision on a transaction.
type Outcome string

// The outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	// Ongoing means that the transaction ends when its producer commits or aborts, or after transaction.timeout.ms.
	Ongoing Outcome = "ongoing"
	// Unknown means that no decision in the coordinator's log could be matched to the transaction with certainty.
	Unknown Outcome = "unknown"
)

// Transaction is a transaction without a marker, as one partition knows it.
type Transaction struct {
	kafka.PartitionID
	ProducerID    int64 `json:"producerId"`
	ProducerEpoch int16 `json:"producerEpoch"`
	FirstOffset   int64 `json:"firstOffset"`
	// LeaderEpoch is the leader epoch of the transaction's first batch.
	LeaderEpoch int32 `json:"-"`
	// FirstOfEpoch is set if the transaction begins with the sequence 0, as the first records of a producer epoch do. In
	// [OffsetsTopic], every batch does.
	FirstOfEpoch bool `json:"-"`

	// writtenAt is the [leaderTime] of the first batch.
	writtenAt kafka.Value[int64]
	// isRestored is set in a partition of [Search.Restored]. The coordinator may have lost the transaction long ago.
	isRestored bool
	// previous holds the producer's markers before FirstOffset. They distinguish transactions that share a producer epoch.
	previous trail
}

// Count returns the number of transactions, of which each can be listed for several partitions. It is a lower bound,
// because the logs do not show which of a producer's transactions in different partitions belong together.
func Count(all []Transaction) (count int) {
	for _, own := range lo.GroupBy(all, func(t Transaction) int64 { return t.ProducerID }) {
		perPartition := map[kafka.PartitionID]int{}
		for _, t := range own {
			perPartition[t.PartitionID]++
		}
		count += slices.Max(lo.Values(perPartition))
	}
	return count
}

// Is reports whether both values describe the same transaction, possibly at different times.
func (t Transaction) Is(other Transaction) bool { return t.key() == other.key() }

type transactionKey struct {
	kafka.PartitionID
	producerID, firstOffset int64
}

func (t Transaction) key() transactionKey {
	return transactionKey{t.PartitionID, t.ProducerID, t.FirstOffset}
}

// attempt is a transaction as recorded in the coordinator's log, whereas a [Transaction] comes from a data partition.
// The two share no identifier, so [history.identify] has to match them. Times are Unix milliseconds, by the
// coordinator's clock.
type attempt struct {
	start      int64
	epoch      int16
	partitions map[kafka.PartitionID]bool
	outcome    Outcome
	// decided is the time of the decision to commit or abort, and completed is the time by which all markers were written.
	// Each is 0 if it is unknown.
	decided, completed int64
	// updated is the time of the last record before the decision, or 0. It ignores the records from after a loss.
	updated int64
	// ownsEpoch is set from transaction version 2 on (KIP-890), where each transaction has its own producer epoch.
	ownsEpoch bool
	// lostAbort is set if an abort is among the lost records, and keptCommit if the current log contains a commit. If both
	// are set, the coordinator mistook the producer's next transaction for a continuation of the aborted one, and the
	// attempt represents two transactions with different outcomes.
	lostAbort, keptCommit bool
	// ongoingAtLoss is set if the transaction was undecided at the offset from which the coordinator lost records.
	ongoingAtLoss bool
	// first is the attempt's oldest known record, and last is the record that has completed it.
	first origin
	last  kafka.Value[origin]
}

// history is what is known about one producer ID.
type history struct {
	// id is the transactional ID.
	id string
	// lostNothing is set if the producer's coordinator is known, and has lost no records.
	lostNothing bool
	// createdIn is the leader epoch of the coordinator's log in which the producer ID was handed out.
	createdIn kafka.Value[int32]
	// attempts is in no particular order. byStart maps a start time to the latest attempt that began then.
	attempts []*attempt
	byStart  map[int64]*attempt
	// active is the transaction for which the coordinator will still write markers, or nil.
	active *attempt
	// epoch is the last producer epoch that the present coordinator has handed out.
	epoch kafka.Value[int16]
	// markerEpoch is the producer epoch that the markers of the active transaction will have. For an ongoing transaction,
	// it assumes that the coordinator aborts the transaction, which increments the epoch.
	markerEpoch int
	// completeFrom is the producer epoch from which on the history is complete. Compaction may have removed transactions
	// of earlier epochs.
	completeFrom int
}

// Ledger holds the transaction history of selected producers, as read from [StateTopic]. Several partitions may be
// added concurrently.
type Ledger struct {
	mu        sync.Mutex
	producers map[int64]*history
}

// NewLedger returns an empty ledger that tracks only the given producer IDs.
func NewLedger(producers []int64) *Ledger {
	l := &Ledger{producers: map[int64]*history{}}
	for _, id := range producers {
		l.producers[id] = &history{byStart: map[int64]*attempt{}, completeFrom: math.MaxInt}
	}
	return l
}

// reader returns a function that adds the batches of one partition of [StateTopic], in order. Its errors wrap
// [recordbatch.ErrCorrupt].
//
// Pass true if the batches are lost records, which the current coordinator lacks. truncatedAt is the offset at which
// the log lost records, so the records from that offset on were written after the loss. It is math.MaxInt64 if the log
// lost nothing, and for lost records.
func (l *Ledger) reader(lost bool, truncatedAt int64) func(recordbatch.Batch) error {
	next := int64(0)
	compacted := false
	byID := map[string]*history{}
	var epochAtLoss kafka.Value[int32]
	return func(b recordbatch.Batch) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if b.BaseOffset < truncatedAt {
			epochAtLoss = kafka.Known(b.Header.PartitionLeaderEpoch)
		}
		return eachState(b, func(r recordbatch.Record, id string, state *kmsg.TxnMetadataValue) {
			compacted = compacted || r.Offset != next
			next = r.Offset + 1
			if h := byID[id]; h != nil && !lost {
				// Clear h.active for every record of the transactional ID. history.add sets it again if the transaction is still
				// incomplete. A lookup by producer ID would miss one case: when the producer epoch overflows, the record that
				// completes the transaction already has a new producer ID.
				h.active = nil
			}
			if state == nil {
				return
			}
			if h := l.producers[state.ProducerID]; h != nil {
				h.id = id
				h.lostNothing = !lost && truncatedAt == math.MaxInt64
				byID[id] = h
				h.add(*state, origin{
					offset:      r.Offset,
					time:        r.Timestamp,
					leaderEpoch: b.Header.PartitionLeaderEpoch,
					epochAtLoss: epochAtLoss,
					lost:        lost,
					compacted:   compacted,
					afterLoss:   r.Offset >= truncatedAt,
				})
			}
		})
	}
}

// eachState decodes a batch of [StateTopic], and visits each record. The visitor gets a nil state for a tombstone,
// which means that the transactional ID has expired.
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
	lost, compacted, afterLoss bool
	// leaderEpoch is the epoch of the coordinator's log. It is only an upper bound of the epoch in the coordinator's
	// markers: with ZooKeeper, a coordinator keeps the epoch of its election for as long as it stays the leader.
	leaderEpoch int32
	// epochAtLoss is the leader epoch of the last record before the loss. It is valid only with afterLoss.
	epochAtLoss kafka.Value[int32]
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
		h.createdIn = kafka.Known(record.leaderEpoch)
	}
	if state.State == kmsg.TransactionStateEmpty || state.State == kmsg.TransactionStateDead {
		h.completeFrom = min(h.completeFrom, int(epoch))
		return
	}
	if state.ClientTransactionVersion >= 2 && state.State != kmsg.TransactionStateOngoing {
		epoch-- // in transaction version 2, a commit or abort increments the epoch
	}
	// Compaction removes a producer's oldest records first. This record has survived, so all later epochs are complete.
	h.completeFrom = min(h.completeFrom, int(epoch)+1)

	a := h.byStart[state.StartTimestamp]
	if a == nil || a.endedBefore(record) && state.State == kmsg.TransactionStateOngoing { // the clock was set back
		a = &attempt{start: state.StartTimestamp, epoch: epoch, partitions: map[kafka.PartitionID]bool{}, outcome: Unknown}
		a.first = record
		h.attempts, h.byStart[a.start] = append(h.attempts, a), a
	}
	a.epoch = min(a.epoch, epoch)
	a.ownsEpoch = state.ClientTransactionVersion >= 2
	for _, id := range partitionsIn(state) {
		a.partitions[id] = true
	}

	if !record.afterLoss && state.State == kmsg.TransactionStateOngoing {
		a.updated = max(a.updated, record.time)
	}
	if !record.lost && !record.afterLoss {
		a.ongoingAtLoss = state.State == kmsg.TransactionStateOngoing
	}

	complete := a.decide(state.State, record)
	if !record.lost && !complete {
		h.active = a
	}
}

// endedBefore reports whether the attempt was complete when the coordinator wrote a record. The records from after a
// loss reuse the offsets of the lost ones.
func (a *attempt) endedBefore(record origin) bool {
	return a.last.Known && a.last.Value.offset < record.offset && !(a.last.Value.afterLoss && record.lost)
}

// decide updates the attempt's outcome from a coordinator record, and reports whether all markers have been written.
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

	if !record.afterLoss { // after a loss, this record may repeat an earlier decision, so its time is unreliable
		a.decided = min(cmp.Or(a.decided, record.time), record.time)
	}
	complete = state == kmsg.TransactionStateCompleteCommit || state == kmsg.TransactionStateCompleteAbort
	if complete {
		a.completed, a.last = max(a.completed, record.time), kafka.Known(record)
	}
	return complete
}

// outcome returns the coordinator's decision on t. If t matches several transactions in the coordinator's log, a
// decision is returned only if they all agree.
func (h *history) outcome(t Transaction) Outcome {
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
	case (a.first.lost || a.first.afterLoss || t.isRestored) && !h.isSame(a, t):
		return Unknown // the attempt may be another transaction that reused the epoch
	}
	return a.outcome
}

func (a *attempt) matches(t Transaction) bool {
	return a.epoch == t.ProducerEpoch && a.partitions[t.PartitionID]
}

// isSame reports whether the given attempt is certainly the given transaction. Equal producer epochs do not prove that,
// because a coordinator that has lost records assigns the same epochs again. isSame therefore checks that no records
// were lost between the transaction's previous marker and its start. Every loss starts a new leader epoch, so it is
// enough that the partition's leader epoch and the coordinator epoch are the same as in that marker.
func (h *history) isSame(a *attempt, t Transaction) bool {
	if a.first.afterLoss {
		return false // epochs prove nothing here: an old site with its own quorum may have used the same epochs
	}
	if t.FirstOfEpoch && t.ProducerEpoch == 0 { // epoch 0 comes with a new producer ID, and is never reused
		return h.createdIn == kafka.Known(a.first.leaderEpoch)
	}

	previous, found := t.previous.newest()
	return found && t.LeaderEpoch == previous.LeaderEpoch && a.first.leaderEpoch == previous.CoordinatorEpoch
}

// willEnd reports whether the coordinator is going to write a marker that ends t. The marker may be meant for a later
// transaction of the same producer.
func (h *history) willEnd(t Transaction) bool {
	return h != nil && h.active != nil && h.active.matches(t)
}

// isActive reports whether the coordinator is going to end t, and t cannot be any other transaction.
func (h *history) isActive(t Transaction) bool {
	return h.willEnd(t) && slices.Equal(h.identify(t), []*attempt{h.active})
}

// identify returns every attempt that could be t. The result is never empty. A nil element means that t could be an
// attempt that is missing from the coordinator's log.
func (h *history) identify(t Transaction) []*attempt {
	possible := h.afterPreviousMarker(t)
	previous, found := t.previous.newest()
	mayFollowLoss := !found || previous.LeaderEpoch != t.LeaderEpoch
	for i, a := range possible {
		if a != nil && mayFollowLoss && h.precedesOffsets(a, t.writtenAt) {
			possible[i] = nil
		}
	}
	return lo.Uniq(possible)
}

// afterPreviousMarker is like [history.identify], but uses only the markers. Each attempt writes a marker to each of
// its partitions, so t is the first attempt after t's previous marker. See markers.go for how that attempt is found
// within one producer epoch.
func (h *history) afterPreviousMarker(t Transaction) []*attempt {
	unrecorded := []*attempt{nil}
	if h == nil {
		return unrecorded
	}

	candidates := h.attemptsOn(t.PartitionID, t.ProducerEpoch)
	if len(candidates) == 0 {
		return unrecorded
	}

	// Look for a previous marker even if t contains the first records of its producer epoch. An earlier attempt in the
	// same epoch may have written a marker without any records.
	marker, found := t.previous.newest()
	hasPredecessor := found && marker.ProducerEpoch == t.ProducerEpoch && !candidates[0].ownsEpoch
	mayHidePredecessor := !candidates[0].ownsEpoch && h.mayHaveHiddenMarker(candidates[0], t.previous)
	complete := h.isCompleteFor(t.ProducerEpoch)
	switch {
	case !hasPredecessor && !mayHidePredecessor && t.FirstOfEpoch && complete:
		return candidates[:1]
	case !hasPredecessor:
		return unrecorded
	}

	var possible []*attempt
	for _, i := range h.writers(t.previous, candidates) {
		if i+1 < len(candidates) {
			possible = append(possible, candidates[i+1])
		} else if !h.lostNothing {
			possible = append(possible, nil)
		}
	}

	mayBeCompacted := !complete && slices.MinFunc(h.attempts, inLogOrder).mayFollow(marker)
	if mayBeCompacted || len(possible) == 0 {
		possible = append(possible, nil)
	}
	return possible
}

// attemptsOn returns the attempts of a producer epoch that include a partition, in order.
func (h *history) attemptsOn(id kafka.PartitionID, epoch int16) []*attempt {
	all := slices.SortedFunc(slices.Values(h.attempts), inLogOrder)
	return lo.Filter(all, func(a *attempt, _ int) bool { return a.epoch == epoch && a.partitions[id] })
}

// hasOwnEpochs reports whether each transaction of the producer has its own epoch.
func (h *history) hasOwnEpochs() bool {
	return len(h.attempts) > 0 && h.attempts[len(h.attempts)-1].ownsEpoch
}

// isCompleteFor reports whether compaction has removed no attempt of a producer epoch.
func (h *history) isCompleteFor(epoch int16) bool { return h.completeFrom <= int(epoch) }

// inLogOrder orders attempts by their position in the coordinator's log. Timestamps are unreliable, because a clock can
// be set back, and each coordinator has its own clock.
func inLogOrder(a, b *attempt) int {
	return cmp.Or(
		cmp.Compare(a.first.leaderEpoch, b.first.leaderEpoch),
		cmp.Compare(a.first.offset, b.first.offset),
	)
}
