package observerctl_test

import (
	"encoding/json"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// These tests cover elect on the minimal profile. Package recoverycmd tests it on the full one.

var minimalSpecs = []fakekafka.Spec{
	{Minimal: allBrokers, Version: "3.6"},
	{Minimal: allBrokers, Version: "4.1", ELR: true},
}

func onMinimalClusters(t *testing.T, replicas []int32, test func(*ctltest.Incident)) {
	for _, spec := range minimalSpecs {
		t.Run(spec.Version, func(t *testing.T) { ctltest.WithIncident(t, spec, 2, replicas, test) })
	}
}

func runElect(c *ctltest.Incident, code int, flags string) (outcome observerctl.ElectOutcome) {
	c.T.Helper()
	result := c.Expect(code, strings.Fields("elect -o json "+flags))
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &outcome))
	return outcome
}

// requireRestored requires a healthy cluster with its original settings, and each acknowledged record on every replica.
func requireRestored(c *ctltest.Incident) {
	c.T.Helper()
	c.Run(exit.Done, "status")
	require.Equal(c.T, "4,5", c.Defaults()["observer.broker.ids"])
	for _, broker := range c.Replicas {
		var records []segment.Record
		for p := range c.Partitions {
			require.Equal(c.T, c.Replicas, c.Partition("orders", p).Replicas)
			records = append(records, c.Records("orders", p, broker)...)
		}
		require.ElementsMatch(c.T, c.Acknowledged, records, "broker %d", broker)
	}
	require.Empty(c.T, c.TopicConfigs("orders")[kafka.MinISRKey])
	require.NotContains(c.T, c.Defaults(), "observer.note.election.0")
	require.NotContains(c.T, c.Defaults(), "observer.note.elected.0")
}

func TestElectNamesAnUnfinishedCopy(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		const risk = "The copy of orders-0 on broker 4 is unfinished"
		c.Kill(1, 2, 3)
		c.CopyGaps("orders", 1, 4)
		require.NotContains(c.T, c.Expect(exit.Done, strings.Fields("elect --fenced --dry-run")).Stdout, risk)
		c.CopyGaps("orders", 1_000_000, 4)
		c.RunReadOnly(exit.Done, "elect --fenced --dry-run", risk)
	})
}

func TestElectKeepsTheBestLog(t *testing.T) {
	tests := []struct {
		name     string
		replicas []int32
		fault    func(*ctltest.Incident)
		// returning are the brokers that are started after the election.
		returning, leaders, unlisted []int32
		lowers                       bool
	}{
		{
			name: "the full replicas have lost their disks", replicas: ctltest.OneObserver,
			fault: func(c *ctltest.Incident) {
				c.Kill(1, 2, 3)
				c.ReplaceDisk(1, 2, 3)
			},
			returning: []int32{1, 2, 3}, leaders: []int32{4, 4}, unlisted: []int32{4}, lowers: true,
		},
		{
			name: "a stale full replica is running", replicas: ctltest.OneObserver,
			fault: func(c *ctltest.Incident) {
				c.Stop(3)
				c.WriteOrders(5)
				c.Kill(1, 2)
				c.Start(3)
			},
			returning: []int32{1, 2}, leaders: []int32{4, 4}, unlisted: []int32{4},
		},
		{
			name: "each observer is ahead in one partition", replicas: ctltest.TwoObservers, fault: ctltest.CrossLogs,
			returning: []int32{1, 2, 3}, leaders: []int32{4, 5}, unlisted: []int32{4, 5},
		},
		{
			name: "the promoted observer already leads alone", replicas: ctltest.OneObserver,
			fault: func(c *ctltest.Incident) {
				c.SetDefault("observer.promotion", "under-min-isr")
				for _, broker := range []int32{3, 2, 1} {
					c.Kill(broker)
				}
			},
			returning: []int32{1, 2, 3}, leaders: []int32{4, 4}, lowers: true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			onMinimalClusters(t, test.replicas, func(c *ctltest.Incident) {
				test.fault(c)
				require.Contains(c.T, advisedKinds(c.Status(exit.Failed).Advice), advice.Elect)

				outcome := runElect(c, exit.Done, "--fenced")

				require.Equal(c.T, test.leaders, []int32{c.Partition("orders", 0).Leader, c.Partition("orders", 1).Leader})
				require.Equal(c.T, test.unlisted, outcome.Unlisted)
				require.Equal(c.T, test.lowers, len(outcome.MinISR) > 0)
				before := len(c.Acknowledged)
				c.WriteOrders(1)
				require.Len(c.T, c.Acknowledged, before+2)
				if test.lowers {
					c.RunReadOnly(exit.Refused, "elect --restore")
				}

				c.Start(test.returning...)
				report := c.Status(exit.Failed)
				require.Equal(c.T, []advice.Kind{advice.RestoreSettings}, advisedKinds(report.Advice))
				c.Perform(report.Advice[0].Steps[0])
				requireRestored(c)
			})
		})
	}
}

func TestElectRefusesAndChangesNothing(t *testing.T) {
	tests := []struct {
		name, flags string
		fault       func(*ctltest.Incident)
	}{
		{name: "no --fenced"},
		{name: "no controller", flags: "--fenced", fault: func(c *ctltest.Incident) { c.Kill(101, 102) }},
		{name: "no replica is running", flags: "--fenced", fault: func(c *ctltest.Incident) { c.Kill(4) }},
		{
			name: "a log cannot be read", flags: "--fenced",
			fault: func(c *ctltest.Incident) {
				c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
					if _, isFetch := req.(*kmsg.FetchRequest); isFetch {
						return io.ErrUnexpectedEOF
					}
					return nil
				})
			},
		},
		{
			name: "an old broker returns at the prompt", flags: "--fenced",
			fault: func(c *ctltest.Incident) {
				c.Answer = readFunc(func(p []byte) (int, error) {
					c.Start(2)
					return copy(p, "yes\n"), nil
				})
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.Kill(1, 2, 3)
				defaults := c.Defaults()
				if test.fault != nil {
					test.fault(c)
				}

				runElect(c, exit.Refused, test.flags)

				require.Equal(c.T, defaults, c.Defaults())
				require.Empty(c.T, c.TopicConfigs("orders")[kafka.MinISRKey])
				c.RequireReplicas("orders", 1, 2, 3, 4)
			})
		})
	}
}

func TestElectStopsIfABrokerReturnsBetweenItsSteps(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Pause(4)
		c.WriteOrders(5)
		c.Kill(1, 2, 3)
		c.Resume(4)
		c.AfterChange(sync.OnceFunc(func() { c.Start(1, 2, 3) }))

		runElect(c, exit.Refused, "--fenced")

		require.Equal(c.T, "4,5", c.Defaults()["observer.broker.ids"])
		obeyStatus(c, func() {})
		requireRestored(c)
	})
}

func TestElectLetsAPersonChooseBetweenCommittedLogs(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.Kill(3)
		c.Kill(1, 2)
		c.Start(3)

		c.RunReadOnly(exit.Refused, "elect --fenced")

		c.Stop(3)
		runElect(c, exit.Done, "--fenced")
		require.EqualValues(c.T, 4, c.Partition("orders", 0).Leader)
	})
}

// The observer keeps lost records of orders, and is the only replica left of payments.
func TestAnElectedObserverKeepsTheLostRecordsOfAnotherPartition(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.LoseTail(3, 1, 2, 3)
		c.Start(1, 2, 3)
		c.CreateTopic("payments", 1, []int32{1, 2, 4})
		payments := c.Write("payments", 5)
		c.Kill(1, 2)

		for _, step := range c.Status(exit.Failed).Advice[1].Steps {
			c.Perform(step)
		}

		require.Equal(c.T, payments, c.Records("payments", 0, 4))
		c.Start(1, 2)
		obeyStatus(c, func() {})
		requireRestored(c)
	})
}

func TestElectRewindsTheGroupsThatAreBeyondTheEnd(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.PauseTopics(4, "orders")
		c.Write("orders", 3)
		require.NoError(c.T, c.CommitOffset("behind", "orders", 0, 2, -1))
		require.NoError(c.T, c.CommitOffset("stopped", "orders", 0, 8, -1))
		c.Kill(1, 2, 3)
		c.Resume(4)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("stopped", "orders", 0))
		require.EqualValues(c.T, 2, c.CommittedOffset("behind", "orders", 0))

		c.Write("orders", 5)
		require.NoError(c.T, c.CommitOffset("stopped", "orders", 0, 10, -1))
		runElect(c, exit.Done, "")
		require.EqualValues(c.T, 10, c.CommittedOffset("stopped", "orders", 0), "it has read new records")
	})
}

func TestRestoreAfterTheLostBrokersAreReplaced(t *testing.T) {
	for _, spec := range minimalSpecs {
		spec.Racks, spec.Minimal = strings.Fields("a b c d a b"), []int32{1, 2, 3, 4, 5, 6}
		ctltest.WithOrders(t, spec, ctltest.Lists{"broker.ids": "4"}, func(c ctltest.Console) {
			c.Stop(3)
			c.Write("orders", 5)
			c.Kill(1, 2)
			c.Start(3)
			c.Run(exit.Done, "elect --fenced")
			c.Start(5, 6)

			report := c.Status(exit.Failed)
			drain := report.Advice[len(report.Advice)-1].Steps[0]
			require.Equal(c.T, advice.Drain, drain.Kind)
			c.Perform(drain)
			c.Run(exit.Done, "elect --restore")

			c.RequireReplicas("orders", 5, 6, 3, 4)
		})
	}
}

func TestTheSettingsAreNotHealthyUntilTheyAreRestored(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", kafka.MinISRKey, "3")
		c.Kill(1, 2, 3)
		runElect(c, exit.Done, "--fenced")
		c.Start(1, 2, 3)
		c.Run(exit.Done, "demote 4")

		require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("election-open"))

		c.Run(exit.Done, "elect --restore")
		require.Equal(c.T, "3", c.TopicConfigs("orders")[kafka.MinISRKey])
		c.Run(exit.Done, "status")
	})
}

func TestALeaderThatCanReturnIsStartedBeforeARestore(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, []int32{1, 3, 4}, func(c *ctltest.Incident) {
		c.CreateTopic("other", 1, []int32{2})
		c.Kill(1, 2, 3)
		c.LoseTail(3, 1, 3)
		c.Start(1, 3)

		start := c.Status(exit.Failed).Advice[0].Steps[0]
		require.Equal(t, advice.StartBrokers, start.Kind)
		require.Equal(t, []int32{2}, start.Targets.Brokers)
		require.True(t, start.Forecast.LosslessIfDisksIntact)
	})
}
