// Package recordbatch reads and writes Kafka record batches in format v2 (KIP-98).
package recordbatch

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Byte positions in a batch header. The length counts from the leader epoch on, the CRC from the attributes on.
const (
	lengthAt     = 8
	prefixSize   = 12
	magicAt      = 16
	crcAt        = 17
	attributesAt = 21
	headerSize   = 61
)

// The bits of a batch's attributes.
const (
	codecMask     int16 = 0x07
	LogAppendTime int16 = 0x08
	Transactional int16 = 0x10
	Control       int16 = 0x20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is a record batch with a valid CRC.
type Batch struct {
	BaseOffset int64
	LastOffset int64
	Header     kmsg.RecordBatch
	// Raw is the whole batch, as in a log segment.
	Raw []byte
}

// Is reports whether an attribute bit is set.
func (b Batch) Is(attribute int16) bool { return b.Header.Attributes&attribute != 0 }

// Count returns the number of records, not counting control records.
func (b Batch) Count() int64 {
	if b.Is(Control) {
		return 0
	}
	return int64(b.Header.NumRecords)
}

// Seal serializes a batch whose records are already encoded, and computes its magic, length and CRC.
func Seal(h kmsg.RecordBatch) Batch {
	h.Magic = 2
	h.Length = int32(headerSize - prefixSize + len(h.Records))
	raw := h.AppendTo(nil)
	h.CRC = int32(crc32.Checksum(raw[attributesAt:], castagnoli))
	binary.BigEndian.PutUint32(raw[crcAt:], uint32(h.CRC))
	return newBatch(h, raw)
}

func newBatch(h kmsg.RecordBatch, raw []byte) Batch {
	return Batch{BaseOffset: h.FirstOffset, LastOffset: h.FirstOffset + int64(h.LastOffsetDelta), Header: h, Raw: raw}
}

// parse decodes a batch header and verifies the CRC-32C. raw must have at least headerSize bytes.
func parse(raw []byte) (Batch, error) {
	if magic := raw[magicAt]; magic != 2 {
		return Batch{}, fmt.Errorf("magic %d, expected 2", magic)
	}

	var h kmsg.RecordBatch
	if err := h.ReadFrom(raw); err != nil {
		return Batch{}, err
	}
	if got := crc32.Checksum(raw[attributesAt:], castagnoli); got != uint32(h.CRC) {
		return Batch{}, fmt.Errorf("checksum %08x, header says %08x", got, uint32(h.CRC))
	}

	b := newBatch(h, raw)
	if b.BaseOffset < 0 || b.LastOffset < b.BaseOffset {
		return Batch{}, fmt.Errorf("invalid offsets %d to %d", b.BaseOffset, b.LastOffset)
	}
	return b, nil
}
