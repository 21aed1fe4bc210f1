package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

func TestRefusalRetractsPrintedPlan(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.ForbidChanges()
		require.Regexp(c.T, `(?s)observers: .* -> .*this plan was not applied`, c.Run(exit.Refused, "promote 4"))
	})
}

func TestRefusalSuggestsAStep(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		failure := c.Advised(exit.Refused, "promote 4").Error
		require.NotNil(c.T, failure)
		require.Equal(c.T, errkind.Refused, failure.Kind)
		require.Equal(c.T, []advice.Step{{Kind: advice.Salvage}}, failure.Suggested)
	})
}

func TestHiddenTopicsAreNotTakenForHealthy(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{3})
		c.Kill(3)
		hidden := kafka.OnTopics([]string{fakekafka.OffsetsTopic}, kafka.OpDescribe)
		c.Deny(fakekafka.Denial(hidden[0]))

		c.RunReadOnly(exit.Refused, "elect", "hidden")
	})
}

func TestDrainDeclinesARiskThatAppearsAfterThePrompt(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Answer = readFunc(func(p []byte) (int, error) {
			c.CreateTopic("late", 1, ctltest.OneObserver)
			c.Write("late", 1)
			return copy(p, "yes\n"), nil
		})
		c.Kill(4)

		c.Run(exit.Refused, "drain 4", "the next change needs a confirmation")
		c.RequireReplicas("orders", 1, 2, 3, 5)
		c.RequireReplicas("late", ctltest.OneObserver...)
	})
}
