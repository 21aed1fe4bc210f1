package recoverycmd_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// These tests cover "detours": recoveries with a second failure, an interruption or an unusual order of commands. Each
// case was first found by the randomized drills in test/robustness/drill. Truncate takes a topic, partition, broker and
// offset. LoseTail(n, brokers...) removes the last n records from the logs of those brokers.

// The failover is killed before each of its changes in turn, and east then restarts with missing records. West's
// complete log must survive. overtaken counts the runs in which status advises stopping east again.
func TestDetourOldSiteReturnsDamagedDuringAFailover(t *testing.T) {
	const failover = "failover --to west --fenced"
	for name, damage := range map[string]func(ctltest.Console){
		"empty disks":               func(c ctltest.Console) { c.ReplaceDisk(1, 2) },
		"the last records are lost": func(c ctltest.Console) { c.LoseTail(2, 1, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			overtaken := 0
			for n, crashed := int32(1), true; crashed; n++ {
				withStandby(t, func(c ctltest.Console) {
					complete := c.Records("orders", 0, 3)
					c.Kill(1, 2)
					damage(c)
					crashed = c.Crash(failover, n)
					c.Start(1, 2)
					require.Equal(c.T, complete, c.Records("orders", 0, 3), "killed before change %d", n)

					outcome := c.Advised(exit.Failed, "status")
					if steps := outcome.Advice[0].Steps; steps[len(steps)-1].Kind != advice.Failover ||
						steps[0].Kind != advice.ExportBothSides {
						return
					}
					overtaken++
					c.RunReadOnly(exit.Refused, failover)
					c.RunReadOnly(exit.Refused, "salvage")

					c.Follow(outcome, outcome.Advice[0].Goal)
					c.Start(1, 2)
					require.Equal(c.T, complete, c.Records("orders", 0, 1))
				})
			}
			require.Positive(t, overtaken)
		})
	}
}

// The emptied leader's records are below west's log start, so the broker deletes them like expired ones.
func TestDetourRecordsOfASiteThatReturnedEmptyAreReported(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.Run(exit.Done, "policy under-min-isr")
		c.Write("orders", 5)
		c.Expire("orders")
		c.Write("orders", 1)
		c.Kill(1, 2)
		c.ReplaceDisk(1, 2)
		killBeforeElections(c, "failover --to west --fenced")
		c.Start(1, 2)
		written := c.Write("orders", 1)
		require.NotEmpty(c.T, written)

		outcome := c.Advised(exit.Failed, "status")
		c.Follow(outcome, outcome.Advice[0].Goal)
		c.Start(1, 2)
		c.Run(exit.Done, "salvage --skip-group billing", "1 record exported")
		c.Run(exit.Done, "salvage copy both-sides --all")
		require.Subset(c.T, c.Records("orders", 0, 3), written)
	})
}

// After a failover of only some partitions, the suggested next step is status, and not a restart of the old site.
func TestDetourOldSiteIsNotStartedAfterAPartOfTheElections(t *testing.T) {
	for _, line := range []string{"failover --to west --fenced orders", "elect --fenced orders:0"} {
		withStandby(t, func(c ctltest.Console) {
			c.Kill(1, 2)
			require.Equal(c.T, []advice.Step{{Kind: advice.Status}}, c.Steps(c.Advised(exit.Done, line), advice.Continue))
		})
	}
}

// Electing leaders for one topic does not finish an interrupted election for all topics.
func TestDetourNarrowElectionLeavesAKilledOneOpen(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.Kill(1, 2)
		require.True(c.T, c.Crash("elect --fenced", 2))
		c.Run(exit.Done, "elect --fenced orders")
		requireOnlyAdvice(c, "elect")
	})
}

func TestDetourStatusAfterStoppingTheEmptiedLeaders(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		restartEmpty(c, 1, 2)
		c.Stop(1, 2)
		require.Equal(c.T, advice.ElectsObservers, statusSteps(c)[1].Forecast.Effect)
	})
}

func TestDetourEmptiedLeadersHaveAnUnprotectedTopic(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.CreateTopic("scratch", 1, []int32{1, 2})
		restartEmpty(c, 1, 2)
		c.Follow(c.Advised(exit.Failed, "status"), advice.KeepSoleCopies)
	})
}

// Broker 3 follows the leader of the other topic, and so would have to stop for an election of its diverged observer.
func TestDetourARescueLeavesOtherDivergedPartitionsAlone(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.CreateTopic("other", 1, []int32{1, 2, 3, 4})
		c.Write("other", 5)
		c.PauseTopics(3, "other")
		c.Write("other", 3)

		c.Kill(1, 2)
		for _, broker := range []int32{1, 2} {
			c.Truncate("orders", 0, broker, 0)
			c.Truncate("other", 0, broker, 5)
		}
		c.Start(1, 2)
		c.Write("other", 100)
		orders, other := c.Records("orders", 0, 3), c.Records("other", 0, 1)

		c.Follow(c.Advised(exit.Failed, "status"), advice.KeepSoleCopies)
		require.Equal(c.T, orders, c.Records("orders", 0, 1))
		require.Equal(c.T, other, c.Records("other", 0, 1)[:len(other)])
	})
}

// The quorum cannot lose both brokers 1 and 2, so only the observer of orders can be elected.
func TestDetourARescueLeavesOutSoleCopiesThatCannotBeElected(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec := fakekafka.Spec{Racks: []string{"east", "east", "east", "west"}, Controllers: []int32{1, 2, 101}}
		c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		c.SetDefault("observer.racks", "west")
		c.CreateTopic("orders", 1, []int32{1, 3, 4})
		c.CreateTopic("other", 1, []int32{1, 2, 4})
		c.Write("orders", 5)
		c.Write("other", 5)
		orders, other := c.Records("orders", 0, 4), c.Records("other", 0, 4)
		restartEmpty(c, 1, 2, 3)

		c.Follow(c.Advised(exit.Failed, "status"), advice.KeepSoleCopies)
		require.Equal(t, orders, c.Records("orders", 0, 1))
		require.Equal(t, other, c.Records("other", 0, 4))
		require.True(t, statusSteps(c)[0].Targets.EmptyObservers)
	})
}

func TestDetourAnOvertakenFailoverKeepsTheQuorum(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec := fakekafka.Spec{Racks: []string{"east", "east", "west", "west"}, Controllers: []int32{1, 101, 102}}
		c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		c.SetDefault("observer.racks", "west")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
		c.Write("orders", 5)

		c.Kill(1, 2)
		require.True(t, c.Crash("failover --to west --fenced", 3)) // after it has promoted the observers
		c.ReplaceDisk(1, 2)
		c.Start(1, 2)
		c.Kill(102)

		outcome := c.Advised(exit.Failed, "status")
		c.Follow(outcome, outcome.Advice[0].Goal)
		require.Len(t, c.Records("orders", 0, c.Partition("orders", 0).Leader), 5)
	})
}

func TestDetourOneSalvageIsAdvisedAtATime(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		s, err := kafka.NewClient(c.Cluster).Inspect(c.T.Context())
		require.NoError(c.T, err)

		open := state.Outstanding{Groups: true, Exports: []state.Export{{Host: "one"}, {Host: "another"}}}
		require.Len(c.T, open.Steps(s), 1)
	})
}

// Failing back to east restores the lost records, so consumers must resume before them.
func TestDetourReadersResumeBeforeRecordsThatAFailoverBringsBack(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		want := map[int32]int64{0: c.LogEnd("orders", 0, 3)}
		failOverWithLoss(c)
		c.Start(1, 2)
		c.Kill(3, 4)
		require.Equal(c.T, want, c.Advised(exit.Done, "failover --to east --fenced --revert-failover").Resume["orders"])
		require.Equal(c.T, want, c.Report().Resume["orders"])
	})
}

func TestDetourAdviceToEmptyObserversSaysSo(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		restartEmpty(c, 1, 2)
		steps := c.Steps(c.Advised(exit.Done, "salvage --empty-observers --dry-run"), advice.RecoverAtNewOffsets)
		require.Equal(c.T, advice.EmptiesObservers, steps[0].Forecast.Effect)

		steps = c.Steps(c.Advised(exit.Done, "salvage --empty-observers orders"), advice.Continue)
		require.Equal(c.T, []advice.Step{{Kind: advice.Status}}, steps, "a plain salvage would refuse the other topics")
	})
}

// A group whose earlier commits were lost is rewound to offset 0.
func TestDetourAGroupWithoutCommitsIsRewoundToTheStart(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Version: "4.1", ELR: true}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 5, -1))
		restartEmpty(c.Console, 1, 2, 3)
		c.WriteOrders(2)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 2, -1))

		next := c.Advised(exit.Done, "salvage --empty-observers")
		require.EqualValues(c.T, 2, c.CommittedOffset("billing", "orders", 0), "it has consumed since the loss")
		c.Follow(next, advice.Continue)
		require.Zero(c.T, c.CommittedOffset("billing", "orders", 0))
	})
}

// beginTransaction leaves a transaction open on orders.
func beginTransaction(c ctltest.Console, value string) *fakekafka.Producer {
	c.CreateTopic(fakekafka.TransactionsTopic, 1, []int32{1, 2, 3, 4})
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payer", Timeout: time.Hour})
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: value}))
	return producer
}

// An election with an open transaction succeeds while observer.max.lag.ms is set, and restores all settings.
func TestDetourElectionEndsATransactionUnderABound(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.SetDefault("observer.racks", "")
		c.SetDefault("observer.broker.ids", "3,4")
		c.SetDefault("observer.max.lag.ms", "5000")
		before := c.Settings()
		beginTransaction(c, "open")
		c.Kill(1, 2)

		c.Run(exit.Done, "elect --fenced")
		require.Equal(c.T, before, c.Settings())
	})
}

// The leader loses a commit marker, and later aborts the same transaction. The export must contain the transaction's
// record as committed.
func TestDetourExportHasTheBeginningThatALeaderHasAborted(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		producer := beginTransaction(c, "committed")
		marker := c.LogEnd("orders", 0, 1)
		require.NoError(c.T, producer.Commit())
		c.Kill(1, 2)
		c.Truncate("orders", 0, 1, marker)
		c.Truncate("orders", 0, 2, marker)
		c.Start(1, 2)
		require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
		require.NoError(c.T, producer.Abort())

		c.Run(exit.Done, "salvage --export-dir kept")
		c.Run(exit.Done, "salvage show kept orders", `"transaction":"committed","key":null,"value":"committed"`)
	})
}

func TestDetourNoFailbackToASiteThatIsTooSmall(t *testing.T) {
	t.Chdir(t.TempDir())
	ctltest.WithConsole(t, "east east west", func(c ctltest.Console) {
		c.SetDefault("observer.racks", "west")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Kill(1, 2)
		c.Run(exit.Done, "failover --to west --fenced")
		c.Start(1, 2)
		c.Kill(3)
		c.Run(exit.Done, "failover --to east --fenced --revert-failover")
		c.Start(3)

		require.Empty(c.T, c.Advised(exit.Done, "salvage").Advice)
	})
}

// The only replica that still has the records has stopped fetching. Salvage succeeds after the repair that status
// suggests.
func TestDetourStalledSoleCopyIsRestarted(t *testing.T) {
	spec := fakekafka.Spec{Controllers: []int32{1, 2, 3}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Pause(4)
		restartEmpty(c.Console, 1, 2, 3)
		c.Run(exit.Failed, "salvage --empty-observers")
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		c.Run(exit.Done, "salvage --empty-observers")
	})
}

// killBeforeElections kills a failover after it has changed the observer lists, but before it has elected any leader.
func killBeforeElections(c ctltest.Console, line string) {
	require.True(c.T, c.Crash(line, 3))
	require.Contains(c.T, c.Defaults(), kafka.NotePrefix+"failovers.0")
	require.EqualValues(c.T, kafka.None, c.Partition("payments", 0).Leader)
}

func TestDetourOtherCommandsKeepTheLogsOfAKilledFailover(t *testing.T) {
	for line, code := range map[string]int{
		"failover --to west --fenced orders": exit.Done,
		"elect --fenced orders":              exit.Done,
		"salvage --write-off":                exit.Refused,
	} {
		t.Run(line, func(t *testing.T) {
			withStandby(t, func(c ctltest.Console) {
				complete := c.Records("payments", 0, 3)
				c.Kill(1, 2)
				killBeforeElections(c, "failover --to west --fenced")
				c.Run(code, line)
				c.ReplaceDisk(1, 2)
				c.Start(1, 2)
				require.Equal(c.T, complete, c.Records("payments", 0, 3))

				c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
				c.Start(1, 2)
				require.Equal(c.T, complete, c.Records("payments", 0, 1))
			})
		})
	}
}

func TestDetourIntactSiteIsNotStoppedForAnEarlierLoss(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		failOverWithLoss(c)
		require.Len(c.T, c.Write("orders", 50), 50)
		c.Kill(3, 4)
		c.Start(1, 2)
		killBeforeElections(c, "failover --to east --fenced --revert-failover")
		c.Start(3, 4)
		requireOnlyAdvice(c, "failover --to east")

		complete := c.Records("orders", 0, 3)
		c.Mount(1, c.T.TempDir())
		c.Run(exit.Done, "failover --to east")
		for _, step := range statusSteps(c) {
			require.NotContains(c.T, step.Targets.Brokers, int32(4), "the leader is not to blame for the stopped replicas")
		}
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		require.Equal(c.T, complete, c.Records("orders", 0, 1))
		c.CopyBack()
		require.Len(c.T, c.Records("orders", 0, 1), len(complete)+3)
		c.Run(exit.Done, "status")
	})
}

func TestDetourReadersResumeWhereTheElectedObserverHadDiverged(t *testing.T) {
	const elect = "elect --fenced"
	withStandby(t, func(c ctltest.Console) {
		restartEmpty(c, 1, 2)
		c.Write("orders", 2)
		c.Stop(1, 2)
		assert.NotContains(c.T, c.Run(exit.Done, elect+" --dry-run"), "start them instead")

		assert.Equal(c.T, map[int32]int64{0: 0}, c.Advised(exit.Done, elect).Resume["orders"])
		assert.Equal(c.T, map[int32]int64{0: 0}, c.Report().Resume["orders"])
	})
}

func TestDetourOnlyStatusIsAdvisedWhileWritesFail(t *testing.T) {
	t.Chdir(t.TempDir())
	ctltest.WithTwoRacks(t, func(c ctltest.Console) {
		c.Kill(1, 2)
		c.Truncate("orders", 0, 1, 8)
		c.Truncate("orders", 0, 2, 8)
		c.Start(1, 2)
		c.Stop(1)
		require.Equal(c.T, []advice.Step{{Kind: advice.Status}}, c.Steps(c.Advised(exit.Done, "salvage"), advice.Continue))
	})
}

func TestDetourGroupGoesBackToWhereTheWinnerHadDiverged(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.Kill(1, 2)
		c.Truncate("orders", 0, 1, 8)
		c.Truncate("orders", 0, 2, 8)
		c.Start(1, 2)
		c.Write("orders", 2)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 10, -1))

		c.Kill(1, 2)
		c.Run(exit.Done, "failover --to west --fenced")
		require.EqualValues(c.T, 8, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestFailoverRewindsACommitThatTheNewCoordinatorHides(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 3, -1))
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 99, -1))
		c.HideLastCommit("billing")
		end := len(c.Records("orders", 0, 3))

		c.Kill(1, 2)
		c.Run(exit.Done, "failover --to west --fenced")
		require.EqualValues(c.T, end, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestCoordinatorThatStillHidesACommitDoesNotStopOtherRewinds(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		require.NoError(c.T, c.CommitOffset("audit", "orders", 0, 99, -1))
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 3, -1))
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 99, -1))
		c.HideLastCommit("billing")
		end := len(c.Records("orders", 0, 3))
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() == kmsg.JoinGroup.Int16() {
				return kerr.InvalidSessionTimeout
			}
			return nil
		})

		c.Kill(1, 2)
		c.Run(exit.Failed, "failover --to west --fenced")
		require.EqualValues(c.T, end, c.CommittedOffset("audit", "orders", 0))

		require.NoError(c.T, c.CommitOffset("audit", "orders", 0, int64(end), -1)) // any write ends the hiding
		c.Run(exit.Done, "salvage")
		require.EqualValues(c.T, end, c.CommittedOffset("billing", "orders", 0))
	})
}
