package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. In fourReplicas, orders-0 has in-sync replicas on
// brokers 1 to 3, and a caught-up observer on broker 4. The notation includes:
//
//	broker 1 a        broker 1 is in rack a; "?" is an unknown rack
//	config KEY=VALUE  sets observer.KEY
//	text-file         no observer list is stored, so the brokers' observer.ids files apply
//	min=3             min.insync.replicas (min ISR), which is 2 by default
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown

func TestProtection(t *testing.T) {
	const unknownRack = "replicas=1,2,5 isr=1,2\nbroker 5 ? dead"
	tests := []struct {
		name      string
		partition string
		want      health.Protection
	}{
		{name: "a caught-up observer", want: health.Protected},
		{name: "an observer in the ISR", partition: "isr=1,4", want: health.Protected},
		{name: "a lagging observer", partition: "ends=1:9,4:8", want: health.Impaired},
		{name: "the observer is the whole ISR", partition: "isr=4", want: health.Impaired},
		{
			name:      "two observers are the whole ISR",
			partition: "replicas=1,2,4,5 isr=4,5\nbroker 5 e observer",
			want:      health.Impaired,
		},
		{name: "only full replicas", partition: "replicas=1,2,3", want: health.Unprotected},
		{
			name:      "a topic with an observer count of 0 is exempt",
			partition: "replicas=1,2,3\nconfig topic.orders.count=0",
			want:      health.Exempt,
		},
		{
			name:      "an offline broker in an unknown rack may be an observer if observer.racks is set",
			partition: unknownRack + "\nconfig racks=d",
			want:      health.Impaired,
		},
		{
			name:      "an offline broker in an unknown rack is not an observer if observer.racks is not set",
			partition: unknownRack,
			want:      health.Unprotected,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition)).Protection())
		})
	}
}

func TestHasNoSpareReplica(t *testing.T) {
	tests := []struct {
		name      string
		partition string
		want      bool
	}{
		{name: "one more full replica than min ISR"},
		{name: "exactly as many full replicas as min ISR", partition: "min=3", want: true},
		{name: "a partition without observers is not reported", partition: "min=3 replicas=1,2,3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition)).HasNoSpareReplica())
		})
	}
}
