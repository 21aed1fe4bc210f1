package recovery_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/recovery/state"
)

// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records. toWest(fenced) is "failover --to west --fenced".

// frozenRecoveries is a directory with the cluster defaults that release 0.1.0 stored in the scenario below. Its files
// are never regenerated.
const frozenRecoveries = "../../test/compat/testdata/0.1.0/open"

func TestARecoveryOfAnEarlierReleaseIsFinished(t *testing.T) {
	tests := []struct {
		name state.Phase
		// The test first runs the "before" commands, which bring the partitions into the state that release 0.1.0 left. It
		// then loads that release's cluster defaults, and runs the "after" commands, which finish the failover.
		before, after []command
	}{
		{name: state.Electing, after: []command{toWest(fenced)}},
		{name: state.Waiting, before: []command{toWest(fenced)}},
	}
	for _, test := range tests {
		t.Run(string(test.name), func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(frozenRecoveries, string(test.name)+".json"))
			require.NoError(t, err)
			var defaults map[string]string
			require.NoError(t, json.Unmarshal(text, &defaults))

			withSites(t, func(c *sites) {
				c.loseEastWith(3)
				c.SetDefault("observer.max.lag.ms", "5000")
				for _, run := range test.before {
					c.run(run)
				}

				for key, value := range defaults {
					c.SetDefault(key, value)
				}
				require.Equal(c.t, test.name, c.status().Recovery.Phase)

				for _, run := range test.after {
					c.run(run)
				}
				c.Start(east...)
				c.run(salvageAll)

				c.requireRecovered()
				assert.Equal(c.t, state.Offsets{orders: {0: 5}}, c.report().Resume)
				assert.Equal(c.t, "5000", c.settings()["observer.max.lag.ms"])
			})
		})
	}
}
