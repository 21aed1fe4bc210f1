package observerctl_test

import (
	"context"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// These tests cover what can get in the way of elect on the minimal profile.

func keptTopics(kept []elect.KeptMinISR) []string {
	return lo.Map(kept, func(k elect.KeptMinISR, _ int) string { return k.Topic })
}

func TestARunThatWaitsAtItsPromptOverwritesNoOtherRun(t *testing.T) {
	for _, waiting := range []string{"orders --fenced", "--restore"} {
		t.Run(waiting, func(t *testing.T) {
			ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic("payments", 1, []int32{3, 5})
				c.Kill(1, 2, 3)
				if waiting == "--restore" {
					runElect(c, exit.Done, "orders --fenced")
					c.Start(1, 2)
				}
				var recorded map[string]string
				c.Answer = readFunc(func(p []byte) (int, error) {
					other := c.Console
					other.Answer = nil
					other.Run(exit.Done, "elect payments --fenced")
					recorded = c.Defaults()
					return copy(p, "yes\n"), nil
				})

				runElect(c, exit.Refused, waiting)

				require.Equal(t, recorded, c.Defaults())
			})
		})
	}
}

func TestAnInterruptedElectionRewindsAfterTheOldBrokersHaveTakenOver(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.PauseTopics(4, "orders")
		c.Write("orders", 3)
		require.NoError(t, c.CommitOffset("group", "orders", 0, 8, -1))
		c.Kill(1, 2, 3)
		c.Resume(4)

		ctx, interrupt := context.WithCancel(c.T.Context())
		c.AfterChange(func() {
			if c.Partition("orders", 0).Leader == 4 {
				interrupt()
			}
		})
		c.Try(ctx, "elect", "--fenced")
		c.AfterChange(nil)
		c.Start(1, 2)
		c.Stop(4)
		c.Start(4)
		require.NoError(t, c.CommitOffset("group", "orders", 0, 8, -1)) // a consumer that calls assign() is still running

		runElect(c, exit.Done, "")

		require.EqualValues(t, 5, c.CommittedOffset("group", "orders", 0))
		c.Start(3)
		require.Len(t, c.Records("orders", 0, 3), 8, "nothing proves under the new leader that the election took place")
		c.Run(exit.Done, "accept-loss --yes")
		require.Len(t, c.Records("orders", 0, 3), 5)
	})
}

func TestALaterRunConfirmsNoElectionThatDidNotTakePlace(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Stop(4)
		c.Write("orders", 3)
		c.Kill(1, 2, 3)
		c.Start(4)

		ctx, interrupt := context.WithCancel(c.T.Context())
		c.AfterChange(interrupt)
		c.Try(ctx, "elect", "--fenced")
		c.AfterChange(nil)
		c.Start(1, 2, 3)
		require.Len(c.T, c.Records("orders", 0, 4), 8)

		c.Kill(1, 2, 3)
		c.LoseTail(3, 1, 2, 3) // the leader's log now ends where the elected one would have
		c.Start(1, 2, 3)
		c.Try(c.T.Context(), "elect", "--yes")
		require.Len(c.T, c.Records("orders", 0, 4), 8)
	})
}

func TestRestoreWaitsUntilTheGroupsWereChecked(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{1, 2, 3})
		c.Stop(4)
		c.Write("orders", 3)
		require.NoError(c.T, c.CommitOffset("group", "orders", 0, 8, -1))
		c.Kill(1, 2, 3)
		c.Start(4)
		c.Run(exit.Failed, "elect --fenced orders")
		c.Start(1, 2, 3)

		c.Run(exit.Refused, "elect --restore")
		c.Run(exit.Done, "elect")
		require.EqualValues(c.T, 5, c.CommittedOffset("group", "orders", 0))
		c.Run(exit.Done, "elect --restore")
	})
}

func TestElectStrandsNoOtherPartitionOfATopic(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[1], 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Stop(1, 2, 3)

		outcome := runElect(c, exit.Failed, "orders:0 --fenced")

		require.Equal(t, []string{"orders"}, keptTopics(outcome.KeptMinISR))
		require.EqualValues(t, 4, c.Partition("orders", 0).Leader)
		c.Start(1, 2, 3)
		require.NotEqual(t, kafka.None, c.Partition("orders", 1).Leader)
	})
}

func TestARejectedSettingBlocksNoOtherTopic(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic("frozen", 1, ctltest.OneObserver)
		c.Freeze("frozen")
		c.Kill(1, 2, 3)

		outcome := runElect(c, exit.Failed, "--fenced")

		require.Equal(c.T, []string{"frozen"}, keptTopics(outcome.KeptMinISR))
		require.Equal(c.T, 1, outcome.Failing)
		require.Len(c.T, c.Write("orders", 1), 2)

		c.Freeze()
		runElect(c, exit.Done, "")
		require.Len(c.T, c.Write("frozen", 1), 1)
	})
}

// leaveHangingTransaction loses a commit marker, so that the transaction stays open in the observer's log.
func leaveHangingTransaction(c *ctltest.Incident) {
	c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "committed"})
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "its marker is lost"}))
	c.PauseTopics(4, "orders")
	require.NoError(c.T, producer.Commit())
	c.Kill(1, 2, 3)
	c.Resume(4)
}

func TestRestoreWaitsForAHangingTransaction(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		leaveHangingTransaction(c)
		c.Freeze("orders") // so that it rejects the marker
		require.Len(c.T, runElect(c, exit.Failed, "--fenced").Hanging, 1)
		c.Start(1, 2, 3)

		c.RunReadOnly(exit.Refused, "elect --restore")
		advised := c.Status(exit.Failed).Advice[0].Steps[0]
		require.Equal(c.T, advice.ChecksApplications, advised.Forecast.Effect)
		c.Perform(advised)
		c.Run(exit.Done, "elect --restore")
	})
}

func TestElectFailsWhileTheLeadersAreSilent(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetBootstrap(4)
		c.Intercept(func(_ int, broker int32, _ kmsg.Request) error {
			if 1 <= broker && broker <= 3 {
				return context.DeadlineExceeded
			}
			return nil
		})

		runElect(c, exit.Failed, "--fenced")
	})
}

func TestElectOnAClusterThatUsesTheFiles(t *testing.T) {
	spec := fakekafka.Spec{Minimal: allBrokers, ObserverFile: []int32{4, 5}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		obeyed := c.Status(exit.Failed).Advice
		for _, step := range obeyed[len(obeyed)-1].Steps {
			c.Perform(step)
		}
		require.EqualValues(t, 4, c.Partition("orders", 0).Leader)
		c.Start(1, 2, 3)

		runElect(c, exit.Done, "--restore")

		c.Run(exit.Done, "status")
		require.Empty(t, lo.PickBy(c.Defaults(), isObserverKey))
	})
}
