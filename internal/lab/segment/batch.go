// Package segment reads and truncates Kafka log segments in record batch format v2 (KIP-98).
package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// Offsets of the fields of a batch header (KIP-98, 'Message Format'). All numbers are big-endian.
// The length counts from the leader epoch on, the checksum covers everything from the attributes on.
const (
	lengthAt          = 8
	magicAt           = 16
	crcAt             = 17
	attributesAt      = 21
	lastOffsetDeltaAt = 23
	headerSize        = 61
	prefixSize        = 12 // base offset and length
)

// maxBatch limits the allocation for one batch, in bytes: about four times the default message.max.bytes.
const maxBatch = 4 << 20

// Batch is one record batch. Raw is only valid until the next one is read.
type Batch struct {
	BaseOffset, LastOffset int64
	Raw                    []byte
}

// Reader reads batches sequentially.
type Reader struct {
	in  io.Reader
	at  int64
	buf []byte
}

// NewReader returns a Reader for the segment data in in.
func NewReader(in io.Reader) *Reader { return &Reader{in: in} }

// ErrCorrupt is wrapped by errors that report an invalid batch.
var ErrCorrupt = errors.New("corrupt record batch")

// Next returns the next batch. It returns io.EOF at the end of the segment or at preallocated zeros, and wraps
// [ErrCorrupt] for a CRC mismatch, a truncated batch or an unsupported format.
func (r *Reader) Next() (Batch, error) {
	r.buf = append(r.buf[:0], make([]byte, prefixSize)...)
	n, err := io.ReadFull(r.in, r.buf)
	if errors.Is(err, io.EOF) {
		return Batch{}, io.EOF
	}
	if err != nil {
		return Batch{}, fmt.Errorf("%w at byte %d: %d bytes of a header of %d", ErrCorrupt, r.at, n, prefixSize)
	}
	length := int64(int32(binary.BigEndian.Uint32(r.buf[lengthAt:])))
	if length == 0 && binary.BigEndian.Uint64(r.buf) == 0 {
		return Batch{}, io.EOF
	}
	if length < headerSize-prefixSize || length > maxBatch {
		return Batch{}, fmt.Errorf("%w at byte %d: length %d, expected %d to %d",
			ErrCorrupt, r.at, length, headerSize-prefixSize, maxBatch)
	}
	r.buf = append(r.buf, make([]byte, length)...)
	if n, err := io.ReadFull(r.in, r.buf[prefixSize:]); err != nil {
		return Batch{}, fmt.Errorf("%w at byte %d: %d of %d bytes", ErrCorrupt, r.at, n, length)
	}
	b, err := parse(r.buf)
	if err != nil {
		return Batch{}, fmt.Errorf("%w at byte %d: %w", ErrCorrupt, r.at, err)
	}
	r.at += int64(len(r.buf))
	return b, nil
}

// parse decodes a batch header and verifies the CRC-32C.
func parse(raw []byte) (Batch, error) {
	if magic := raw[magicAt]; magic != 2 {
		return Batch{}, fmt.Errorf("magic %d, expected 2", magic)
	}
	want := binary.BigEndian.Uint32(raw[crcAt:])
	if got := crc32.Checksum(raw[attributesAt:], crc32.MakeTable(crc32.Castagnoli)); got != want {
		return Batch{}, fmt.Errorf("checksum %08x, header says %08x", got, want)
	}
	base, delta := int64(binary.BigEndian.Uint64(raw)), int64(int32(binary.BigEndian.Uint32(raw[lastOffsetDeltaAt:])))
	if base < 0 || delta < 0 {
		return Batch{}, fmt.Errorf("base offset %d, last offset delta %d: expected none below 0", base, delta)
	}
	return Batch{BaseOffset: base, LastOffset: base + delta, Raw: raw}, nil
}
