package observerctl_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/ctltest"
)

// These tests cover which records a replica may delete after an election on the minimal profile.

// electLaggingObserver elects observer 4 with five records, although the other replicas have eight.
func electLaggingObserver(c *ctltest.Incident) {
	c.Pause(4)
	c.Write("orders", 3)
	c.Kill(1, 2, 3, 5)
	c.Resume(4)
	runElect(c, exit.Done, "--fenced")
}

func TestReplicasThatReturnFollowTheElectedLeader(t *testing.T) {
	onMinimalClusters(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		electLaggingObserver(c)
		c.WriteOrders(1)
		c.Start(1, 2, 3, 5)
		c.Run(exit.Done, "elect --restore")
		requireRestored(c)
	})
}

func TestReplicasKeepWhatTheElectedLeaderLoses(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		electLaggingObserver(c)
		c.Kill(4)
		c.LoseTail(2, 4)
		c.Start(4)
		c.Start(1, 2, 3)
		require.Len(c.T, c.Records("orders", 0, 1), 8)

		// The second election makes all eight records valid, so the first one no longer covers the last three.
		c.Stop(4)
		runElect(c, exit.Done, "--fenced")
		c.Kill(2, 3)
		c.Kill(1)
		c.LoseTail(2, 1, 3)
		c.Start(1, 3, 2)
		require.Len(c.T, c.Records("orders", 0, 2), 8)
	})
}

func TestAReplicaThatReturnsAfterTheRestoreStops(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		electLaggingObserver(c)
		c.Start(1, 2)
		c.Run(exit.Done, "elect --restore")
		c.Start(3)
		require.Len(c.T, c.Records("orders", 0, 3), 8)
		require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("records-lost"))
	})
}

// The sample holds the cluster defaults that the first format left after electLaggingObserver. They lack the ends.
func TestAnElectionOfTheFirstFormatCanBeFinished(t *testing.T) {
	text, err := os.ReadFile("../../../test/compat/testdata/0.1.0/open/election.json")
	require.NoError(t, err)
	var sample map[string]string
	require.NoError(t, json.Unmarshal(text, &sample))

	for name, returnsFirst := range map[string][]int32{"before the brokers return": nil, "afterwards": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, minimalSpecs[0], 2, ctltest.OneObserver, func(c *ctltest.Incident) {
				electLaggingObserver(c)
				c.SetDefault("observer.note.elected.0", "")
				for key, value := range sample {
					c.SetDefault(key, value)
				}

				c.Start(returnsFirst...)
				runElect(c, exit.Done, "")
				c.Start(1, 2, 3, 5)
				c.Run(exit.Done, "elect --restore")
				requireRestored(c)
			})
		})
	}
}

// The second winner's log is shorter than the first one's, but has other records.
func TestAnElectionReplacesOneThatHasGivenUpItsRecords(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", kafka.MinISRKey, "1")
		c.Stop(4, 3, 2)
		c.Kill(1)
		c.Truncate("orders", 0, 1, 2)
		c.Start(1)
		c.Write("orders", 1)
		c.Kill(1)
		c.Start(4)
		runElect(c, exit.Done, "--fenced")
		c.Kill(4)
		c.Start(1)
		runElect(c, exit.Done, "--fenced")

		stored := kafka.ParseObservers(c.Defaults(), false)
		ends := lo.Filter(stored.ElectedEnds(), func(e kafka.ElectedEnd, _ int) bool { return e.Partition == 0 })
		require.Len(c.T, ends, 1)
		require.EqualValues(c.T, 3, ends[0].End)
	})
}
