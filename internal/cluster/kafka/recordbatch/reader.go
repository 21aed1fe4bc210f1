package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrCorrupt is wrapped by errors that report an invalid batch.
var ErrCorrupt = errors.New("corrupt record batch")

// ErrIncomplete reports that the input ends within a batch.
var ErrIncomplete = errors.New("the batch is incomplete")

// Reader reads batches sequentially, holding one of them in memory.
type Reader struct {
	in  io.Reader
	at  int64
	buf bytes.Buffer
}

// NewReader returns a Reader for a log segment, or for the records of a Fetch response.
func NewReader(in io.Reader) *Reader { return &Reader{in: in} }

// Position returns the size in bytes of the batches returned so far.
func (r *Reader) Position() int64 { return r.at }

// Next returns the next batch, which is valid until the following call. It returns io.EOF at the end of the input or at
// preallocated zeros. The error wraps [ErrCorrupt] for a CRC mismatch, an unsupported format or an incomplete batch.
// For an incomplete batch, it also wraps [ErrIncomplete].
func (r *Reader) Next() (Batch, error) {
	r.buf.Reset()
	if err := r.read(prefixSize); err != nil {
		return Batch{}, err
	}
	if [prefixSize]byte(r.buf.Bytes()) == [prefixSize]byte{} {
		return Batch{}, io.EOF
	}

	length := int32(binary.BigEndian.Uint32(r.buf.Bytes()[lengthAt:]))
	if length < headerSize-prefixSize {
		return Batch{}, r.corrupt(fmt.Errorf("length %d, expected at least %d", length, headerSize-prefixSize))
	}
	if err := r.read(int64(length)); err != nil {
		return Batch{}, err
	}

	b, err := parse(r.buf.Bytes())
	if err != nil {
		return Batch{}, r.corrupt(err)
	}

	r.at += int64(len(b.Raw))
	return b, nil
}

// read appends n bytes to the buffer. It does not allocate n bytes in advance, because n may come from a corrupt length
// field.
func (r *Reader) read(n int64) error {
	_, err := io.CopyN(&r.buf, r.in, n)
	if errors.Is(err, io.EOF) && r.buf.Len() > 0 {
		return r.corrupt(ErrIncomplete)
	}
	return err
}

func (r *Reader) corrupt(cause error) error {
	return fmt.Errorf("%w at byte %d: %w", ErrCorrupt, r.at, cause)
}
