package kafka

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Package patchtest runs the same cases against the patch.
func TestObserverResolution(t *testing.T) {
	text, err := os.ReadFile("testdata/observers.json")
	require.NoError(t, err)
	var cases []struct {
		Name      string
		Topic     string
		ZooKeeper bool
		Configs   map[string]string
		Racks     map[int32]string
		Observers []int32
		Promotion Policy
		Count     int
		MaxLagMs  int64
		LeaseMs   int64
		Invalid   []string
	}
	require.NoError(t, json.Unmarshal(text, &cases))
	require.NotEmpty(t, cases)
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			o := ParseObservers(c.Configs, c.ZooKeeper)
			settings := o.Of(c.Topic)
			for id, rack := range c.Racks {
				assert.Equal(t, slices.Contains(c.Observers, id), settings.List.Value.Contains(Broker{
					ID:   id,
					Rack: rack,
				}), id)
			}
			assert.Equal(t, c.Promotion, settings.Promotion)
			assert.Equal(t, Value[int]{max(c.Count, 0), c.Count >= 0}, settings.Count)
			assert.Equal(t, c.MaxLagMs, settings.MaxLag.Value.Milliseconds())
			assert.Equal(t, c.LeaseMs, settings.Lease.Value.Milliseconds())
			assert.ElementsMatch(t, c.Invalid, slices.Collect(maps.Keys(o.Invalid)))
		})
	}
}
