package history

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// An archive is a lossless, columnar encoding of a history. Each event is split into its numbers (times, sequence
// numbers and offsets) and a template, which is the event's JSON with those numbers set to zero. Templates are
// dictionary-encoded. Numbers are stored as delta-encoded varints, with one column for each kind of number.
//
// The file is a zstd stream that contains archiveMagic followed by length-prefixed sections. The first section holds
// the templates as JSON Lines. Each column then has two sections: one with the first byte of each varint, and one with
// the remaining bytes.
const archiveMagic = "observer-lab events 1\n"

const (
	colTemplate = iota
	colOpAt
	colOpEnd
	colSeq
	colOffset
	colStart
	colSiblingStart // a record with the same sequence number went to another partition
	colAt
	colFrom
	colHW
	colFirstLEO
	colLEO
	columnCount
)

// ticksPerMS is the resolution of [Recorder.Now].
const ticksPerMS = 10

// column holds varints. Their first bytes are kept apart because they compress differently.
type column struct {
	first bytes.Buffer
	rest  bytes.Buffer
}

func (c *column) put(v int64) {
	b := binary.AppendVarint(nil, v)
	c.first.WriteByte(b[0])
	c.rest.Write(b[1:])
}

func (c *column) next() (int64, error) {
	b, err := c.first.ReadByte()
	u := uint64(b & 0x7f)
	if b >= 0x80 {
		var high uint64
		high, err = binary.ReadUvarint(&c.rest)
		u |= high << 7
	}
	return int64(u>>1) ^ -int64(u&1), err // undoes the zigzag encoding of binary.AppendVarint
}

// series identifies the numbers that are delta-encoded against each other.
type series struct {
	column int
	name   string
	id     int64
}

// codec moves numbers between events and columns. Both directions share one traversal.
type codec struct {
	decoding bool
	columns  [columnCount]column
	last     map[series]int64
	now      int64
	err      error
}

// number encodes or decodes *v as a difference from base, and returns the full value. Encoding sets *v to zero.
func (c *codec) number(col int, v *int64, base int64) int64 {
	if c.decoding {
		delta, err := c.columns[col].next()
		if err != nil {
			c.err = fmt.Errorf("column %d: %w", col, err)
		}
		*v = base + delta
		return *v
	}
	value := *v
	c.columns[col].put(value - base)
	*v = 0
	return value
}

// time is like number, but for a time in milliseconds. base and the result are in ticks.
func (c *codec) time(col int, ms *float64, base int64) int64 {
	ticks := int64(math.Round(*ms * ticksPerMS))
	if float64(ticks)/ticksPerMS != *ms {
		c.err = fmt.Errorf("time %v ms: expected a multiple of 0.1 ms", *ms)
	}
	value := c.number(col, &ticks, base)
	*ms = float64(ticks) / ticksPerMS
	return value
}

// delta is like number, but uses the previous value of series s as the base.
func (c *codec) delta(s series, v *int64) int64 {
	value := c.number(s.column, v, c.last[s])
	c.last[s] = value
	return value
}

// event returns a copy of e whose numbers are zeroed (when encoding) or restored (when decoding).
func (c *codec) event(e Event) Event {
	switch {
	case e.Op != nil:
		c.now = c.time(colOpAt, &e.At, c.now)
		e.Op = c.op(*e.Op)
	case e.View != nil:
		v := *e.View
		from := series{column: colFrom}
		c.last[from] = c.time(colFrom, &v.From, c.last[from])
		c.now = c.time(colAt, &e.At, max(c.now, c.last[from]))
		v.Partitions = slices.Clone(v.Partitions)
		for i := range v.Partitions {
			c.partition(&v.Partitions[i])
		}
		e.View = &v
	default:
		c.now = c.time(colAt, &e.At, c.now)
	}
	return e
}

func (c *codec) op(op Op) *Op {
	c.time(colOpEnd, &op.End, c.now)
	seq := c.delta(series{colSeq, op.Producer, int64(op.Partition)}, &op.Seq)
	c.delta(series{colOffset, op.Topic, int64(op.Partition)}, &op.Offset)
	start := series{colStart, op.Producer, seq}
	if sibling, ok := c.last[start]; ok {
		c.time(colSiblingStart, &op.Start, sibling)
	} else {
		c.last[start] = c.time(colStart, &op.Start, c.last[series{colStart, op.Producer, seq - 1}])
	}
	return &op
}

func (c *codec) partition(p *Partition) {
	// The high watermark and the log end offsets are all close to the last acknowledged offset.
	acked := c.last[series{colOffset, p.Topic, int64(p.ID)}]
	c.number(colHW, &p.HW, acked)
	p.LEO = maps.Clone(p.LEO)
	col := colFirstLEO
	base := acked
	for _, broker := range slices.Sorted(maps.Keys(p.LEO)) {
		end := p.LEO[broker]
		base = c.number(col, &end, base)
		col = colLEO
		p.LEO[broker] = end
	}
}

func (c *codec) sections(templates *bytes.Buffer) []*bytes.Buffer {
	out := []*bytes.Buffer{templates}
	for i := range c.columns {
		out = append(out, &c.columns[i].first, &c.columns[i].rest)
	}
	return out
}

// Archive returns h in a compact, lossless encoding that [Load] reads. It fails if a time is not a multiple of 0.1 ms.
func (h History) Archive() ([]byte, error) {
	c := codec{last: map[series]int64{}}
	var templates bytes.Buffer
	ids := map[string]int64{}
	for i, e := range h {
		line, err := json.Marshal(c.event(e))
		if err := errors.Join(err, c.err); err != nil {
			return nil, fmt.Errorf("archive event %d: %w", i+1, err)
		}
		id, ok := ids[string(line)]
		if !ok {
			id = int64(len(ids))
			ids[string(line)] = id
			templates.Write(append(line, '\n'))
		}
		c.columns[colTemplate].put(id)
	}
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, fmt.Errorf("compress history: %w", err)
	}
	out := z.EncodeAll([]byte(archiveMagic), nil)
	for _, s := range c.sections(&templates) { // a frame each, for separate entropy tables
		out = z.EncodeAll(append(binary.AppendUvarint(nil, uint64(s.Len())), s.Bytes()...), out)
	}
	return out, z.Close()
}

// decodeArchive decodes the decompressed sections of an archive.
func decodeArchive(data []byte) (History, error) {
	c := codec{decoding: true, last: map[series]int64{}}
	var lines bytes.Buffer
	in := bytes.NewBuffer(data)
	for i, s := range c.sections(&lines) {
		size, err := binary.ReadUvarint(in)
		if err != nil || size > uint64(in.Len()) {
			return nil, fmt.Errorf("section %d is truncated", i)
		}
		s.Write(in.Next(int(size)))
	}
	templates, err := decodeLines(lines.Bytes())
	if err != nil {
		return nil, fmt.Errorf("templates: %w", err)
	}
	h := make(History, c.columns[colTemplate].first.Len())
	for i := range h {
		id, err := c.columns[colTemplate].next()
		if err != nil || id < 0 || id >= int64(len(templates)) {
			return nil, fmt.Errorf("event %d: no template %d", i+1, id)
		}
		h[i] = c.event(templates[id])
		if err := errors.Join(c.err, validateEvent(h[i], h[:i])); err != nil {
			return nil, fmt.Errorf("event %d: %w", i+1, err)
		}
	}
	return h, nil
}
