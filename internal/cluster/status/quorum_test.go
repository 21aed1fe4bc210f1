package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	controllers 1 2!  the voters of the quorum; "!" marks an offline voter
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown

func TestQuorum(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		want    string
	}{
		{
			name:    "each controller has its own rack",
			cluster: "controllers 1 2 3",
			want:    "3 controllers in racks a, b, c: survives one lost rack, not two",
		},
		{
			name:    "one controller is offline",
			cluster: "controllers 1 2 3!",
			want:    "2 of 3 controllers online in racks a, b: one lost rack can break it",
		},
		{
			name:    "two controllers share a rack",
			cluster: "controllers 1 2 101",
			want:    "3 controllers in racks a, b, a: one lost rack can break it",
		},
		{
			name:    "five racks",
			cluster: "controllers 1 2 3 4 105",
			want:    "5 controllers in racks a, b, c, d, e: survives 2 lost racks, not 3",
		},
		{
			name:    "a controller in an unknown rack",
			cluster: "controllers 1 2 200",
			want:    "3 controllers in racks a, b, ?; to check their racks, pass --controller-rack",
		},
		{
			name:    "a single controller",
			cluster: "controllers 200",
			want:    "1 controller: if it fails, no leader can be elected",
		},
		{name: "ZooKeeper", cluster: "zookeeper", want: "ZooKeeper: not checked"},
		{name: "unreadable", cluster: "", want: "unknown"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, brokers+test.cluster)
			q := status.NewQuorum(s, health.ControllerRacks{101: "a", 105: "e"})
			assert.Equal(t, test.want, q.String())
			assert.Equal(t, q.SurvivesRacks.Value < 2, q.FailoverRisk() != "")
		})
	}
}
