package kafka

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// withinFirstEpoch drops the batches from tiered storage that lie beyond the end offset of their leader epoch.
func TestRemoteSegmentEndsWhereTheLeaderEpochDoes(t *testing.T) {
	const epoch = 3
	var batches [][]byte
	for offset := range int64(4) {
		header := kmsg.RecordBatch{FirstOffset: offset, PartitionLeaderEpoch: epoch}
		batch, err := recordbatch.Encode(header, []recordbatch.Record{{}})
		require.NoError(t, err)
		batches = append(batches, batch.Raw)
	}

	for end, want := range map[int64]int{2: 2, 4: 4, 100: 4} {
		got, err := withinFirstEpoch(slices.Concat(batches...), func(asked int32) (int64, error) {
			require.EqualValues(t, epoch, asked)
			return end, nil
		})
		require.NoError(t, err)
		require.Equal(t, slices.Concat(batches[:want]...), got, "the epoch ends at %d", end)
	}
}
