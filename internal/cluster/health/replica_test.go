package health_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/test/framework/kafkatest"
)

func TestOf(t *testing.T) {
	for partition, want := range map[string]health.Replica{
		"isr=1,4":                           {Condition: health.InSync},
		"isr=1,4 offline=4":                 {Condition: health.Offline, Cause: health.CauseLogDirectory},
		"ends=1:9,4:9 throttled=*":          {Condition: health.CaughtUp},
		"ends=1:9,4:8 throttled=1:4,0:44":   {Condition: health.Lagging},
		"ends=1:9,4:8 throttled=0:04":       {Condition: health.Lagging, Cause: health.CauseThrottle},
		"ends=1:9,4:8 leader-throttled=0:1": {Condition: health.Lagging, Cause: health.CauseThrottle},
		"ends=1:9,4:9 stalled=4":            {Condition: health.Stalled},
		"isr=1,4 ends=1:9,4:9 diverged=4:5": {Condition: health.Diverged, Cause: "it has records that the leader lost"},
		"ends=1:9":                          {Condition: health.Unknown, Cause: "not read"},
		"ends=4:0":                          {Condition: health.Unknown, Cause: "the leader's log is unknown: not read"},
		"ends=4:9 leader=none":              {Condition: health.Unknown, Cause: "no leader"},
	} {
		s := kafkatest.Snapshot(t, racks+"orders-0 replicas=1,4 isr=1 "+partition)
		got := orders(t, s).Replica(4)
		assert.Equal(t, want, health.Replica{Condition: got.Condition, Cause: got.Cause}, partition)
	}
}
