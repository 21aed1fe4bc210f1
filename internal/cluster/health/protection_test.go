package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/test/framework/kafkatest"
)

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
		{name: "on purpose", partition: "replicas=1,2,3\nconfig topic.orders.count=0", want: health.Exempt},
		{name: "an unknown rack may be listed", partition: unknownRack + "\nconfig racks=d", want: health.Impaired},
		{name: "unless no rack is", partition: unknownRack, want: health.Unprotected},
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
		{name: "one to spare"},
		{name: "none to spare", partition: "min=3", want: true},
		{name: "the same without observers", partition: "min=3 replicas=1,2,3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition)).HasNoSpareReplica())
		})
	}
}

func TestPresumedObserver(t *testing.T) {
	tests := []struct {
		name      string
		partition string
		want      bool
	}{
		{name: "caught up outside the ISR", partition: "\ntext-file", want: true},
		{name: "the cluster stores the list"},
		{name: "it is being added", partition: "adding=4\ntext-file"},
		{name: "it lags", partition: "ends=1:9,4:8\ntext-file"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, orders(t, kafkatest.Snapshot(t, fourReplicas+test.partition)).PresumedObserver(4))
		})
	}
}
