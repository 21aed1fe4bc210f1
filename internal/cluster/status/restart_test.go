package status_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

const brokers = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"

func TestCanRestart(t *testing.T) {
	for name, c := range map[string]struct {
		node            int32
		change, blocker string
	}{
		"healthy":                   {1, "", ""},
		"the only observer":         {4, "", ""},
		"a stalled observer itself": {4, "ends=1:9,4:1 stalled=4", ""},
		"a controller":              {101, "", ""},
		"the only controller":       {1, "\ncontrollers 1", "quorum would be lost"},
		"a controller is down":      {1, "\ncontrollers 101 102 103!", "Controller 103 is offline"},
		"the previous one is down":  {1, "replicas=1,2,3,5\nbroker 5 e dead", "Broker 5 is unavailable"},
		"the previous one lags":     {1, "min=1 isr=1,2 ends=1:9,3:5,4:9", "Broker 3 lags"},
		"it has not joined yet":     {1, "min=1 isr=1,2 ends=1:9,3:9,4:9", "has not joined"},
		"two plus one":              {1, "replicas=1,2,4 isr=1,2\nauto-promotion", "no spare full replica"},
		"two plus one, promoted":    {1, "replicas=1,2,5 isr=1,2,5 ends=1:9\nbroker 5 e", ""},
		"a single replica":          {1, "replicas=1 isr=1", "only in-sync replica"},
		"the last healthy observer": {4, "replicas=1,2,3,4,5 ends=1:9,4:9,5:1\nbroker 5 e observer", "Observer 5 lags"},
		"diverged":                  {4, "diverged=4:5", "keeps 4 records"},
		"leaderless":                {4, "leader=none", "no leader"},
		"unreadable":                {1, "\nmissing min.insync.replicas: denied", "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			const healthy = "controllers 101 102 103\norders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:9 "
			check, err := status.CanRestart(kafkatest.Snapshot(t, brokers+healthy+c.change), c.node)
			require.NoError(t, err)
			assert.Equal(t, c.blocker == "", check.Safe, check.Blockers)
			assert.Contains(t, strings.Join(check.Blockers, "\n"), c.blocker)
		})
	}
}
