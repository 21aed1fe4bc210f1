package observerctl_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
)

// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. c.run(code, line, texts...) runs observerctl, and requires
// that exit code and those texts in the output. c.diverge makes the full replicas lose records that the observers
// still have.

func TestRecoveryDryRuns(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.SetDefault("observer.topic.orders.promotion", "none")
		c.forbidChanges()
		c.run(exit.Done, "salvage export --export-dir x")
		for _, line := range []string{
			"promote 5", "demote 3", "policy on", "policy reset --topic orders", "salvage",
			"salvage copy x orders --to orders",
		} {
			require.Contains(c.t, c.run(exit.Done, line+" --dry-run"), "dry run: nothing was changed")
		}
		entries, err := os.ReadDir(".")
		require.NoError(c.t, err)
		require.Len(c.t, entries, 1)
	})
}

func TestRefusalRetractsPrintedPlan(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.forbidChanges()
		require.Regexp(c.t, `(?s)observers: .* -> .*this plan was not applied`, c.run(exit.Refused, "promote 4"))
	})
}

func TestRefusalSuggestsAStep(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		failure := c.advised(exit.Refused, "promote 4").Error
		require.NotNil(c.t, failure)
		require.Equal(c.t, errkind.Refused, failure.Kind)
		require.Equal(c.t, []advice.Step{{Kind: advice.Salvage}}, failure.Suggested)
	})
}

// If an ACL hides __consumer_offsets, a failover must report the missing permission instead of skipping the topic.
func TestSalvageDoesNotCloseTheRecoveryOfAHiddenTopic(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.CreateTopic("payments", 1, twoObservers)
		c.Write("payments", 3)
		c.Kill(1, 2, 3)
		c.run(exit.Done, failoverToObservers)
		c.Start(1, 2, 3)
		hidden := kafka.OnTopics([]string{kafka.Wildcard, "payments"}, kafka.OpDescribe)
		c.Deny(fakekafka.Denial(hidden[0]), fakekafka.Denial(hidden[1]))

		require.Equal(c.t, hidden[:1], c.advised(exit.Refused, "salvage orders").MissingPermissions)

		c.Deny()
		c.DeleteTopic("payments")
		c.run(exit.Done, "salvage orders", "The recovery is finished")
	})
}

func TestHiddenTopicsAreNotTakenForHealthy(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{3})
		c.Kill(3)
		hidden := kafka.OnTopics([]string{fakekafka.OffsetsTopic}, kafka.OpDescribe)
		c.Deny(fakekafka.Denial(hidden[0]))

		require.Equal(c.t, hidden, c.advised(exit.Refused, "failover --elect-only").MissingPermissions)
	})
}

func TestDebugLogHasNoRecords(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()

		log := c.run(exit.Done, "salvage --export-dir x --log-level debug", "api=Fetch")
		log += c.run(exit.Done, "salvage copy x orders --to orders --log-level debug", "api=Produce")
		require.NotRegexp(c.t, `api=(Produce|Fetch) .*body=`, log)
		c.run(exit.Done, "policy --lease off --log-level debug", "api=IncrementalAlterConfigs body=")
	})
}

func TestDrainDeclinesARiskThatAppearsAfterThePrompt(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.answer = readFunc(func(p []byte) (int, error) {
			c.CreateTopic("late", 1, oneObserver)
			c.Write("late", 1)
			return copy(p, "yes\n"), nil
		})
		c.Kill(4)

		c.run(exit.Refused, "drain 4", "the next change needs a confirmation")
		c.requireReplicas("orders", 1, 2, 3, 5)
		c.requireReplicas("late", oneObserver...)
	})
}
