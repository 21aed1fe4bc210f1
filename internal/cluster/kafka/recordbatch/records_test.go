package recordbatch

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DetachedHeader makes a batch independent of its original producer and offsets. A consumer must see the same records
// in the re-encoded batch, for every codec and timestamp type.
func TestDetach(t *testing.T) {
	consume := func(b Batch) (seen []kgo.Record) {
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
			&kmsg.FetchResponseTopicPartition{RecordBatches: b.Raw}, kgo.DefaultDecompressor(), nil)
		require.Len(t, fetched.Records, 2, "%v", fetched.Err)
		for _, r := range fetched.Records {
			seen = append(seen, kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp})
		}
		return seen
	}
	for codec := range int16(5) {
		for name, alter := range map[string]func(*kmsg.RecordBatch){
			"transactional": func(h *kmsg.RecordBatch) { h.Attributes |= Transactional },
			"append time":   func(h *kmsg.RecordBatch) { h.Attributes |= LogAppendTime },
			"compacted":     func(h *kmsg.RecordBatch) { h.LastOffsetDelta = 9 },
		} {
			b, err := Encode(kmsg.RecordBatch{FirstOffset: 7, ProducerID: 3, Attributes: codec}, []Record{
				{Timestamp: 1 << 40, Value: []byte{}},
				{Timestamp: 5, Key: []byte("k"), Headers: []kmsg.Header{{Key: "h"}}},
			})
			require.NoError(t, err)
			alter(&b.Header)
			b = Seal(b.Header)
			records, err := b.Records()
			require.NoError(t, err)
			detached, err := Encode(b.DetachedHeader(), records)
			require.NoError(t, err)
			require.Equal(t, consume(b), consume(detached), "%s, codec %d", name, codec)
			require.Equal(t, codec, detached.Header.Attributes)
			require.EqualValues(t, 1, detached.LastOffset)
		}
	}
}
