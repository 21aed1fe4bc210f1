package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

func TestQuorum(t *testing.T) {
	for cluster, want := range map[string]string{
		"controllers 1 2 3":       "3 controllers in racks a, b, c: survives one lost rack, not two",
		"controllers 1 2 3!":      "2 of 3 controllers online in racks a, b: one lost rack can break it",
		"controllers 1 2 101":     "3 controllers in racks a, b, a: one lost rack can break it",
		"controllers 1 2 3 4 105": "5 controllers in racks a, b, c, d, e: survives 2 lost racks, not 3",
		"controllers 1 2 200":     "3 controllers in racks a, b, ?: unknown whether it survives a lost rack",
		"controllers 200":         "1 controller in an unknown rack: one lost rack can break it",
		"zookeeper":               "ZooKeeper: not checked",
		"":                        "unknown",
	} {
		q := status.NewQuorum(kafkatest.Snapshot(t, brokers+cluster), health.ControllerRacks{101: "a", 105: "e"})
		assert.Equal(t, want, q.String())
		assert.Equal(t, q.SurvivesRacks.Value < 2, q.FailoverRisk() != "", cluster)
	}
}
