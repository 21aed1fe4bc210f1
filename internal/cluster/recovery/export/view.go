package export

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"unicode"
	"unicode/utf8"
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
