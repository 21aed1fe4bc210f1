package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	controllers 1 2!  the voters of the quorum; "!" marks an offline voter

func TestQuorumSurvives(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		lost    []int32
		want    bool
	}{
		{name: "survives the loss of one of three controllers", cluster: "controllers 1 2 3", lost: []int32{1}, want: true},
		{name: "fails after the loss of two of three controllers", cluster: "controllers 1 2 3", lost: []int32{1, 2}},
		{name: "fails after the loss of two of four controllers", cluster: "controllers 1 2 3 4", lost: []int32{1, 2}},
		{name: "fails if a second controller is already offline", cluster: "controllers 1 2 3!", lost: []int32{1}},
		{
			name:    "survives if the lost controller was already offline",
			cluster: "controllers 1 2 3!",
			lost:    []int32{3},
			want:    true,
		},
		{name: "ZooKeeper", cluster: "zookeeper", lost: []int32{1, 2}, want: true},
		{name: "ZooKeeper without a controller", cluster: "zookeeper\nno-controller"},
		{name: "an unknown quorum"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, health.QuorumSurvives(kafkatest.Snapshot(t, racks+test.cluster), test.lost))
		})
	}
}

// Controllers 1 to 4 are also brokers, in racks a to d. Controller 101 is in rack a. The rack of 200 is unknown.
func TestControllerRacks(t *testing.T) {
	placed := health.ControllerRacks{101: "a"}
	tests := []struct {
		name        string
		controllers string
		// losesQuorum is whether losing rack a breaks the quorum.
		losesQuorum kafka.Value[bool]
		// least and most are the lower and upper bounds on the number of lost racks that the quorum survives.
		least, most int
	}{
		{name: "each controller has its own rack", controllers: "1 2 3", losesQuorum: kafka.Known(false), least: 1, most: 1},
		{name: "a majority in one rack", controllers: "1 2 101", losesQuorum: kafka.Known(true)},
		{name: "one of three controllers is in an unknown rack", controllers: "1 2 200", most: 1},
		{
			name:        "one of five controllers is in an unknown rack",
			controllers: "1 2 3 4 200",
			losesQuorum: kafka.Known(false),
			least:       1,
			most:        2,
		},
		{
			name:        "the rack with the most controllers is assumed to fail first",
			controllers: "1 2 3 4 101",
			losesQuorum: kafka.Known(false),
			least:       1,
			most:        1,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, racks+"controllers "+test.controllers)
			assert.Equal(t, test.losesQuorum, placed.LosesQuorum(s, "a"))
			least, most := placed.Tolerance(s)
			assert.Equal(t, test.least, least)
			assert.Equal(t, test.most, most)
		})
	}
	assert.False(t, placed.LosesQuorum(kafkatest.Snapshot(t, racks+"zookeeper"), "a").Known)
}
