package observerctl_test

import (
	"fmt"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

func requireAdvice(c *ctltest.Incident, want ...advice.Kind) {
	c.T.Helper()
	steps := lo.FlatMap(c.Status(exit.Failed).Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
	require.Equal(c.T, want, lo.Map(steps, func(s advice.Step, _ int) advice.Kind { return s.Kind }))
}

func TestALeaderLosesRecordsWithTheMinimalProfile(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"no command deletes the last copy": func(c *ctltest.Incident) {
			report := c.Status(exit.Failed)
			require.Equal(c.T, status.Failing, report.Verdict)
			require.NotContains(c.T, report.Findings.IDs(), status.ID("records-unsaved"))
			requireAdvice(c, advice.StopBrokers, advice.Elect, advice.StartBrokers, advice.AcceptTheLoss)
			for _, line := range []string{"drain 4", "drain 4 5", "protect --all --count 2"} {
				require.NotContains(c.T, c.Advised(exit.Refused, line).Error.Suggested, advice.Step{Kind: advice.Salvage})
			}
			require.Equal(c.T, c.Acknowledged, c.Records("orders", 0, 4))
		},
		"restore": func(c *ctltest.Incident) {
			obeyStatus(c, func() {})
			c.Run(exit.Done, "status")
			c.RequireEachOnce(nil)
		},
		"accept by hand": func(c *ctltest.Incident) {
			c.Stop(4)
			c.ReplaceDisk(4)
			c.Start(4)
			c.Run(exit.Done, "status")
		},
		"the observer is promoted, and restarts": func(c *ctltest.Incident) {
			c.SetDefault("observer.broker.ids", "5")
			c.Kill(4)
			c.Start(4)
			c.Run(exit.Failed, "status --can-restart 4")
			requireAdvice(c, advice.StopBrokers, advice.Elect, advice.StartBrokers, advice.AcceptTheLoss)
			obeyStatus(c, func() {})
			require.Equal(c.T, c.Acknowledged, c.Records("orders", 0, 1))
		},
		"offline replicas come first, because they may have the best log": func(c *ctltest.Incident) {
			c.Kill(2, 3)
			requireAdvice(c, advice.StartBrokers, advice.HelpRunbook, advice.StopBrokers, advice.Elect, advice.StartBrokers,
				advice.AcceptTheLoss)
		},
	}
	for name, test := range tests {
		for _, lost := range []int64{3, 5} {
			t.Run(fmt.Sprintf("%s/%d of 5", name, lost), func(t *testing.T) {
				ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
					c.Kill(1, 2, 3)
					c.LoseTail(lost, 1, 2, 3)
					c.Start(1, 2, 3)
					test(c)
				})
			})
		}
	}
}

func TestAnUncommittedRecordDoesNotPreventARestore(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1)
		c.AppendUncommitted("orders", 0, 1, segment.Record{Value: "unacknowledged"})
		c.WriteOrders(5)
		c.Kill(2)
		c.Kill(3, 4)
		c.LoseTail(8, 3, 4)
		c.Start(3, 4)
		c.Start(1, 2)

		requireAdvice(c, advice.StopBrokers, advice.Elect, advice.StartBrokers, advice.AcceptTheLoss)
		obeyStatus(c, func() {})
		c.Run(exit.Done, "status")
		c.RequireEachOnce(nil)
	})
}

func TestCopyTheLogsAfterAnUncleanElection(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"by Kafka": func(c *ctltest.Incident) {
			c.SetDefault("observer.broker.ids", "5")
			c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
			c.Kill(1, 2, 3)
		},
		"by elect, and writes work again": func(c *ctltest.Incident) {
			c.Kill(1, 2, 3)
			c.Run(exit.Done, "elect --fenced")
			c.Start(1)
		},
	}
	for name, elect := range tests {
		for profile, minimal := range map[string][]int32{"minimal": allBrokers, "full": nil} {
			if name != "by Kafka" && minimal == nil {
				continue // the full profile saves those records
			}
			t.Run(name+"/"+profile, func(t *testing.T) {
				ctltest.WithIncident(t, fakekafka.Spec{Minimal: minimal}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
					c.Pause(4)
					c.WriteOrders(5)
					elect(c)

					start := c.Status(exit.Failed).Advice[0].Steps[0]
					require.Equal(c.T, advice.StartBrokers, start.Kind)
					require.Equal(c.T, advice.AfterCopyingOwnLogs, start.Forecast.Condition)
				})
			})
		}
	}
}

func TestAnElectionStaysSuspectAfterTheLeaderChanges(t *testing.T) {
	const suspect = status.ID("election-suspect")
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, []int32{1, 4, 2, 3}, func(c *ctltest.Incident) {
		c.Pause(4)
		c.WriteOrders(5)
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "elect --fenced")
		c.Resume(4)
		c.Start(1, 2)
		require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), suspect, "the observer is not the last replica")
		c.Run(exit.Done, "demote 4")
		require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), suspect, "broker 3 still has the records")

		c.Start(3)
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		c.Stop(3)
		require.NotContains(c.T, c.Status(exit.Failed).Findings.IDs(), suspect)
	})
}
