package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// With a lease (observer.lease.ms), a leader stops accepting writes when it has been cut off for that long. Leases
// depend on the controller's clock, so commands warn if the clock skew is large compared with the lease.
func TestCommandsNameAControllerClockThatIsBehind(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		const warning = "clock is about 6s behind"
		c.SetControllerClock(-6 * time.Second)
		c.Run(exit.Done, "status --can-restart 4")
		c.Run(exit.Done, "policy --lease 1m")
		c.Run(exit.Done, "status --can-restart 4")

		c.Run(exit.Done, "policy --lease 5s --topic orders", warning)
		c.RunReadOnly(exit.Done, "policy", warning)
		c.RunReadOnly(exit.Done, "status", warning)
		c.RunReadOnly(exit.Failed, "status --can-restart 4", warning)
		c.RunReadOnly(exit.Done, "status --can-restart 101", warning)

		c.Pause(4)
		c.RunReadOnly(exit.Failed, "status", warning, "compare the broker's clock")
	})
}

func TestCommandsNameAControllerClockThatIsAhead(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetControllerClock(6 * time.Second)
		for _, line := range []string{"policy --lease 5s", "status", "status --can-restart 4"} {
			c.Run(exit.Done, line, "clock is about 6s ahead")
		}
	})
}

// The controller quorum is lost after broker 5 has been stopped and fenced. Leaders do not need fetches from a fenced
// broker to renew their leases, so no partition rejects writes.
func TestAFencedBrokerEndsNoLease(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault("observer.lease.ms", "9000")
		c.Stop(5)
		c.Kill(101, 102)
		require.Equal(c.T, status.Refusals{}, c.Status(exit.Failed).Refused)
	})
}
