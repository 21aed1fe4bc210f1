package export

import (
	"maps"
	"slices"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// Tail accounts for the exported records of one leader epoch that a partition has lost. Within a topic ID, the
// partition, the epoch and an offset identify a record, whichever replica or file it was exported from.
type Tail struct {
	Partition int32 `json:"partition"`
	Epoch     int32 `json:"epoch"`
	kafka.OffsetRange
	// Oldest and Newest are the records' timestamps, in UTC. They are zero if the records have none.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`

	// Missing counts the records that consumers should have got, and that the leader lacks.
	Missing int64 `json:"missing"`
	// Present counts the records that the leader has again, through a producer's retry or through a replay.
	Present int64 `json:"present,omitempty"`
	// Uncompared is set if no leader could be read, so that all records count as missing.
	Uncompared bool `json:"-"`
	// MaxBatchBytes is the size of the largest batch.
	MaxBatchBytes int `json:"maxBatchBytes"`
	// Uncertain counts the records of transactions whose commit may be in a coordinator's log that was out of reach,
	// and the records that the leader has in an open transaction.
	Uncertain int64 `json:"uncertain,omitempty"`
	// Ambiguous is set if a transaction is left out for good, although it may have been committed.
	Ambiguous bool `json:"ambiguous,omitempty"`
	// Transactional is set if some of the records belong to committed transactions.
	Transactional bool `json:"transactional,omitempty"`
	// Interrupted is set if the partition has not lost the offsets, but has aborted the records; see [FromInterrupted].
	Interrupted bool `json:"interrupted,omitempty"`

	// Verdicts has the outcomes of the transactions without a marker, by the offset of their last batch. Coordinators
	// compact their logs, so a replay on a later day could not find these outcomes again.
	Verdicts map[int64]Outcome `json:"verdicts,omitempty"`
	// Restored is the progress of the replay.
	Restored Progress `json:"restored,omitzero"`
}

// Progress records how much of a tail has been restored to the leader. A replay normally finds that out by reading the
// leader's log. It relies on Progress only where retention or compaction may have removed the copies.
type Progress struct {
	// Until is the first exported offset that is neither restored nor left out by a verdict.
	Until int64 `json:"until"`
	// CopyOffset and CopyEpoch locate the newest copy in the leader's log, which another failover could lose.
	CopyOffset int64 `json:"copyOffset"`
	CopyEpoch  int32 `json:"copyEpoch"`
}

// Covers reports whether the tail has all offsets of another one.
func (t Tail) Covers(other Tail) bool {
	return t.Partition == other.Partition && t.Epoch == other.Epoch && t.From <= other.From && other.Until <= t.Until
}

func (t Tail) has(at position) bool {
	return t.Epoch == at.epoch && t.From <= at.offset && at.offset < t.Until
}

// fate is what a replay has done with a batch.
type fate int

const (
	fateOriginal    fate = iota // the partition has never lost the batch
	fateAborted                 // a marker has aborted its transaction
	fateUncommitted             // its transaction has no marker, and no coordinator is known to have committed it
	fatePending                 // the partition still has the batch, and has yet to commit or abort it
	fateMissing                 // the target still lacks the batch
	fateRestored                // the target has a copy, or has had one
)

// tally adds a batch to the tail of its epoch.
func (r *partitionReplay) tally(b recordbatch.Batch, e *entry, f fate) {
	if f == fateOriginal || f == fateAborted {
		return
	}

	tail := r.tailOf(b)
	tail.Uncompared = r.original == nil
	tail.extend(b)

	t := e.transaction
	tail.Interrupted = tail.Interrupted && t.interrupted
	tail.Transactional = tail.Transactional || t.outcome == Committed
	if t.final && t.last == positionOf(b) {
		if tail.Verdicts == nil {
			tail.Verdicts = map[int64]Outcome{}
		}
		tail.Verdicts[b.BaseOffset] = t.outcome
	}

	switch {
	case f == fateRestored:
		tail.Present += b.Count()
	case f == fateMissing:
		tail.Missing += b.Count()
	case f == fatePending, f == fateUncommitted && !t.final:
		tail.Uncertain += b.Count()
	case f == fateUncommitted && t.ambiguous:
		tail.Ambiguous = true
	}

	// The progress stops at the first batch that may still be needed. It goes on behind one that a verdict leaves out.
	isContiguous := tail.Missing+tail.Uncertain == 0
	if f == fateRestored && isContiguous && r.inPlace() {
		tail.Restored.advance(b, e.at)
	}
}

// keepProgress carries over the progress of earlier replays if this run has not measured it, because it has written to
// another topic or could not read the leader.
func (r *partitionReplay) keepProgress() {
	if r.inPlace() {
		return
	}

	for i, tail := range r.result.Tails {
		for _, old := range r.known() {
			if tail.Covers(old) && tail.From == old.From && maps.Equal(tail.Verdicts, old.Verdicts) {
				r.result.Tails[i].Restored = old.Restored
			}
		}
	}
}

// tailOf returns a batch's tail. A tail never grows across the beginning of a known one, because the
// earlier records of the same epoch can have been lost in a later incident. The records on either side of
// interrupted transactions can belong to another incident too.
func (r *partitionReplay) tailOf(b recordbatch.Batch) *Tail {
	epoch := b.Header.PartitionLeaderEpoch
	i := slices.IndexFunc(r.result.Tails, func(t Tail) bool {
		crosses := func(offset int64) bool { return (t.From < offset) != (b.BaseOffset < offset) }
		separates := func(known Tail) bool { return known.Epoch == epoch && crosses(known.From) }
		encloses := func(s Segment) bool {
			hasEpoch := s.Epoch <= epoch && epoch <= s.LastEpoch
			return s.Interrupted && hasEpoch && (crosses(s.From) || crosses(s.Until))
		}
		return t.Epoch == epoch && !slices.ContainsFunc(r.known(), separates) && !slices.ContainsFunc(r.segments, encloses)
	})
	if i < 0 {
		i = len(r.result.Tails)
		empty := kafka.OffsetRange{From: b.BaseOffset, Until: b.BaseOffset}
		r.result.Tails = append(r.result.Tails, Tail{Partition: r.result.Partition, Epoch: epoch, OffsetRange: empty})
		r.result.Tails[i].Interrupted = true // until it gets another kind of batch
	}
	return &r.result.Tails[i]
}

// maxTimestamp is the end of the year 9999 in Unix milliseconds. Producers can go beyond it, but RFC 3339 cannot.
const maxTimestamp = 253_402_300_799_999

func (t *Tail) extend(b recordbatch.Batch) {
	t.From = min(t.From, b.BaseOffset)
	t.Until = max(t.Until, b.LastOffset+1)
	t.MaxBatchBytes = max(t.MaxBatchBytes, len(b.Raw))

	// After compaction, the first timestamp of a header can be a delete horizon in the future.
	first := min(b.Header.FirstTimestamp, b.Header.MaxTimestamp)
	if b.Is(recordbatch.LogAppendTime) {
		first = b.Header.MaxTimestamp
	}
	if first < 0 || b.Header.MaxTimestamp > maxTimestamp {
		return
	}

	if oldest := time.UnixMilli(first).UTC(); t.Oldest.IsZero() || oldest.Before(t.Oldest) {
		t.Oldest = oldest
	}
	if newest := time.UnixMilli(b.Header.MaxTimestamp).UTC(); newest.After(t.Newest) {
		t.Newest = newest
	}
}

func (p *Progress) advance(b recordbatch.Batch, copyAt position) {
	p.Until = max(p.Until, b.LastOffset+1)
	if copyAt.offset >= p.CopyOffset {
		p.CopyOffset = copyAt.offset
		p.CopyEpoch = copyAt.epoch
	}
}
