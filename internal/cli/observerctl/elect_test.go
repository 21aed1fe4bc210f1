package observerctl_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. c.run(code, line, texts...) runs observerctl, and requires
// that exit code and those texts in the output. c.diverge makes the full replicas lose records that the observers
// still have. crash(line, n) kills a command before its nth change to the cluster.
//
// Truncate takes a topic, partition, broker and offset.

// After a divergence, both the observer and the leader have records that the other lacks. Each suggested procedure
// must preserve all of these records.
func TestElectAdviceKeepsBothSides(t *testing.T) {
	tests := []struct {
		name     string
		goal     advice.Goal
		replicas []int32
	}{
		{name: "new offsets", goal: advice.RecoverAtNewOffsets, replicas: oneObserver},
		{name: "original offsets", goal: advice.RestoreOffsets, replicas: oneObserver},
		{name: "new offsets, two observers", goal: advice.RecoverAtNewOffsets, replicas: twoObservers},
		{name: "original offsets, two observers", goal: advice.RestoreOffsets, replicas: twoObservers},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{}, 2, test.replicas, func(c *incident) {
				c.diverge()
				c.run(exit.Refused, "promote 4")
				c.follow(c.advised(exit.Done, "salvage --dry-run --export-dir incident"), test.goal)
				if test.goal == advice.RecoverAtNewOffsets {
					c.copyBack()
				} else {
					// The observers' records are back in the topic, so copying them by mistake must not duplicate them.
					c.run(exit.Done, "salvage copy incident/precaution orders --to orders")
				}
				c.status(exit.Done)
				require.ElementsMatch(c.t, c.acknowledged, slices.Concat(c.Records("orders", 0, 1), c.Records("orders", 1, 1)))
			})
		})
	}
}

func TestElectAdviceOnManyPartitionsFitsAScreen(t *testing.T) {
	tier.Shard(t, "exhaustive")
	withIncident(t, fakekafka.Spec{}, 1200, oneObserver, func(c *incident) {
		c.diverge()
		require.Less(c.t, len(c.run(exit.Done, "salvage --dry-run --export-dir incident")), 3000)
		c.follow(c.advised(exit.Done, "salvage --dry-run --export-dir incident"), advice.RestoreOffsets)
		c.requireEachOnce(nil) // the last step has appended the export
	})
}

// Each golden file contains the complete output of one command.
func TestElectScreens(t *testing.T) {
	dir, err := filepath.Abs("testdata/elect")
	require.NoError(t, err)
	tests := []struct {
		name     string
		incident func(*incident)
		line     string
	}{
		{
			name:     "diverged",
			incident: (*incident).diverge,
			line:     "salvage --dry-run --export-dir incident --bootstrap-server a:9092",
		},
		{name: "salvage", incident: (*incident).diverge, line: "salvage --export-dir incident --yes"},
		{
			name:     "last-observer",
			incident: func(c *incident) { c.Kill(1, 2, 3) },
			line:     "failover --elect-only --fenced --yes",
		},
		{name: "failover", incident: func(c *incident) { c.Kill(1, 2, 3) }, line: "failover --to d --fenced --yes"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
				test.incident(c)
				golden.Assert(c.t, filepath.Join(dir, test.name+".txt"), hideExportLocation(c.run(exit.Done, test.line)))
			})
		})
	}
}

func TestElectLastObserver(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.forbidChanges()
		require.Contains(c.t, c.run(exit.Refused, "promote 4"), "disable its truncation guard")
		c.answer = strings.NewReader("y\n")
		require.Regexp(c.t, `(?m)^orders-0 +4 +5 +2000-01-01 00:00:00 +1 2 3$`,
			c.run(exit.Refused, "failover --elect-only --fenced -v"))

		ctx, interrupt := context.WithCancel(c.t.Context())
		c.answer = atPrompt(interrupt)
		require.Contains(c.t, c.try(ctx, "failover", "--elect-only", "--fenced").Stderr, "observerctl: interrupted")

		c.Intercept(nil)
		c.follow(c.advised(exit.Done, "failover --elect-only --fenced --yes", "work on 0 of 2 partitions"), advice.Continue)
		c.requireRecovered()
	})
}

// atPrompt is an event that happens before the operator confirms.
type atPrompt func()

func (event atPrompt) Read(p []byte) (int, error) {
	event()
	return copy(p, "yes\n"), nil
}

func TestElectChecksAgainAfterPrompt(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.ReplaceDisk(1, 2, 3)
		c.answer = atPrompt(func() { c.Start(1, 2, 3) })
		require.Contains(c.t, c.run(exit.Refused, "failover --elect-only --fenced"), "no longer known to be safe")
		require.Equal(c.t, c.acknowledged, c.Records("orders", 0, 4))
	})
}

// Electing the observer for orders-0 must not truncate its diverged records of orders-1.
func TestElectLeavesOtherPartitionsGuarded(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.diverge()
		kept := c.Records("orders", 1, 4)
		c.Stop(1, 2, 3)
		c.run(exit.Done, "failover --elect-only --fenced orders:0 --export-dir x")
		c.Start(1, 2, 3)
		require.Equal(c.t, kept, c.Records("orders", 1, 4))
		require.Contains(c.t, c.run(exit.Done, "salvage show x/precaution"), kept[4].Value)
	})
}

func TestElectExportsLogOfLowerEpoch(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.Kill(1, 2, 3)
		c.Start(1)
		c.follow(c.advised(exit.Done, "failover --elect-only --fenced"), advice.Continue)
		c.copyBack()
		require.ElementsMatch(c.t, c.acknowledged, c.Records("orders", 0, 1))
	})
}

func TestElectExpiredLog(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Expire("orders")
		c.Kill(1, 2, 3)
		c.run(exit.Done, "failover --elect-only --fenced")
		require.EqualValues(c.t, 4, c.Partition("orders", 0).Leader)
	})
}

// The plan may promise that no data is lost only if it also prints the condition for that promise.
func TestElectStatesConditionOfNoLoss(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.Start(1, 2)
		outcome := c.advised(exit.Done, "failover --elect-only --fenced --dry-run", "if the live logs are intact")
		require.True(c.t, outcome.Elections[0].Safe)
	})
}

// Restoring the original offsets requires stopping brokers 1 to 3. Here they are also the controllers, so salvage must
// not offer that procedure.
func TestElectNeverStopsQuorum(t *testing.T) {
	withIncident(t, fakekafka.Spec{Controllers: []int32{1, 2, 3}}, 1, oneObserver, func(c *incident) {
		c.diverge()
		outcome := c.advised(exit.Done, "salvage --dry-run")
		require.Len(c.t, outcome.Advice, 1)
		require.Equal(c.t, advice.RecoverAtNewOffsets, outcome.Advice[0].Goal)
	})
}

func TestElectRollsBackOnInterrupt(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, twoObservers, func(c *incident) {
		crossLogs(c)
		ctx, interrupt := context.WithCancel(c.t.Context())
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() != kmsg.ElectLeaders.Int16() {
				return nil
			}
			interrupt()
			return ctx.Err()
		})
		require.Contains(c.t, c.try(ctx, "failover", "--elect-only", "--fenced").Stderr, "interrupted")
		c.Intercept(nil)
		require.Equal(c.t, map[string]string{"observer.broker.ids": "4,5"}, c.settings())
		c.Start(1, 2, 3)
		c.run(exit.Done, "salvage")
		c.requireRecovered()
	})
}

// A killed command sends no further request. Running it again must finish its work.
func TestRecoveryResumesAfterAnyRequest(t *testing.T) {
	tier.CI(t)
	run := func(line string) func(*incident) { return func(c *incident) { c.run(exit.Done, line) } }
	finish := func(c *incident) {
		c.Start(1, 2, 3)
		c.run(exit.Done, "salvage")
	}
	tests := []struct {
		name          string
		line          string
		before, after func(*incident)
	}{
		{name: "election", line: "failover --elect-only --fenced", before: crossLogs, after: finish},
		{name: "salvage", line: "salvage", before: (*incident).diverge, after: run("status")},
		{name: "demotion", line: "demote 4", before: run("promote 4"), after: run("status")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for last, killed := 0, true; killed; last++ {
				withIncident(t, fakekafka.Spec{}, 2, twoObservers, func(c *incident) {
					test.before(c)
					killed = c.kill(test.line, last)
					c.run(exit.Done, test.line)
					test.after(c)
					c.requireRecovered()
				})
			}
		})
	}
}

func TestFailoverOfOneTopicLeavesInterruptedOneToResume(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.CreateTopic("clicks", 1, oneObserver)
		c.Kill(1, 2, 3)
		require.True(c.t, c.crash("failover --to d --fenced", 2))
		steps := c.steps(c.advised(exit.Done, "failover --to d --fenced --yes orders"), advice.Continue)
		require.Equal(c.t, advice.Failover, steps[1].Kind)
		require.Empty(c.t, steps[1].Targets.Topics)
		c.run(exit.Done, "failover --to d --fenced")
		require.NotContains(c.t, c.run(exit.Failed, "status"), "election has not finished")
	})
}

// Salvage elects no leaders, so suggesting another salvage would send the operator into an endless loop.
func TestSalvageRefersToStatusWhileWritesFail(t *testing.T) {
	withIncident(t, fakekafka.Spec{LogDirs: 2}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.run(exit.Done, "failover --elect-only --fenced")
		c.Start(1, 2, 3)
		c.FailLogDir(1, 0)
		c.FailLogDir(2, 0)
		c.FailLogDir(3, 0)
		c.FailLogDir(4, 0)
		steps := c.steps(c.advised(exit.Done, "salvage --yes"), advice.Continue)
		require.Equal(c.t, advice.Status, steps[0].Kind)
	})
}

func TestOriginalOffsetsAdviceCoversCompactedTopics(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.SetTopicConfig("orders", "cleanup.policy", "compact")
		c.diverge()
		newer := segment.Record{Key: c.acknowledged[4].Key, Value: "newer"}
		require.NoError(c.t, c.Produce("orders", 0, newer))
		outcome := c.advised(exit.Done, "salvage --dry-run --export-dir x")
		first := c.steps(outcome, advice.RestoreOffsets)[0]
		require.Equal(c.t, advice.AfterStoppingProducers, first.Forecast.Condition)
		c.follow(outcome, advice.RestoreOffsets)
		require.Contains(c.t, c.exported(), newer)
	})
}

func TestElectBestLogOfEachPartition(t *testing.T) {
	onEachCluster(t, twoObservers, func(c *incident) {
		crossLogs(c)
		c.run(exit.Done, "failover --elect-only --fenced orders:1")
		c.follow(c.advised(exit.Done, "failover --elect-only --fenced"), advice.Continue)
		c.requireRecovered()
	})
}

// During a reassignment the replicas cannot be reordered, so the controller would elect broker 4 instead of the best
// log.
func TestTheAdviceUnblocksAnElection(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.DeleteTopic("orders")
		c.CreateTopic("moving", 1, []int32{1, 2, 4, 5})
		c.Write("moving", 5)
		c.Kill(3)
		require.NoError(c.t, c.Reassign("moving", 0, 1, 3, 4, 5))
		c.Kill(1, 2, 4, 5)
		c.Truncate("moving", 0, 4, 2)
		c.Start(4, 5)

		steps := c.steps(c.advised(exit.Refused, "failover --elect-only --fenced"), advice.Unblock)
		stop := steps[0]
		election := steps[1]
		c.Kill(stop.Targets.Brokers...)
		c.run(exit.Done, "failover --elect-only --fenced "+strings.Join(election.Targets.Partitions, " "))
		c.Start(stop.Targets.Brokers...)
		require.Len(c.t, c.Records("moving", 0, 4), 5)
	})
}
