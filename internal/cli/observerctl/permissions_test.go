package observerctl_test

import (
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

func deny(c *ctltest.Incident, permissions []kafka.Permission) {
	c.Deny(lo.Map(permissions, func(p kafka.Permission, _ int) fakekafka.Denial { return fakekafka.Denial(p) })...)
}

func TestNoCommandConcludesAnythingFromAPartialView(t *testing.T) {
	views := map[string][]string{"a prefix": {kafka.Wildcard, "cards"}, "a DENY rule": {"cards"}}
	for name, hidden := range views {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic("cards", 1, []int32{1, 2, 3, 5})
				deny(c, kafka.OnTopics(hidden, kafka.OpDescribe))

				report := c.Status(exit.Failed)
				require.Equal(c.T, status.Unknown, report.Verdict)
				require.False(c.T, report.ObserverLag.MaxMs.Known)
				require.Empty(c.T, report.Racks)
				require.Contains(c.T, restartBlockers(c.Console, exit.Failed, 1), status.ID("topics-hidden"))
				for _, line := range []string{
					"lag", "drain 5", "drain 5 --visible-topics-only", "promote 5", "policy on", "protect --all", "elect",
					"accept-loss",
				} {
					c.RunReadOnly(exit.Refused, line)
				}
				require.NotContains(c.T, c.Run(exit.Failed, "status -v")+c.Run(exit.Refused, "drain 5"), "cards")

				c.Run(exit.Done, "status --visible-topics-only", "visible topics only")
				c.Run(exit.Done, "status --can-restart 1 --visible-topics-only", "only the 1 topic")
				c.Run(exit.Done, "protect orders --visible-topics-only")
				require.NotEmpty(c.T, c.Advised(exit.Done, "policy on --visible-topics-only").Risks)
				c.Kill(1, 2, 3)
				c.Run(exit.Refused, "elect --fenced")
				c.Run(exit.Done, "elect --fenced --visible-topics-only")
				require.Len(c.T, c.Write("orders", 1), 1)
			})
		})
	}
}

func TestStoredSettingsDoNotRevealAHiddenTopic(t *testing.T) {
	for profile, minimal := range map[string][]int32{"minimal": allBrokers, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{Minimal: minimal}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic("cards", 1, ctltest.OneObserver)
				c.Write("cards", 1)
				if minimal == nil {
					c.Run(exit.Done, "policy on --topic cards")
				}
				c.Kill(1, 2, 3)
				c.Run(exit.Done, "elect --fenced")
				deny(c, kafka.OnTopics([]string{"cards"}, kafka.OpDescribe))

				for _, line := range []string{"status -v", "status -o json", "policy", "policy -o json"} {
					args := strings.Fields(line + " --visible-topics-only")
					require.NotContains(c.T, c.Try(c.T.Context(), args...).Output(), "cards", line)
				}
				if minimal != nil { // a hidden topic would keep its lowered min.insync.replicas for good
					c.Start(1, 2, 3)
					c.RunReadOnly(exit.Refused, "elect --restore --visible-topics-only")
				}
			})
		})
	}
}

func TestMonitoringNeedsNoRead(t *testing.T) {
	for profile, minimal := range map[string][]int32{"minimal": allBrokers, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{Minimal: minimal}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				deny(c, kafka.OnTopics([]string{"orders"}, kafka.OpRead))
				c.Run(exit.Done, "status")
				c.Run(exit.Done, "status --can-restart 1")
				c.Run(exit.Done, "lag")

				c.Diverge() // all logs have the same length again
				require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("records-lost"))
				c.Run(exit.Failed, "status --can-restart 1")
			})
		})
	}
}

func TestAMissingPermissionComesWithItsCommand(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		deny(c, kafka.OnCluster(kafka.OpDescribeConfigs))
		report := c.Status(exit.Failed)
		require.Equal(c.T, status.Unknown, report.Verdict)
		require.True(c.T, report.Observers.Unknown)
		granted := report.Advice[0].Steps[0].Targets.ACL
		require.Equal(c.T, &advice.ACL{Resource: "CLUSTER", Operation: "DESCRIBE_CONFIGS"}, granted)
		c.Run(exit.Refused, "lag", "--operation DESCRIBECONFIGS --cluster")

		deny(c, kafka.OnTopics([]string{kafka.Wildcard}, kafka.OpRead))
		c.RunReadOnly(exit.Refused, "elect --dry-run", "--operation READ --topic '*'")

		deny(c, kafka.ToReadGroups(kafka.Wildcard))
		c.RunReadOnly(exit.Refused, "elect --dry-run",
			"kafka-acls.sh --add --allow-principal User:NAME --operation READ --group '*'")
	})
}

func TestAcceptLossRefusesIfAGroupIsDenied(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseReadRecords(c)
		deny(c, kafka.ToReadGroups("billing"))

		c.RunReadOnly(exit.Refused, "accept-loss", "DENY")
		require.NotContains(c.T, c.Run(exit.Refused, "accept-loss"), "billing")
	})
}

func TestABrokerThatRejectsTheLoginIsNamed(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Intercept(func(n int, broker int32, _ kmsg.Request) error {
			if n == 1 || broker == 1 { // it is also the first bootstrap server
				return kerr.SaslAuthenticationFailed
			}
			return nil
		})
		finding, _ := lo.Find(c.Status(exit.Failed).Findings, func(f status.Finding) bool {
			return f.ID == "broker-state-unknown"
		})
		require.Equal(c.T, []int32{1}, finding.Nodes)
	})
}
