package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
)

func TestCommandsNameAControllerClockThatIsBehind(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		const warning = "clock is about 6s behind"
		c.SetControllerClock(-6 * time.Second)
		c.run(exit.Done, "status --can-restart 4")
		c.run(exit.Done, "policy --lease 1m")
		c.run(exit.Done, "status --can-restart 4")

		c.run(exit.Done, "policy --lease 5s --topic orders", warning)
		c.runReadOnly(exit.Done, "policy", warning)
		c.runReadOnly(exit.Done, "status", warning)
		c.runReadOnly(exit.Failed, "status --can-restart 4", warning)
		c.runReadOnly(exit.Done, "status --can-restart 101", warning)

		c.Pause(4)
		c.runReadOnly(exit.Failed, "status", warning, "compare its clock")
	})
}

func TestCommandsNameAControllerClockThatIsAhead(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.SetControllerClock(6 * time.Second)
		for _, line := range []string{"policy --lease 5s", "status", "status --can-restart 4"} {
			c.run(exit.Done, line, "clock is about 6s ahead")
		}
	})
}

func TestAFencedBrokerEndsNoLease(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.SetDefault("observer.lease.ms", "9000")
		c.Stop(5)
		c.Kill(101, 102)
		require.Equal(c.t, status.Refusals{}, c.status(exit.Failed).Refused)
	})
}
