package operate_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a

// In each case, broker 4 receives two logs of 100 bytes. free lists the free bytes of each of its log directories, and
// copied is the number of bytes that it already has.
func TestCheckSpace(t *testing.T) {
	first := kafka.PartitionID{Topic: "orders"}
	second := kafka.PartitionID{Topic: "orders", Partition: 1}
	receiver := []int32{4}
	s := kafkatest.Snapshot(t, racks+"orders-0 replicas=1\n orders-1 replicas=1")
	moves := []operate.Move{{PartitionID: first, Copies: receiver}, {PartitionID: second, Copies: receiver}}

	tests := []struct {
		name           string
		free           []int64
		copied         int64
		leaderIsSilent bool
		want           operate.Space
		kind           errkind.Kind
	}{
		{name: "accepted if a tenth of the free space remains", free: []int64{223}},
		{name: "refused if less than a tenth of the free space remains", free: []int64{222}, kind: errkind.Refused},
		{name: "a resumed copy needs only the rest", free: []int64{222}, copied: 50},
		{name: "two directories may share a disk", free: []int64{150, 150}, want: operate.Space{NeedSeparateDisks: receiver}},
		{name: "a log cannot span directories", free: []int64{90, 90, 90}, kind: errkind.Refused},
		{name: "the free space is unknown", want: operate.Space{Unchecked: receiver}},
		{name: "the sizes are unknown", free: []int64{1}, leaderIsSilent: true, want: operate.Space{Unchecked: receiver}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			disks := kafka.Disks{4: {Free: test.free, Logs: map[kafka.PartitionID]int64{first: test.copied}}}
			if !test.leaderIsSilent {
				disks[1] = kafka.Disk{Logs: map[kafka.PartitionID]int64{first: 100, second: 100}}
			}

			space, err := operate.CheckSpace(s, moves, disks)

			assert.Equal(t, test.kind, errkind.Of(err), err)
			assert.Equal(t, test.want, space)
		})
	}
}
