package group_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

func TestCommitsOfALog(t *testing.T) {
	type records = []recordbatch.Record
	key := (&kmsg.OffsetCommitKey{Version: 1, Group: "billing", Topic: "orders"}).AppendTo(nil)
	groupKey := (&kmsg.GroupMetadataKey{Version: 2, Group: "billing"}).AppendTo(nil)
	commit := func(offset int64) recordbatch.Record {
		return recordbatch.Record{Key: key, Value: (&kmsg.OffsetCommitValue{Version: 3, Offset: offset}).AppendTo(nil)}
	}
	tests := []struct {
		name       string
		attributes int16
		records    records
		want       []group.Commit
		err        error
	}{
		{name: "the last commit counts", records: records{commit(9), commit(4)}, want: []group.Commit{{Offset: 4}}},
		{
			name:       "a commit in a transaction",
			attributes: recordbatch.Transactional,
			records:    records{commit(9)},
			want:       []group.Commit{{Offset: 9}},
		},
		{name: "a tombstone deletes the offset", records: records{commit(9), {Key: key}}},
		{name: "group metadata is ignored", records: records{{Key: groupKey}}},
		{
			name:       "a transaction marker is ignored",
			attributes: recordbatch.Control,
			records:    records{{Key: []byte{0, 0, 0, 1}}},
		},
		{name: "a truncated value", records: records{{Key: key, Value: []byte{0, 3}}}, err: recordbatch.ErrCorrupt},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			batch, err := recordbatch.Encode(kmsg.RecordBatch{Attributes: test.attributes}, test.records)
			require.NoError(t, err)
			commits := group.Commits{}

			require.ErrorIs(t, commits.Add(batch), test.err)
			require.Equal(t, test.want, slices.Collect(maps.Values(commits)))
		})
	}
}
