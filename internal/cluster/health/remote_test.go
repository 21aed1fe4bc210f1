package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a
//	config KEY=VALUE  sets observer.KEY
//	min=3             min.insync.replicas (min ISR), which is 2 by default

// The remote copies of a partition are the replicas that are meant to survive the loss of the leader's site.
func TestRemoteCopies(t *testing.T) {
	const cluster = `
		broker 1 east
		broker 2 west
		broker 3 east observer
		broker 4 west observer
		broker 5 west observer
		broker 7 nearby
		config max.lag.ms=5000
		orders-0 min=1 `
	tests := []struct {
		name      string
		partition string
		want      []int32
		// stops is whether observer.max.lag.ms stops writes once the remote copies are lost.
		stops bool
	}{
		{name: "no observer", partition: "replicas=1,2"},
		{name: "a local and a remote observer", partition: "replicas=1,3,4", want: []int32{4}, stops: true},
		{
			name:      "full replicas in both sites, with the leader in east",
			partition: "replicas=1,2,3,4",
			want:      []int32{2, 4},
			stops:     true,
		},
		{
			name:      "full replicas in both sites, with the leader in west",
			partition: "replicas=1,2,3,4 leader=2",
			want:      []int32{1, 3},
			stops:     true,
		},
		{name: "a remote full replica and an observer", partition: "replicas=1,7,2,4", want: []int32{2, 4}, stops: true},
		{name: "a single rack", partition: "replicas=1,3", want: []int32{3}, stops: true},
		{name: "an observer is being added", partition: "replicas=1,3,4,5 adding=5", want: []int32{4, 5}, stops: true},
		{
			name:      "with ZooKeeper, a local observer satisfies the lag limit",
			partition: "replicas=1,3,4\nzookeeper",
			want:      []int32{4},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := orders(t, kafkatest.Snapshot(t, cluster+test.partition))

			assert.Equal(t, test.want, p.RemoteCopies())
			assert.Equal(t, test.stops, p.ExceedsMaxLagAfter(health.Event{Lost: test.want}))
		})
	}
}
