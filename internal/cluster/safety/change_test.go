package safety

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	offline=4         the log directory on broker 4 has failed

// If the controller elected a different replica than planned, the best log would be truncated. checkWinners must
// therefore accept only the broker that the controller would elect, which is want.
func TestCheckWinners(t *testing.T) {
	const brokers = "broker 1 a dead\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\nbroker 5 e observer\n"
	tests := []struct {
		name      string
		partition string
		want      int32
	}{
		{name: "the first online full replica", partition: "leader=none replicas=1,4,3,2 isr=1", want: 3},
		{name: "a leader has been elected meanwhile", partition: "replicas=3,2 isr=2", want: 2},
		{name: "the ELR outranks the order", partition: "leader=none replicas=2,3 isr= elr=3", want: 3},
		{name: "a full replica in the ELR outranks an observer", partition: "leader=none replicas=4,3 isr= elr=3,4", want: 3},
		{name: "an observer in the ELR outranks other replicas", partition: "leader=none replicas=2,4 isr= elr=4", want: 4},
		{name: "an observer outside the ELR is not elected", partition: "leader=none replicas=1,4 isr=1", want: kafka.None},
		{
			name:      "a broker on the observer list is elected if all replicas are on that list",
			partition: "leader=none replicas=5,4 isr=5 offline=5",
			want:      4,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, brokers+"other-0 replicas=2,3\norders-0 "+test.partition)
			for leader := int32(1); leader <= 5; leader++ {
				p := Plan{Unclean: []Election{{PartitionID: kafka.PartitionID{Topic: "orders"}, Leader: leader}}}
				err := checkWinners(s, p)
				assert.Equal(t, leader == test.want, err == nil, "broker %d: %v", leader, err)
			}
		})
	}
}
