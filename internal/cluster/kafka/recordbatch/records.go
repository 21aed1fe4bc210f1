package recordbatch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Record is a decoded record. Nil keys and values are null, which differs from empty.
type Record struct {
	Offset int64
	// Timestamp is the time that consumers see, in Unix milliseconds.
	Timestamp int64
	Key       []byte
	Value     []byte
	Headers   []kmsg.Header
}

var decompressor = kgo.DefaultDecompressor()

// codecs is indexed by the codec bits of the attributes.
var codecs = [codecMask + 1]kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// Records decompresses and decodes the records, which are valid as long as the batch. Errors wrap [ErrCorrupt].
func (b Batch) Records() ([]Record, error) {
	h := b.Header
	if h.NumRecords == 0 {
		return nil, nil
	}

	data, err := decompressor.Decompress(h.Records, kgo.CompressionCodecType(h.Attributes&codecMask))
	if err != nil {
		return nil, fmt.Errorf("%w at offset %d: %w", ErrCorrupt, b.BaseOffset, err)
	}

	var records []Record
	for i := range h.NumRecords {
		var r kmsg.Record
		length, n := binary.Varint(data)
		validLength := n > 0 && length >= 0 && length <= int64(len(data)-n)
		if !validLength || r.ReadFrom(data[:n+int(length)]) != nil {
			return nil, fmt.Errorf("%w at offset %d: record %d is malformed", ErrCorrupt, b.BaseOffset, i)
		}

		data = data[n+int(length):]
		created := h.FirstTimestamp + r.TimestampDelta64
		record := Record{
			Offset:    b.BaseOffset + int64(r.OffsetDelta),
			Timestamp: created,
			Key:       r.Key,
			Value:     r.Value,
			Headers:   r.Headers,
		}

		if b.Is(LogAppendTime) {
			record.Timestamp = h.MaxTimestamp
		}
		records = append(records, record)
	}
	return records, nil
}

// Encode returns a batch of one or more records at consecutive offsets, created at their Timestamp. The base offset,
// leader epoch, producer and attributes, including the codec, come from h.
func Encode(h kmsg.RecordBatch, records []Record) (Batch, error) {
	h.NumRecords = int32(len(records))
	h.LastOffsetDelta = int32(len(records) - 1)
	h.Records = nil
	h.FirstTimestamp = records[0].Timestamp
	h.MaxTimestamp = records[0].Timestamp
	for i, r := range records {
		h.MaxTimestamp = max(h.MaxTimestamp, r.Timestamp)
		record := kmsg.Record{
			TimestampDelta64: r.Timestamp - h.FirstTimestamp,
			OffsetDelta:      int32(i),
			Key:              r.Key,
			Value:            r.Value,
			Headers:          r.Headers,
		}

		body := record.AppendTo(nil)[1:] // drop the unset length field; the real length is written below
		h.Records = binary.AppendVarint(h.Records, int64(len(body)))
		h.Records = append(h.Records, body...)
	}

	compressor, err := kgo.DefaultCompressor(codecs[h.Attributes&codecMask])
	if err != nil {
		return Batch{}, err
	}

	if compressor != nil {
		var used kgo.CompressionCodecType
		h.Records, used = compressor.Compress(new(bytes.Buffer), h.Records)
		if int16(used) != h.Attributes&codecMask {
			return Batch{}, fmt.Errorf("compression with codec %d failed", h.Attributes&codecMask)
		}
	}
	return Seal(h), nil
}

// DetachedHeader returns a header for producing the records again with [Encode]. It keeps only the compression codec,
// and belongs to no producer or transaction.
func (b Batch) DetachedHeader() kmsg.RecordBatch {
	h := b.Header
	h.FirstOffset = 0
	h.PartitionLeaderEpoch = -1
	h.ProducerID = -1
	h.ProducerEpoch = -1
	h.FirstSequence = -1
	h.Attributes &= codecMask
	return h
}

// WithCompression returns the header with the codec in which a topic with the given compression.type stores the batch.
func WithCompression(h kmsg.RecordBatch, compressionType string) kmsg.RecordBatch {
	if codec := slices.Index([]string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}, compressionType); codec >= 0 {
		h.Attributes = h.Attributes&^codecMask | int16(codec)
	}
	return h
}
