package group

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka"
)

// The expected partitions follow from Java's String.hashCode.
func TestPartitionOf(t *testing.T) {
	s := &kafka.Snapshot{Topics: []kafka.Topic{{Name: OffsetsTopic, Partitions: make([]kafka.Partition, 50)}}}
	partitionOf := func(group string) int32 { return NewCoordinators(nil, s).PartitionOf(group).Partition }
	assert.EqualValues(t, 99162322%50, partitionOf("hello"))
	assert.EqualValues(t, 0, partitionOf("polygenelubricants"), "its hash is Integer.MIN_VALUE")
	assert.EqualValues(t, (31*0xD83D+0xDE00)%50, partitionOf("😀"), "a surrogate pair")
}

// A failover has truncated the log at offset 100. In each case, test.current is the group's committed offset, and
// test.want is the offset that the repair must commit, if any.
func TestChange(t *testing.T) {
	const cut = 100
	key := Key{Group: "billing", PartitionID: kafka.PartitionID{Topic: "orders"}}
	at := func(offset int64) kafka.Value[Commit] { return kafka.Known(Commit{Offset: offset}) }
	tests := []struct {
		name    string
		repair  Repair
		current kafka.Value[Commit]
		want    kafka.Value[int64]
	}{
		{name: "a commit beyond the truncation offset is rewound", current: at(150), want: kafka.Known[int64](cut)},
		{name: "a commit at the truncation offset is unchanged", current: at(cut)},
		{name: "no commit"},
		{
			name:    "a pending transactional commit beyond the truncation offset is overwritten",
			repair:  Repair{pending: Commits{key: {Offset: 150}}},
			current: at(60),
			want:    kafka.Known[int64](60),
		},
		{
			name:    "a pending transactional commit below the truncation offset needs no change",
			repair:  Repair{pending: Commits{key: {Offset: 80}}},
			current: at(60),
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			test.repair.s = &kafka.Snapshot{}
			test.repair.To = func(kafka.PartitionID) (int64, bool) { return cut, true }
			var got kafka.Value[int64]
			if change, needed := test.repair.change(key, test.current); needed {
				got = kafka.Known(change.To)
			}
			assert.Equal(t, test.want, got)
		})
	}
}
