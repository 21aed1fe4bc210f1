package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
)

// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. [withConsole] simulates one broker for each rack name in its
// argument, numbered from 1. [withStandby] and [withTwoRacks] simulate full replicas 1 and 2 in rack east, and
// observers 3 and 4 in rack west. c.run(code, line, texts...) runs observerctl, and requires that exit code and those
// texts in the output.

func TestPolicySetsAndShows(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.runReadOnly(exit.Done, "policy", "the lag limit is off", "the lease is off")
		c.runReadOnly(exit.Done, "policy --max-lag 10s --dry-run", "not set -> 10000", "one remote copy: orders")
		c.run(exit.Done, "policy always --max-lag 10s --lease 9s",
			"one remote copy: orders", "metadata.max.idle.interval.ms=0")
		c.run(exit.Done, "policy --max-lag off --lease 1m --topic orders")
		assert.Equal(t, map[string]string{
			"observer.broker.ids":              "4,5",
			"observer.promotion":               "always",
			"observer.max.lag.ms":              "10000",
			"observer.lease.ms":                "9000",
			"observer.topic.orders.max.lag.ms": "-1",
			"observer.topic.orders.lease.ms":   "60000",
		}, c.Defaults())
		c.runReadOnly(exit.Done, "policy", "promotion is always", "limit is 10s", "limit of orders is off", "orders is 1m0s")

		c.run(exit.Done, "policy reset --topic orders")
		c.run(exit.Done, "policy off --max-lag off --lease off")
		assert.Equal(t, map[string]string{"observer.broker.ids": "4,5", "observer.promotion": "none"}, c.Defaults())
	})
}

func TestPolicyRejectsDurations(t *testing.T) {
	withConsole(t, "a", func(c console) {
		for _, value := range []string{"5000", "0", "0s", "-1", "999ms", "1000500us", "278h", "on"} {
			c.runReadOnly(exit.Usage, "policy --max-lag="+value, "expected off")
			c.runReadOnly(exit.Usage, "policy --lease="+value, "expected off")
		}
	})
}

func TestPolicyRefusals(t *testing.T) {
	tests := []struct {
		name  string
		spec  fakekafka.Spec
		fault func(*incident)
		line  string
		want  string
	}{
		{name: "an offline observer", fault: func(c *incident) { c.Stop(4) }, line: "--max-lag 1h", want: "stop writes"},
		{
			name: "an offline observer whose rack is unknown",
			spec: fakekafka.Spec{Version: "3.9"},
			fault: func(c *incident) {
				c.SetDefault("observer.broker.ids", "")
				c.SetDefault("observer.racks", "d")
				c.Stop(4)
			},
			line: "--max-lag 10s",
			want: "stop writes",
		},
		{
			name: "an offline observer of the observer.ids file",
			spec: fakekafka.Spec{ObserverFile: []int32{4}},
			fault: func(c *incident) {
				deleteList := kafka.ConfigUpdates{"observer.broker.ids": nil}
				assert.NoError(c.t, kafka.NewClient(c).UpdateObservers(c.t.Context(), deleteList))
				c.Stop(4)
			},
			line: "--max-lag 10s",
			want: "stop writes",
		},
		{
			name: "a stalled observer",
			fault: func(c *incident) {
				c.Pause(4)
				c.write(1)
			},
			line: "--max-lag 10s --topic orders",
			want: "stop writes",
		},
		{
			name:  "the lag limit does not exceed replica.fetch.wait.max.ms",
			fault: func(c *incident) { c.SetBrokerConfig(4, "replica.fetch.wait.max.ms", "2000") },
			line:  "--max-lag 2s",
			want:  "replica.fetch.wait.max.ms",
		},
		{
			name: "the lease does not exceed twice replica.fetch.wait.max.ms",
			line: "--lease 1s",
			want: "replica.fetch.wait.max.ms",
		},
		{
			name:  "the controller writes no periodic records that could renew a lease",
			spec:  fakekafka.Spec{Controllers: []int32{1, 2, 3}},
			fault: func(c *incident) { c.SetBrokerConfig(2, "metadata.max.idle.interval.ms", "0") },
			line:  "--lease 9s",
			want:  "metadata.max.idle.interval.ms",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withIncident(t, test.spec, 1, oneObserver, func(c *incident) {
				if test.fault != nil {
					test.fault(c)
				}
				c.runReadOnly(exit.Refused, "policy --yes "+test.line, test.want)
				c.run(exit.Done, "policy on --max-lag off --lease off")
			})
		})
	}
}

// With a lag limit (observer.max.lag.ms), writes need a remote replica that keeps up. promote and demote refuse a
// change that would leave a partition without such a replica.
func TestNoCommandStopsWritesThroughTheBound(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.run(exit.Done, "policy --max-lag 10s")
		c.Stop(5)
		c.runReadOnly(exit.Refused, "promote 4 --yes", "stop writes to orders-0")
	})
	withTwoRacks(t, func(c console) {
		c.SetDefault("min.insync.replicas", "1")
		c.run(exit.Done, "policy --max-lag 10s")
		c.run(exit.Done, "promote --rack west")
		c.Stop(3, 4)
		c.runReadOnly(exit.Refused, "demote 2 --yes", "stop writes")
	})
}

func TestResetKeepsAnOverrideWhileWritesDependOnIt(t *testing.T) {
	for _, override := range []string{"policy on --topic orders", "promote 4 --topic orders"} {
		withOneObserver(t, func(c console) {
			c.run(exit.Done, override)
			c.Kill(2, 3)
			c.runReadOnly(exit.Refused, "policy reset --topic orders", "broker 4")

			c.Start(2)
			c.run(exit.Done, "policy reset --topic orders")
		})
	}
}
