package recoverycmd_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// withStandby is like [withTwoRacks], but also runs protect, and commits offset 7 of orders for the group billing. It
// runs test in an empty directory.
func withStandby(t *testing.T, test func(c ctltest.Console)) {
	t.Chdir(t.TempDir())
	ctltest.WithTwoRacks(t, func(c ctltest.Console) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, []int32{1, 2, 3, 4})
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 7, -1))
		c.Run(exit.Done, "protect --all")
		test(c)
	})
}

func failOverWithLoss(c ctltest.Console) {
	c.Pause(3, 4)
	c.Write("orders", 3)
	c.Kill(1, 2)
	c.Resume(3, 4)
	c.Run(exit.Done, "failover --to west --fenced")
}

func restartEmpty(c ctltest.Console, brokers ...int32) {
	c.Kill(brokers...)
	c.ReplaceDisk(brokers...)
	c.Start(brokers...)
	require.Empty(c.T, c.Records("orders", 0, brokers[0]))
}

// requireOnlyAdvice requires that status advises one command, apart from the fencing that it needs.
func requireOnlyAdvice(c ctltest.Console, line string) {
	c.T.Helper()
	fences := func(s advice.Step) bool { return s.Forecast.Effect == advice.FencesLeaders }
	steps := slices.DeleteFunc(statusSteps(c), fences)
	require.Len(c.T, steps, 1)
	require.Equal(c.T, strings.Fields(line), lo.Without(steps[0].Args(advice.Connection{}), "--fenced"))
}

func TestNextStepKeepsTheOnlyCompleteReplicas(t *testing.T) {
	tests := []struct {
		name     string
		fault    func(ctltest.Console)
		observer int32
	}{
		{name: "the leaders are empty", fault: func(c ctltest.Console) { restartEmpty(c, 1, 2) }, observer: 3},
		{
			name: "the leaders restarted empty, and now have longer logs than the observers",
			fault: func(c ctltest.Console) {
				restartEmpty(c, 1, 2)
				require.Len(c.T, c.Write("orders", 20), 20)
			},
			observer: 3,
		},
		{
			name: "the new site loses its disks during a recovery",
			fault: func(c ctltest.Console) {
				failOverWithLoss(c)
				c.Start(1, 2)
				restartEmpty(c, 3, 4)
			},
			observer: 1,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withStandby(t, func(c ctltest.Console) {
				test.fault(c)
				complete := c.Records("orders", 0, test.observer)
				require.NotEmpty(c.T, complete)
				complete = append(complete, c.Records("orders", 0, c.Partition("orders", 0).Leader)...)
				for _, flags := range []string{"", "orders", "--write-off", "--dry-run"} {
					c.RunReadOnly(exit.Refused, "salvage --yes "+flags)
				}

				outcome := c.Advised(exit.Failed, "status")
				require.Len(c.T, outcome.Advice, 1)
				c.Follow(outcome, advice.KeepSoleCopies)
				for broker := range int32(4) {
					require.Equal(c.T, complete, c.Records("orders", 0, broker+1))
				}
			})
		})
	}
}

func TestNextStepRewindsNoGroupIfTheObserversHadEverything(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		restartEmpty(c, 1, 2)
		c.Follow(c.Advised(exit.Failed, "status"), advice.KeepSoleCopies)
		c.Status(exit.Done)
		require.Empty(c.T, c.ExportDirs())
		require.EqualValues(c.T, 7, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestNextStepIsAnExportIfTheQuorumNeedsTheEmptyLeaders(t *testing.T) {
	spec := fakekafka.Spec{Controllers: []int32{1, 2, 3}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		restartEmpty(c.Console, 1, 2, 3)
		c.RunReadOnly(exit.Refused, "salvage --yes")
		c.Follow(c.Advised(exit.Failed, "status"), advice.RecoverAtNewOffsets)
		c.RequireRecovered()
	})
}

func TestNextStepFinishesAnInterruptedCommand(t *testing.T) {
	tests := []struct {
		name   string
		before func(ctltest.Console)
		line   string
	}{
		{name: "failover", before: func(c ctltest.Console) { c.Kill(1, 2) }, line: "failover --to west --fenced"},
		{name: "election", before: func(c ctltest.Console) { c.Kill(1, 2) }, line: "elect --fenced"},
		{name: "switchover", before: func(ctltest.Console) {}, line: "switchover --to west --all"},
		{name: "switchover of one topic", before: func(ctltest.Console) {}, line: "switchover --to west orders"},
		{
			name: "salvage",
			before: func(c ctltest.Console) {
				failOverWithLoss(c)
				c.Start(1, 2)
			},
			line: "salvage",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			checked := 0
			for n, crashed := int32(2), true; crashed; n++ {
				withStandby(t, func(c ctltest.Console) {
					test.before(c)
					crashed = c.Crash(test.line, n)
					if crashed && c.Try(c.T.Context(), "status").Code != exit.Done {
						requireOnlyAdvice(c, strings.TrimSuffix(test.line, " --fenced"))
						checked++
					}
				})
			}
			require.Positive(t, checked)
		})
	}
}

func TestNextStepAfterAQuorumRecovery(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		c.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z")
		c.SetDefault(state.FormerVotersKey, "5")
		c.Intercept(func(_ int, broker int32, _ kmsg.Request) error {
			if broker == 1 || broker == 2 {
				return syscall.ECONNREFUSED
			}
			return nil
		})
		requireOnlyAdvice(c, "failover --to west")

		c.Intercept(nil)
		c.Kill(1, 2)
		for _, step := range statusSteps(c) {
			require.NotEqual(c.T, advice.Elect, step.Kind, "a lost site has one way to fail over")
		}
		require.Equal(c.T, advice.AfterClearingOldSite, statusSteps(c)[0].Forecast.Condition)

		c.Run(exit.Done, "failover --to west --fenced")
		c.SetDefault(state.FormerVotersKey, "3")
		require.Empty(c.T, statusSteps(c)[0].Forecast.Condition, "all controllers are back")
	})
}

func TestNextStepWhenTheSecondSiteIsLostBeforeTheSalvage(t *testing.T) {
	withStandby(t, func(c ctltest.Console) {
		failOverWithLoss(c)
		time.Sleep(3 * time.Hour) // on the fake clock
		c.Write("orders", 50)
		c.Write("payments", 1)
		c.Start(1, 2)
		report := c.Status(exit.Failed)
		require.Equal(c.T, status.Degraded, report.Verdict, "the return of east must not be reported as a new loss")
		require.Len(c.T, report.DoNot, 1)

		c.Kill(3, 4)
		require.Equal(c.T, []int32{3, 4}, c.Status(exit.Failed).Recovery.Holders)
		c.RunReadOnly(exit.Refused, "failover --to east --fenced --yes", "--revert-failover")
		c.RunReadOnly(exit.Refused, "failover --to east --fenced --dry-run", "--revert-failover")
		c.RunReadOnly(exit.Refused, "elect --fenced --yes", "--revert-failover")
		steps := statusSteps(c)
		require.True(c.T, steps[len(steps)-1].Targets.Revert)
		outcome := c.Advised(exit.Done, "failover --to east --fenced --revert-failover", "3 hours ago?")
		require.Equal(c.T, []string{"orders-0"}, outcome.Staleness.Reverted)
		require.Equal(c.T, []int32{3, 4}, c.Status(exit.Failed).Recovery.Holders)

		c.Write("orders", 5)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 18, -1))
		c.Start(3, 4)
		require.Empty(c.T, c.Advised(exit.Done, "salvage").Groups, "the failover has already rewound the groups")
	})
}

func TestNextStepProtectsInTheSecondRack(t *testing.T) {
	for name, replicas := range map[string][]int32{"west is empty": {1, 2}, "west is in sync": {1, 2, 3, 4}} {
		t.Run(name, func(t *testing.T) {
			ctltest.WithConsole(t, "east east west west", func(c ctltest.Console) {
				c.CreateTopic("orders", 1, replicas)
				requireOnlyAdvice(c, "protect --all --rack west --count 2")
				c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
				c.Run(exit.Done, "status")
			})
		})
	}
}

// After the lost site has been replaced, salvage suggests moving the leaders to the replacement brokers.
func TestNextStepAfterAPermanentLossIsTheWayBack(t *testing.T) {
	t.Chdir(t.TempDir())
	loss := permanentLoss{racks: "east east west west north north", lost: []int32{1, 2}, successors: []int32{5, 6}}
	ctltest.WithConsole(t, loss.racks, func(c ctltest.Console) {
		loss.strike(c)
		c.Start(5, 6)
		c.Run(exit.Done, "drain 1 2 --to 5,6")
		c.Unregister(1)
		c.Unregister(2)

		c.Follow(c.Advised(exit.Done, "salvage"), advice.Continue)
		require.Contains(c.T, loss.successors, c.Partition("orders", 0).Leader)
	})
}

// Status and the rehearsal warn about default broker settings that slow down replication or a failover.
func TestSlowDefaultsAreNamed(t *testing.T) {
	const rehearse = "failover --to west --rehearse --fenced --accept quorum"
	withStandby(t, func(c ctltest.Console) {
		c.SetBrokerConfig(3, kafka.ReceiveBufferKey, "65536")
		c.SetBrokerConfig(3, kafka.SessionTimeoutKey, "9000")
		c.Run(exit.Done, "status -v", kafka.ReceiveBufferKey)
		c.Run(exit.Done, rehearse, kafka.ReceiveBufferKey, kafka.SessionTimeoutKey)

		c.SetBrokerConfig(3, kafka.ReceiveBufferKey, "-1")
		c.SetBrokerConfig(3, kafka.SessionTimeoutKey, "4000")
		require.Empty(c.T, c.Advised(exit.Done, rehearse).Rehearsal.Tuning)
	})
}
