package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// ErrTombstonesExpired ends a replay into a compacted partition that could bring deleted keys back.
var ErrTombstonesExpired = errors.New("the loss is older than delete.retention.ms and the log has been cleaned " +
	"since, so a replay could bring back deleted keys; copy the records to a side topic instead")

// mode says what becomes of the records that the original partition lacks.
type mode int

const (
	counting  mode = iota // they are only counted
	replaying             // they go back into that partition
	copying               // they go to a side topic
)

// partitionReplay compares the segments of one partition with a leader's log, and produces what that log lacks.
type partitionReplay struct {
	client   *kafka.Client
	snapshot *kafka.Snapshot
	options  ReplayOptions
	segments []Segment
	mode     mode
	// limit is the maxBytes of [Export.Survey].
	limit  int
	result Result

	// topic receives the records, and target is the leader of its partition. Counting needs neither.
	topic  *kafka.Topic
	target *kafka.ReplicaLog
	// original is the leader of the partition that was exported. Counting and copying go on if it is nil.
	original *kafka.ReplicaLog
	// epochs maps the leader epochs in the compared part of the log to the offsets of their batches.
	epochs map[int32]kafka.OffsetRange
	// cleaned is set if retention or compaction has removed records from that part.
	cleaned bool
	// newer is set if the records go back into a compacted partition.
	newer *newerValues
	// labeledCopies has the fingerprints of the batches in a side topic.
	labeledCopies map[digest]bool
}

// position is the offset and the leader epoch of a batch or a record.
type position struct {
	offset int64
	epoch  int32
}

func (p position) after(other position) bool {
	return p.epoch > other.epoch || p.epoch == other.epoch && p.offset > other.offset
}

// positionOf returns where the batch is in the log that it was read from.
func positionOf(b recordbatch.Batch) position {
	return position{offset: b.BaseOffset, epoch: b.Header.PartitionLeaderEpoch}
}

// inPlace reports whether the records are compared with their original partition, and go nowhere else.
func (r *partitionReplay) inPlace() bool { return r.original != nil && r.mode != copying }

func (r *partitionReplay) run(ctx context.Context) error {
	r.result.Origin = r.segments[0].Origin
	if err := r.openTarget(ctx); err != nil {
		return err
	}

	x, err := r.compare(ctx, r.result.Find(r.snapshot))
	if err != nil && r.mode != replaying && ctx.Err() == nil {
		// A count or a side topic is useful even if the leader cannot be read. All records then count as missing.
		r.result.Spanning = 0
		x, err = r.compare(ctx, nil)
	}
	if err != nil {
		return err
	}

	// After a failure, the rest is only counted, so that the tails tell how far the replay has got.
	var failure error
	err = x.drain(func(b recordbatch.Batch, e *entry) error {
		f, producible := r.classify(b, e)
		if producible && r.mode != counting && failure == nil {
			failure = r.produce(ctx, b, e)
			if failure == nil {
				f = fateRestored
			}
		}
		r.tally(b, e, f)
		return nil
	})
	if err != nil {
		r.result.Tails = nil
		return err
	}

	r.keepProgress()
	r.result.Counted = true
	return failure
}

// compare verifies the segments, decides their transactions, and marks the batches that need no replay, because the
// original topic has them. That topic may be nil.
func (r *partitionReplay) compare(ctx context.Context, original *kafka.Topic) (x *index, err error) {
	r.original, err = r.openLeader(ctx, original, r.result.Partition)
	if err != nil {
		return nil, err
	}

	x, from, err := r.indexSegments(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.decide(ctx, x); err != nil || r.original == nil {
		return x, err
	}
	return x, r.findCopies(ctx, x, from)
}

// indexSegments also returns the lowest offset at which the original partition can have a copy of a batch.
func (r *partitionReplay) indexSegments(ctx context.Context) (x *index, from int64, err error) {
	x = newIndex()
	from = firstOffset(r.segments)

	for _, s := range r.segments {
		batches, first, err := r.withBeginnings(ctx, s)
		if err != nil {
			return nil, 0, err
		}
		from = min(from, first)

		if err := x.add(batches); err != nil {
			return nil, 0, err
		}
		if r.newer == nil {
			continue
		}
		if err := batches(r.newer.addExported); err != nil {
			return nil, 0, err
		}
	}

	for _, s := range r.segments {
		if !s.Interrupted {
			continue
		}
		if err := x.reopen(s.read(ctx)); err != nil {
			return nil, 0, err
		}
	}
	return x, from, nil
}

// openTarget prepares what the mode needs for writing.
func (r *partitionReplay) openTarget(ctx context.Context) (err error) {
	if r.mode == counting {
		return nil
	}

	r.topic = r.options.target(r.snapshot, r.result.Origin)
	partition := r.result.Partition
	if r.mode == copying {
		partition %= int32(len(r.topic.Partitions))
	}

	r.target, err = r.openLeader(ctx, r.topic, partition)
	switch {
	case err != nil:
		return err
	case r.target == nil:
		return advice.Errorf("no leader; %s shows the next steps", advice.Step{Kind: advice.Status})
	case r.mode == copying:
		return r.readSideTopic(ctx)
	case r.topic.Compacted:
		r.newer = newNewerValues()
	}
	return nil
}

// openLeader returns nil if the topic is nil, or the partition has no leader.
func (r *partitionReplay) openLeader(ctx context.Context, t *kafka.Topic, partition int32) (*kafka.ReplicaLog, error) {
	p := r.snapshot.Partition(lo.FromPtr(t).Name, partition)
	if p == nil || p.Leader == kafka.None {
		return nil, nil
	}
	return r.client.OpenLog(ctx, t, p.ID, p.Leader)
}

// withBeginnings prepends to a segment the batches of the transactions that it continues. The leader has lost their
// markers and may have aborted them since, so replaying only the segment would break atomicity. It also returns the
// lowest offset at which the original partition can have a copy of any of these batches.
func (r *partitionReplay) withBeginnings(ctx context.Context, s Segment) (batches stream, from int64, err error) {
	producers, err := continuingProducers(s.read(ctx))
	if err != nil || r.original == nil {
		return s.read(ctx), 0, err
	}

	continues, err := precedes(ctx, r.original, s)
	if err != nil || !continues {
		return s.read(ctx), 0, err
	}

	if s.Interrupted { // its transactions are whole
		return s.read(ctx), s.From, nil
	}

	beginnings, err := openAt(ctx, r.original, s.From, producers)
	r.result.Spanning += len(beginnings)
	from = s.From
	for _, offset := range beginnings {
		from = min(from, offset)
	}

	return func(visit visitor) error {
		err := r.original.Read(ctx, from, s.From, func(b recordbatch.Batch) error {
			if first, ok := beginnings[b.Header.ProducerID]; ok && b.BaseOffset >= first {
				return visit(b)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return s.read(ctx)(visit)
	}, from, err
}

// candidate is a batch in the original partition that has the content of an exported one.
type candidate struct {
	content     digest
	at          position
	transaction *transaction
}

// findCopies reads the original partition from an offset on, and marks the entries that it has: as originals, through a
// producer's retry, or through an earlier replay.
func (r *partitionReplay) findCopies(ctx context.Context, x *index, from int64) error {
	var candidates []candidate
	var values []targetRecord
	ts := newTransactions()
	next := firstOffset(r.segments)
	r.epochs = map[int32]kafka.OffsetRange{}

	err := r.readOriginal(ctx, from, func(b recordbatch.Batch) error {
		next = r.noteOffsets(b, next)
		t, err := ts.track(b)
		if err != nil || b.Count() == 0 {
			return err
		}

		records, err := b.Records()
		if content := fingerprint(records); x.byContent[content] != nil {
			candidates = append(candidates, candidate{content: content, at: positionOf(b), transaction: t})
		}
		if r.newer != nil {
			values = append(values, r.newer.relevant(b, records, t)...)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("compare with the leader's log: %w", err)
	}
	r.cleaned = r.cleaned || next < r.original.End

	for _, value := range values {
		r.newer.addTarget(value)
	}
	for _, c := range candidates {
		r.claim(x, c)
	}
	return nil
}

// readOriginal reads the original partition from an offset on, within the limit of a survey.
func (r *partitionReplay) readOriginal(ctx context.Context, from int64, visit visitor) error {
	hasCopies := slices.ContainsFunc(r.known(), func(t Tail) bool { return t.Restored.Until > 0 })
	isLimited := r.limit > 0 && !hasCopies
	var exportEnd int64
	for _, segment := range r.segments {
		exportEnd = max(exportEnd, segment.Until)
	}

	left := r.limit
	return r.original.Read(ctx, from, r.original.End, func(b recordbatch.Batch) error {
		if isLimited && left <= 0 {
			return kafka.ErrStopReading
		}
		if b.BaseOffset >= exportEnd {
			left -= len(b.Raw)
		}
		return visit(b)
	})
}

// noteOffsets updates r.epochs and r.cleaned with a batch of the leader. expected is the offset at which the
// batch should begin, and the result is the offset at which the next batch should.
func (r *partitionReplay) noteOffsets(b recordbatch.Batch, expected int64) int64 {
	offsets, seen := r.epochs[b.Header.PartitionLeaderEpoch]
	offsets.Until = b.LastOffset + 1
	if !seen {
		offsets.From = b.BaseOffset
	}
	r.epochs[b.Header.PartitionLeaderEpoch] = offsets

	if b.LastOffset < expected {
		return expected
	}
	endsGap := b.IsGapMarker() && seen
	skipsOffsets := b.BaseOffset > expected && !endsGap
	lacksRecords := int64(b.Header.NumRecords) <= b.LastOffset-b.BaseOffset
	r.cleaned = r.cleaned || skipsOffsets || lacksRecords
	return b.LastOffset + 1
}

func (r *partitionReplay) claim(x *index, c candidate) {
	if c.transaction.outcome == Aborted {
		for _, e := range x.byContent[c.content] {
			e.transaction.revoked = true
		}
		return
	}

	if e := x.claim(c.content); e != nil {
		e.present = c.transaction.outcome != Undecided && c.at.offset < r.original.HighWatermark
		e.at = c.at
		e.transaction.blocked = e.transaction.blocked || !e.present
	}
}

// cleanedUp reports whether the original partition once had the batch or a replayed copy, which retention or compaction
// may have removed since. Such a batch must not be replayed again. at is where the partition had it.
func (r *partitionReplay) cleanedUp(b recordbatch.Batch, t *transaction) (at position, had bool) {
	if r.original == nil || t.blocked {
		return at, false
	}

	at = positionOf(b)
	had = !t.revoked && b.LastOffset < r.epochs[at.epoch].Until
	for _, tail := range r.known() {
		if tail.has(positionOf(b)) && b.LastOffset < tail.Restored.Until && !t.leftOut {
			at = position{offset: tail.Restored.CopyOffset, epoch: tail.Restored.CopyEpoch}
			had = true
		}
	}

	for epoch, offsets := range r.epochs {
		if epoch > at.epoch && offsets.From <= at.offset { // the copy was lost too
			return at, false
		}
	}
	mayBeCleaned := min(b.BaseOffset, at.offset) < r.original.Start || r.result.Find(r.snapshot).Compacted
	return at, had && mayBeCleaned && at.offset < r.original.End
}

// known returns what earlier runs have found out about the partition.
func (r *partitionReplay) known() []Tail { return r.options.Known[r.result.Key()] }

// classify determines a batch's fate, and whether it should be produced. It adds aborted, present, open and blocked
// batches to the counts of the result.
func (r *partitionReplay) classify(b recordbatch.Batch, e *entry) (f fate, producible bool) {
	t := e.transaction
	if at, had := r.cleanedUp(b, t); had && !e.present {
		e.at = at
		e.present = true
	}

	switch {
	case t.outcome == Aborted && t.unmarked:
		r.result.Aborted += b.Count()
		return fateUncommitted, false
	case t.outcome == Aborted:
		r.result.Aborted += b.Count()
		return fateAborted, false
	case e.present && e.at == positionOf(b):
		r.result.Present += b.Count()
		return fateOriginal, false
	case e.present:
		r.result.Present += b.Count()
		return fateRestored, false
	case t.ongoing:
		r.result.Blocked += b.Count()
		return fateUncommitted, false
	case t.outcome == Undecided:
		r.result.Open += b.Count()
		return fateUncommitted, false
	case t.blocked && e.at == positionOf(b):
		r.result.Blocked += b.Count()
		return fatePending, false
	case t.blocked:
		r.result.Blocked += b.Count()
		return fateMissing, false
	}

	only := r.options.Only
	return fateMissing, only == nil || only(r.result.Partition, b.Header.PartitionLeaderEpoch, b.BaseOffset)
}

func (r *partitionReplay) produce(ctx context.Context, b recordbatch.Batch, e *entry) error {
	detached, err := r.detach(b)
	if err != nil || detached.Count() == 0 {
		return err
	}
	if r.mayLackTombstones() {
		return ErrTombstonesExpired
	}

	e.at.epoch = r.snapshot.Partition(r.topic.Name, r.target.Partition).LeaderEpoch
	if e.at.offset, err = r.target.Append(ctx, detached); err != nil {
		return fmt.Errorf("%s has not accepted the lost offset %d: %w; "+
			"check status and its settings, or use --copy or --keep", r.topic.Name, b.BaseOffset, err)
	}

	r.result.Replayed += detached.Count()
	return nil
}

// mayLackTombstones reports whether a key may have been deleted since the loss without a trace in the log.
func (r *partitionReplay) mayLackTombstones() bool {
	if r.newer == nil || !r.cleaned {
		return false
	}

	age := time.Since(r.newer.lostAt)
	if age < -kafka.ClockSkew {
		return true // producers choose timestamps, and one in the future proves nothing
	}
	if !r.options.LostAt.IsZero() {
		age = max(age, time.Since(r.options.LostAt))
	}
	return age >= r.topic.DeleteRetention
}

// detach returns what to produce for a batch, which may be nothing.
func (r *partitionReplay) detach(b recordbatch.Batch) (recordbatch.Batch, error) {
	detached, err := b.Detach()
	switch {
	case err != nil:
		return detached, err
	case r.mode == copying:
		return r.label(b, detached.Header)
	case r.newer == nil:
		return detached, nil
	}

	records, present, err := r.newer.current(b)
	if err != nil || int64(len(records)) == b.Count() {
		return detached, err
	}

	r.result.Present += present
	r.result.Superseded += b.Count() - present - int64(len(records))
	if len(records) == 0 {
		return recordbatch.Batch{}, nil
	}
	return recordbatch.Encode(detached.Header, records)
}
