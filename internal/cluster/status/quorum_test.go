package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

func TestRecoveredQuorum(t *testing.T) {
	const recovered = "\nconfig note.former-voters=3"
	tests := []struct {
		name    string
		cluster string
		want    status.Severity
	}{
		{name: "one controller is left", cluster: "controllers 103" + recovered, want: status.Degraded},
		{name: "two survive no failure either", cluster: "controllers 102 103" + recovered, want: status.Degraded},
		{name: "three of five are enough", cluster: "controllers 1 2 3\nconfig note.former-voters=5", want: status.OK},
		{name: "the others are back", cluster: "controllers 101 102 103" + recovered, want: status.OK},
		{name: "there never were others", cluster: "controllers 103", want: status.OK},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, brokers+"orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,2:9,3:9,4:9\n"+test.cluster)
			report := status.NewReport(s, status.Options{})
			require.Equal(t, test.want, report.Verdict, report.Headline)
			if test.want == status.Degraded {
				require.NotEmpty(t, report.Advice)
				assert.Equal(t, advice.HelpControllers, report.Advice[0].Steps[0].Kind)
			}
		})
	}
}

func TestQuorum(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		want    string
	}{
		{
			name:    "a rack each",
			cluster: "controllers 1 2 3",
			want:    "3 controllers in racks a, b, c: survives one lost rack, not two",
		},
		{
			name:    "one is offline",
			cluster: "controllers 1 2 3!",
			want:    "2 of 3 controllers online in racks a, b: one lost rack can break it",
		},
		{
			name:    "two in one rack",
			cluster: "controllers 1 2 101",
			want:    "3 controllers in racks a, b, a: one lost rack can break it",
		},
		{
			name:    "five racks",
			cluster: "controllers 1 2 3 4 105",
			want:    "5 controllers in racks a, b, c, d, e: survives 2 lost racks, not 3",
		},
		{
			name:    "an unplaced controller",
			cluster: "controllers 1 2 200",
			want:    "3 controllers in racks a, b, ?; to check their racks, pass --controller-rack",
		},
		{
			name:    "a single one",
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
