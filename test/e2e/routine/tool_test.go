package routine

import (
	"encoding/json"
	"fmt"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
)

// statusReport is the output of 'status -o json'.
type statusReport struct {
	Verdict     string `json:"verdict"`
	ObserverLag struct {
		MaxMs      *int64 `json:"maxMs"`
		MaxRecords *int64 `json:"maxRecords"`
		Unknown    int    `json:"unknown"`
	} `json:"observerLag"`
}

// bound is a reported "at most". A nil field is unknown.
type bound struct{ records, ms *int64 }

// rpo returns the bound on the lag of all partitions.
func (r statusReport) rpo() bound {
	if r.ObserverLag.Unknown > 0 {
		return bound{ms: r.ObserverLag.MaxMs} // MaxRecords covers only the other partitions
	}
	return bound{records: r.ObserverLag.MaxRecords, ms: r.ObserverLag.MaxMs}
}

// replicaReport is an element of the output of 'lag -o json'.
type replicaReport struct {
	Partition string `json:"partition"`
	Broker    int32  `json:"broker"`
	Behind    *int64 `json:"behind"`
	BehindMs  *int64 `json:"behindMs"`
}

// report decodes the JSON output of a command into result, and returns the output. It may be called in the background.
func (c cluster) report(result any, args ...string) (output string, ok bool) {
	out := c.TryCommand(append(args, "-o", "json", "--command-config", c.samplerConfig)...)
	if c.Context().Err() != nil {
		return "", false
	}
	return out.Stdout, assert.NoError(c, json.Unmarshal([]byte(out.Stdout), result), "%v: %s", args, out.Output())
}

// askGate asks once whether a node can be restarted.
func (c cluster) askGate(t require.TestingT, id int32) (safe bool, output string) {
	out := c.TryCommand("status", "--can-restart", fmt.Sprint(id))
	assert.Contains(t, []int{exit.Done, exit.Failed}, out.Code, out.Output())
	c.counts.add(fmt.Sprint("gate: exit code ", out.Code))
	return out.Code == exit.Done, out.Output()
}

func (c cluster) awaitGate(id int32) {
	c.Await(fmt.Sprintf("the gate passes node %d", id), func(t *assert.CollectT) {
		safe, output := c.askGate(t, id)
		require.True(t, safe, output)
	})
}

func (c cluster) awaitHealthy() {
	c.Await("status is HEALTHY without a repair", func(t *assert.CollectT) {
		out := c.TryCommand("status")
		require.Equal(t, exit.Done, out.Code, out.Output())
	})
}
