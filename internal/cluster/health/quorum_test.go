package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

func TestQuorumSurvives(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		lost    []int32
		want    bool
	}{
		{name: "one of three", cluster: "controllers 1 2 3", lost: []int32{1}, want: true},
		{name: "two of three", cluster: "controllers 1 2 3", lost: []int32{1, 2}},
		{name: "half is no majority", cluster: "controllers 1 2 3 4", lost: []int32{1, 2}},
		{name: "another one is offline already", cluster: "controllers 1 2 3!", lost: []int32{1}},
		{name: "the same one is", cluster: "controllers 1 2 3!", lost: []int32{3}, want: true},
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

func TestControllerRacks(t *testing.T) {
	placed := health.ControllerRacks{101: "a"}
	tests := []struct {
		name        string
		controllers string
		// losesQuorum refers to rack a.
		losesQuorum kafka.Value[bool]
		least, most int
	}{
		{name: "a rack each", controllers: "1 2 3", losesQuorum: kafka.Known(false), least: 1, most: 1},
		{name: "a majority in one rack", controllers: "1 2 101", losesQuorum: kafka.Known(true)},
		{name: "one is unplaced", controllers: "1 2 200", most: 1},
		{name: "one of five is", controllers: "1 2 3 4 200", losesQuorum: kafka.Known(false), least: 1, most: 2},
		{
			name:        "the largest rack counts first",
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
