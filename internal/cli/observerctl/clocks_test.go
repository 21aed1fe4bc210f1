package observerctl_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
)

// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. c.run(code, line, texts...) runs observerctl, and requires
// that exit code and those texts in the output.

// With a lease (observer.lease.ms), a leader stops accepting writes when it has been cut off for that long. Leases
// depend on the controller's clock, so commands warn if the clock skew is large compared with the lease.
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
		c.runReadOnly(exit.Failed, "status", warning, "compare the broker's clock")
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

// A failover compares the timestamps of different brokers to find the outcome of a transaction.
func TestCommandsNameBrokersWhoseClocksDiffer(t *testing.T) {
	const warning = "clock of broker 5 is about 1.5s ahead of broker 4's"
	ahead := map[int32]time.Duration{4: -500 * time.Millisecond, 5: time.Second}
	withIncident(t, fakekafka.Spec{ReportedClockAhead: ahead}, 1, twoObservers, func(c *incident) {
		c.runReadOnly(exit.Done, "status", warning)
		c.runReadOnly(exit.Done, "failover --to d,e --rehearse --fenced --accept quorum", warning)
		c.Kill(1, 2, 3)
		c.runReadOnly(exit.Done, "failover --to d,e --fenced --dry-run", warning)
	})
}

// The controller quorum is lost after broker 5 has been stopped and fenced. Leaders do not need fetches from a fenced
// broker to renew their leases, so no partition rejects writes.
func TestAFencedBrokerEndsNoLease(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.SetDefault("observer.lease.ms", "9000")
		c.Stop(5)
		c.Kill(101, 102)
		require.Equal(c.t, status.Refusals{}, c.status(exit.Failed).Refused)
	})
}
