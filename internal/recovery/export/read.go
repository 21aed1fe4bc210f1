package export

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
)

// Outcome is the result of a record's transaction, according to the commit and abort markers in an export.
type Outcome string

// The outcomes.
const (
	NoTransaction Outcome = ""
	Committed     Outcome = "committed"
	Aborted       Outcome = "aborted"
	Undecided     Outcome = "open" // the export has no marker that proves the outcome
)

// isVisible reports whether a read_committed consumer would have received the records.
func (o Outcome) isVisible() bool { return o == NoTransaction || o == Committed }

// batchKey identifies a transactional batch within a partition, even after compaction has removed some of its records.
type batchKey struct {
	offset, producer int64
	epoch            int32
}

func keyOf(b recordbatch.Batch) batchKey {
	return batchKey{offset: b.BaseOffset, producer: b.Header.ProducerID, epoch: b.Header.PartitionLeaderEpoch}
}

// readOutcomes verifies the segments of one partition, and returns the outcome of each transactional batch. A marker
// also applies to earlier batches in other segments, if the segments overlap.
func readOutcomes(ctx context.Context, segments []Segment) (map[batchKey]Outcome, error) {
	outcomes := map[batchKey]Outcome{}
	markers := map[batchKey]txn.Marker{}
	previous := map[batchKey]batchKey{} // maps a batch to the preceding batch of its transaction

	for _, s := range segments {
		latest := map[int64]batchKey{} // maps a producer ID to the last batch of its open transaction
		err := s.read(ctx)(func(b recordbatch.Batch) error {
			if !b.Is(recordbatch.Transactional) {
				return nil
			}

			key := keyOf(b)
			if before, isOpen := latest[key.producer]; isOpen && before.offset < key.offset {
				previous[key] = before
			}
			if !b.Is(recordbatch.Control) {
				latest[key.producer] = key
				outcomes[key] = Undecided
				return nil
			}

			delete(latest, key.producer)
			marker, err := txn.MarkerOf(b)
			if marker.Known {
				markers[key] = marker.Value
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	for end, marker := range markers {
		for key, found := previous[end]; found; key, found = previous[key] {
			switch {
			case marker.Committed && outcomes[key] != Aborted:
				outcomes[key] = Committed
			case !marker.Committed && end.epoch == key.epoch:
				// Trust an abort marker only if it has the same leader epoch as the batch. After a leader change, the original
				// commit marker may have been lost, and the transaction aborted although its producer had committed it.
				outcomes[key] = Aborted
			}
		}
	}
	return outcomes, nil
}

// exportedBatch is a data batch of an export.
type exportedBatch struct {
	recordbatch.Batch
	origin  Origin
	outcome Outcome
	// records holds the batch's records, except for duplicates of records in another segment. It is never empty.
	records []recordbatch.Record
}

// readDistinct visits each record of the export once, partition by partition. Printing, counting and copying all use
// it, so that they agree. Memory grows with the transactional batches and the overlapping records of one partition.
func (e Export) readDistinct(ctx context.Context, visit func(exportedBatch) error) error {
	for _, segments := range e.partitions() {
		outcomes, err := readOutcomes(ctx, segments)
		if err != nil {
			return err
		}

		seen := recordSet{}
		err = readMerged(ctx, segments, func(s Segment, b recordbatch.Batch) error {
			if b.Count() == 0 {
				return nil
			}
			records, err := b.Records()
			if err != nil {
				return errkind.Integrity.Errorf("%s is damaged: %w", s.path, err)
			}

			overlaps := func(other Segment) bool { return other.From <= b.LastOffset && b.BaseOffset < other.Until }
			if lo.CountBy(segments, overlaps) > 1 {
				records = seen.addNew(b.Header.PartitionLeaderEpoch, records)
			}
			if len(records) == 0 {
				return nil
			}
			return visit(exportedBatch{Batch: b, origin: s.Origin, outcome: outcomes[keyOf(b)], records: records})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readMerged visits the batches of a partition's segments in the order in which they were written: by leader epoch and
// offset. The segments cannot be read one after another, because one segment may contain offsets that another skips. A
// segment skips offsets if it comes from a compacted log, or contains only one transaction.
func readMerged(ctx context.Context, segments []Segment, visit func(Segment, recordbatch.Batch) error) error {
	type cursor struct {
		segment Segment
		batch   recordbatch.Batch
		next    func() (recordbatch.Batch, error, bool)
	}
	compare := func(a, b cursor) int {
		return cmp.Or(
			cmp.Compare(a.batch.Header.PartitionLeaderEpoch, b.batch.Header.PartitionLeaderEpoch),
			cmp.Compare(a.batch.BaseOffset, b.batch.BaseOffset),
			cmp.Compare(b.batch.Count(), a.batch.Count()), // the least compacted copy first
		)
	}

	var queue []cursor // sorted
	advance := func(c cursor) (err error) {
		var found bool
		c.batch, err, found = c.next()
		if found {
			i, _ := slices.BinarySearchFunc(queue, c, compare)
			queue = slices.Insert(queue, i, c)
		}
		return err
	}

	for _, s := range segments {
		next, stop := iter.Pull2(s.read(ctx).all)
		defer stop()
		if err := advance(cursor{segment: s, next: next}); err != nil {
			return err
		}
	}
	for len(queue) > 0 {
		first := queue[0]
		queue = queue[1:]
		if err := visit(first.segment, first.batch); err != nil {
			return err
		}
		if err := advance(first); err != nil {
			return err
		}
	}
	return nil
}

// recordSet detects duplicate records by their leader epoch, offset and content. Comparing whole batches would miss
// duplicates, because each replica compacts its own log, and may keep different records of the same batch. The epoch
// and offset alone are not enough, because two sites with separate quorums can write different records with the same
// epoch and offset.
type recordSet map[digest]bool

// addNew adds the records, and returns those that were not in the set yet.
func (set recordSet) addNew(epoch int32, records []recordbatch.Record) (added []recordbatch.Record) {
	for _, r := range records {
		content := kmsg.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}
		sum := sha256.Sum256(content.AppendTo(fmt.Appendln(nil, epoch, r.Offset, r.Timestamp)))
		if !set[digest(sum[:])] {
			set[digest(sum[:])] = true
			added = append(added, r)
		}
	}
	return added
}

// ReadTopic visits the distinct batches of a topic's partitions in order, except for aborted and open transactions.
func (e Export) ReadTopic(ctx context.Context, topic string, visit func(recordbatch.Batch) error) error {
	ofTopic := e.Where(func(s Segment) bool { return s.Topic == topic })
	return ofTopic.readDistinct(ctx, func(b exportedBatch) error {
		if !b.outcome.isVisible() {
			return nil
		}
		return visit(b.Batch)
	})
}

// Counts are numbers of distinct records.
type Counts struct {
	Records int64 `json:"records"`
	// Aborted and Open count the records of aborted and open transactions. Both are included in Records.
	Aborted int64 `json:"aborted,omitempty"`
	Open    int64 `json:"open,omitempty"`
}

func (c *Counts) add(b exportedBatch) {
	n := int64(len(b.records))
	c.Records += n
	if b.outcome == Aborted {
		c.Aborted += n
	}
	if b.outcome == Undecided {
		c.Open += n
	}
}

// Summary describes the exported records of one partition.
type Summary struct {
	kafka.PartitionID
	kafka.OffsetRange
	Counts
}

// Summarize verifies the export, and counts the records that [Export.WriteJSON] prints.
func (e Export) Summarize(ctx context.Context) ([]Summary, error) {
	var all []Summary
	var partition string
	err := e.readDistinct(ctx, func(b exportedBatch) error {
		first, last := b.records[0].Offset, b.records[len(b.records)-1].Offset
		if b.origin.Key() != partition {
			partition = b.origin.Key()
			all = append(all, Summary{PartitionID: b.origin.PartitionID(), OffsetRange: kafka.OffsetRange{From: first}})
		}

		summary := &all[len(all)-1]
		summary.From = min(summary.From, first)
		summary.Until = max(summary.Until, last+1)
		summary.add(b)
		return nil
	})
	return all, err
}

// payload encodes as null, as a string if it is text, and otherwise as {"base64": "..."}.
type payload []byte

func (p payload) MarshalJSON() ([]byte, error) {
	binary := func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }
	switch {
	case p == nil:
		return json.Marshal(nil)
	case !utf8.Valid(p) || bytes.ContainsFunc(p, binary):
		return json.Marshal(map[string][]byte{"base64": p})
	}
	return json.Marshal(string(p))
}

type pair struct {
	Key   payload `json:"key"`
	Value payload `json:"value"`
}

type line struct {
	Topic       string  `json:"topic"`
	Partition   int32   `json:"partition"`
	Offset      int64   `json:"offset"`
	Epoch       int32   `json:"epoch"`
	Timestamp   int64   `json:"timestamp"`
	Transaction Outcome `json:"transaction,omitempty"`
	pair
	Headers []pair `json:"headers,omitempty"`
}

// WriteJSON writes each record once, as a line of JSON with its timestamp in Unix milliseconds. Transaction markers are
// left out. It writes nothing if a segment is damaged.
func (e Export) WriteJSON(ctx context.Context, w io.Writer) error {
	for _, s := range e.Segments {
		if err := s.Verify(ctx); err != nil {
			return err
		}
	}

	out := json.NewEncoder(w)
	return e.readDistinct(ctx, func(b exportedBatch) error { return writeLines(out, b) })
}

func writeLines(out *json.Encoder, b exportedBatch) error {
	for _, r := range b.records {
		l := line{
			Topic:       b.origin.Topic,
			Partition:   b.origin.Partition,
			Offset:      r.Offset,
			Epoch:       b.Header.PartitionLeaderEpoch,
			Timestamp:   r.Timestamp,
			Transaction: b.outcome,
			pair:        pair{Key: r.Key, Value: r.Value},
		}

		for _, h := range r.Headers {
			l.Headers = append(l.Headers, pair{Key: payload(h.Key), Value: h.Value})
		}

		if err := out.Encode(l); err != nil {
			return err
		}
	}
	return nil
}
