package export

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"unicode"
	"unicode/utf8"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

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

// WriteJSON verifies the export, and writes each distinct record as a line of JSON, with its timestamp in Unix
// milliseconds. Control records and aborted transactions are left out.
func (e Export) WriteJSON(ctx context.Context, w io.Writer) error {
	out := json.NewEncoder(w)
	return e.readDistinct(ctx, func(o Origin, b recordbatch.Batch, outcome Outcome) error {
		return writeLines(out, o, b, outcome)
	})
}

func writeLines(out *json.Encoder, o Origin, b recordbatch.Batch, outcome Outcome) error {
	records, err := b.Records()
	if err != nil || outcome == Aborted {
		return err
	}

	for _, r := range records {
		l := line{
			Topic:       o.Topic,
			Partition:   o.Partition,
			Offset:      r.Offset,
			Epoch:       b.Header.PartitionLeaderEpoch,
			Timestamp:   r.Timestamp,
			Transaction: outcome,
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

// ReadTopic visits the distinct batches of a topic's partitions, in order, without those of aborted and open
// transactions.
func (e Export) ReadTopic(ctx context.Context, topic string, visit func(recordbatch.Batch) error) error {
	ofTopic := e.Where(func(s Segment) bool { return s.Topic == topic })
	return ofTopic.readDistinct(ctx, func(_ Origin, b recordbatch.Batch, outcome Outcome) error {
		if outcome == Aborted || outcome == Undecided {
			return nil
		}
		return visit(b)
	})
}

// readDistinct verifies each partition, and then visits its distinct data batches with their transactions' outcomes.
func (e Export) readDistinct(ctx context.Context, visit func(Origin, recordbatch.Batch, Outcome) error) error {
	for _, segments := range e.partitions() {
		x := newIndex()
		for _, s := range segments {
			if err := x.add(s.read(ctx)); err != nil {
				return err
			}
		}

		origin := segments[0].Origin
		err := x.drain(func(b recordbatch.Batch, e *entry) error { return visit(origin, b, e.transaction.outcome) })
		if err != nil {
			return err
		}
	}
	return nil
}

func firstOffset(segments []Segment) int64 {
	return slices.MinFunc(segments, func(a, b Segment) int { return cmp.Compare(a.From, b.From) }).From
}
