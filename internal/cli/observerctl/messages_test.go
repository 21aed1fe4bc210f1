package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

func TestBothPromotionsLeadBackToHealthy(t *testing.T) {
	t.Run("the advice of status", func(t *testing.T) {
		onBothProfiles(t, "", func(c ctltest.Console) {
			c.Run(exit.Done, "protect --all --observer 4")
			c.Kill(2, 3)
			first := c.Status(exit.Failed).Advice[0].Steps[0].Args(advice.Connection{})
			require.Equal(c.T, []string{"policy", "on"}, first)
			c.Expect(exit.Done, first)
			require.Len(c.T, c.Write("orders", 1), 1)

			c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
			c.Status(exit.Done)
		})
	})
	t.Run("by hand", func(t *testing.T) {
		onBothProfiles(t, "", func(c ctltest.Console) {
			c.Run(exit.Done, "protect --all --observer 4")
			c.Kill(2, 3)
			promotion := c.Advised(exit.Done, "promote 4", "policy on")
			c.Kill(1)
			c.Start(1)
			require.NotContains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("election-suspect"))

			c.Start(2, 3)
			drift := c.Status(exit.Failed).Drift
			assert.Equal(c.T, drift.Short, drift.LackObservers, "no full replica is missing")
			c.Follow(promotion, advice.UndoAfterOutage)
			c.Status(exit.Done)
		})
	})
}

func TestAdviceDoesNotUndoWatchUnasked(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.Kill(2, 3)
		scanOnce(c, t.TempDir())
		c.RunReadOnly(exit.Done, "policy on --dry-run", "Watch has already")

		c.Start(2, 3)
		require.Equal(t, advice.IfWatchStopped, c.Status(exit.Done).Advice[0].Steps[0].Forecast.Condition)
	})
}

func TestANewPartitionShowsNoPromotion(t *testing.T) {
	ctltest.WithConsole(t, "a b c d e", func(c ctltest.Console) {
		c.Stop(5)
		c.Unregister(5)
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --observer 4")
		c.Start(5)
		c.AddPartitions("orders", []int32{1, 2, 3, 5})
		c.SetBrokerConfig(4, "cordoned.log.dirs", "*")

		report := c.Status(exit.Failed)
		require.NotEmpty(c.T, report.Drift.Unmet)
		assert.NotRegexp(c.T, "Broker 5|demote 5|promoted", c.Run(exit.Failed, "status"))
	})
}

func TestAChangeThatStoresNothingNeedsNoConfirmation(t *testing.T) {
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "protect --all --observer 4")
		c.Input = "no\n"
		for _, line := range []string{"promote 3", "demote 4", "policy reset --invalid"} {
			c.RunReadOnly(exit.Done, line)
		}
		c.RunReadOnly(exit.Refused, "promote 3 4")
	})
}

func TestTheMinimalProfileIsSentToNoCommandOfTheFullOne(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"the controllers share two racks": func(*ctltest.Incident) {},
		"the layout is damaged":           func(c *ctltest.Incident) { c.SetDefault("observer.note.layout.0", "{") },
		"a switchover is left":            func(c *ctltest.Incident) { c.SetDefault("observer.note.switchover.0", "{") },
	}
	for name, prepare := range tests {
		t.Run(name, func(t *testing.T) {
			spec := fakekafka.Spec{Minimal: allBrokers, Controllers: []int32{1, 4, 5}}
			ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				prepare(c)
				output := c.Try(c.T.Context(), "status", "-v").Output()
				assert.NotRegexp(c.T, `observerctl (salvage|failover|switchover|quorum|help lost-site)`, output)

				c.Run(exit.Done, "policy reset --invalid")
				assert.Equal(c.T, c.Settings(), c.Defaults(), "no note is left")
				assert.Empty(c.T, c.Status(exit.Done).Findings.WithoutRisks())
			})
		})
	}
}
