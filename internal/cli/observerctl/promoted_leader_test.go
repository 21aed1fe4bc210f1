package observerctl_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// obeyStatus follows the first procedure of status until the cluster is healthy, and calls check after each step.
func obeyStatus(c *ctltest.Incident, check func()) {
	c.T.Helper()
	for range 10 {
		var report status.Report
		require.NoError(c.T, json.Unmarshal([]byte(c.Try(c.T.Context(), "status", "-o", "json").Stdout), &report))
		if report.Verdict == status.OK {
			return
		}

		// This operator chooses the lost records if the page asks.
		procedure, found := lo.Find(report.Advice, func(p advice.Procedure) bool {
			isRestore := p.Goal != advice.AcceptLoss && p.Steps[0].Forecast.Effect != advice.RecoversByHand
			return isRestore && !hasCondition(p, advice.IfStoppedToRestore)
		})
		if !found {
			require.NotEmpty(c.T, report.Advice, report.Findings)
			return // the page describes the rest
		}
		for _, step := range procedure.Steps {
			c.T.Log(step)
			c.Perform(step)
			check()
		}
	}
	c.T.Fatal("the advice does not lead to a healthy cluster")
}

func partitionsOfFinding(c *ctltest.Incident, id status.ID) []string {
	finding, _ := lo.Find(c.Status(exit.Failed).Findings, func(f status.Finding) bool { return f.ID == id })
	return finding.Partitions
}

func hasCondition(p advice.Procedure, condition advice.Condition) bool {
	return slices.ContainsFunc(p.Steps, func(s advice.Step) bool { return s.Forecast.Condition == condition })
}

// loseThePromotedLeader stops brokers 3, 2 and 1 in turn, with five writes before each failure. Observer 4 then leads,
// and keeps only the given number of its 15 records.
func loseThePromotedLeader(c *ctltest.Incident, kept int64) {
	c.SetDefault("observer.promotion", "under-min-isr")
	c.Kill(3)
	c.WriteOrders(5)
	c.Kill(2)
	c.WriteOrders(5)
	c.Kill(1)
	require.EqualValues(c.T, 4, c.Partition("orders", 0).Leader)
	c.Kill(4)
	c.Truncate("orders", 0, 4, kept)
	c.Start(4)
}

// requireNothingLost requires all acknowledged records on each replica.
func requireNothingLost(c *ctltest.Incident) {
	for _, broker := range c.Replicas {
		require.Equal(c.T, c.Acknowledged, c.Records("orders", 0, broker))
	}
}

func TestTheAdviceAfterAPromotedObserverHasLostRecords(t *testing.T) {
	obeyStatusAfterAPromotedLoss(t, fakekafka.Spec{Minimal: allBrokers}, requireNothingLost)
}

func obeyStatusAfterAPromotedLoss(t *testing.T, profile fakekafka.Spec, check func(*ctltest.Incident)) {
	specs := map[string]fakekafka.Spec{
		"3.6": {Minimal: profile.Minimal, Version: "3.6"},
		"4.1": {Minimal: profile.Minimal, Version: "4.1", ELR: true},
	}
	// With 7 records left, broker 3 has none that the observer lacks, and takes over from it.
	returning := [][]int32{{1, 2, 3}, {3, 2, 1}, {2}, {3}, {}}
	for name, spec := range specs {
		for _, replicas := range [][]int32{{1, 2, 3, 4}, {3, 2, 1, 4}} {
			for _, kept := range []int64{0, 7} {
				for _, order := range returning {
					t.Run(fmt.Sprintf("%s/replicas %v/keeps %d/%v return", name, replicas, kept, order), func(t *testing.T) {
						ctltest.WithIncident(t, spec, 1, replicas, func(c *ctltest.Incident) {
							loseThePromotedLeader(c, kept)
							for _, broker := range order {
								c.Start(broker)
							}
							require.Equal(t, c.Acknowledged, c.Records("orders", 0, 1))
							c.Run(exit.Failed, "status")

							obeyStatus(c, func() {})
							c.Run(exit.Done, "status")
							check(c)
						})
					})
				}
			}
		}
	}
}

func TestNewerRecordsAreDiscardedOnlyByChoice(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseThePromotedLeader(c, 7)
		c.Start(3)
		c.WriteOrders(1)
		c.Start(1, 2)
		goals := lo.Map(c.Status(exit.Failed).Advice, func(p advice.Procedure, _ int) advice.Goal { return p.Goal })
		require.Equal(t, []advice.Goal{advice.Repair, advice.RestoreOffsets, advice.AcceptLoss}, goals)
		requireAdvice(c, advice.HelpRunbook, advice.StopBrokers, advice.Elect, advice.StartBrokers, advice.AcceptTheLoss)

		c.Kill(3, 4)
		require.True(t, hasCondition(c.Status(exit.Failed).Advice[0], advice.IfStoppedToRestore))
	})
}

func TestASpareObserverDoesNotUndoTheElection(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault("observer.promotion", "under-min-isr")
		c.Kill(3, 5)
		c.WriteOrders(5)
		c.Kill(2)
		c.WriteOrders(5)
		c.Kill(1, 4)
		c.Truncate("orders", 0, 4, 7)
		c.Start(4, 3)
		c.Start(5, 1, 2)
		require.NotContains(t, c.Partition("orders", 0).ISR, int32(5))
		require.Subset(t, c.Status(exit.Failed).Advice[0].Steps[0].Targets.Brokers, []int32{3, 4, 5})
		obeyStatus(c, func() {})
		requireNothingLost(c)
	})
}

func TestTheElectionIsStillAdvisedOnceTheObserverIsStopped(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseThePromotedLeader(c, 0)
		c.Start(1, 2, 3)
		c.Stop(4)
		require.Equal(t, advice.ElectsKeptLog, c.Status(exit.Failed).Advice[0].Steps[1].Forecast.Effect)
	})
}

// Brokers fail and return at random after the loss. No advice may delete the last complete log.
func TestTheAdviceKeepsLostRecordsThroughFurtherFailures(t *testing.T) {
	specs := []fakekafka.Spec{{Minimal: allBrokers, Version: "3.6"}, {Minimal: allBrokers, Version: "4.1", ELR: true}}
	exercised := 0
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		replicas := []int32{1, 2, 3}
		r.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
		ctltest.WithIncident(t, specs[seed%2], 1, append(replicas, 4), func(c *ctltest.Incident) {
			c.T.Log("seed", seed)
			loseThePromotedLeader(c, r.Int64N(15))
			failAtRandom(c, r, []int32{1, 2, 3})

			isComplete := func(broker int32) bool { return lo.Every(c.Records("orders", 0, broker), c.Acknowledged) }
			if !slices.ContainsFunc(c.Replicas, isComplete) {
				return
			}
			exercised++
			obeyStatus(c, func() { require.True(c.T, slices.ContainsFunc(c.Replicas, isComplete)) })
		})
	}
	require.Greater(t, exercised, 100)
}

// failAtRandom starts and kills brokers, and writes records that are not added to c.acknowledged.
func failAtRandom(c *ctltest.Incident, r *rand.Rand, offline []int32) {
	for range r.IntN(12) {
		switch broker := r.Int32N(5); {
		case broker == 0:
			c.Write("orders", 1)
		case slices.Contains(offline, broker):
			c.Start(broker)
			offline = lo.Without(offline, broker)
		case r.IntN(2) == 0:
			c.Kill(broker)
			offline = append(offline, broker)
		}
	}
}

func TestTheAdvisedElectionLeavesOtherPartitionsAlone(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, []int32{3, 2, 1, 4}, func(c *ctltest.Incident) {
		loseThePromotedLeader(c, 0)
		c.Start(1, 2, 3)
		c.CreateTopic("payments", 1, []int32{3, 2, 1})
		c.PauseTopics(1, "payments")
		payments := c.Write("payments", 5)
		require.NotContains(t, c.Partition("payments", 0).ISR, int32(1))
		for _, step := range c.Status(exit.Failed).Advice[0].Steps {
			c.Perform(step)
		}
		require.Equal(t, c.Acknowledged, c.Records("orders", 0, 4))
		require.Equal(t, payments, c.Records("payments", 0, 3))
	})
}

// keepConflictingLogs leaves brokers 1 and 3 stopped, each with committed records of orders that the other lacks.
// Their leader also loses all records of the given topics.
func keepConflictingLogs(c *ctltest.Incident, topics ...string) {
	loseThePromotedLeader(c, 5)
	c.Start(3)
	c.WriteOrders(3)
	c.Kill(3, 4)
	c.Truncate("orders", 0, 4, 5)
	for _, topic := range topics {
		c.Truncate(topic, 0, 4, 0)
	}
	c.SetDefault("observer.promotion", "always")
	c.Start(4)
	c.Start(1, 2, 3)
	require.NotEqual(c.T, c.Records("orders", 0, 1)[5], c.Records("orders", 0, 3)[5])
}

func TestAConflictDoesNotKeepOtherPartitionsFromBeingRestored(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic("payments", 1, ctltest.OneObserver)
		payments := c.Write("payments", 5)
		keepConflictingLogs(c, "payments")

		for _, step := range c.Status(exit.Failed).Advice[0].Steps {
			c.Perform(step)
		}

		require.Equal(t, payments, c.Records("payments", 0, 4))
		require.NotEqual(t, c.Records("orders", 0, 1)[5], c.Records("orders", 0, 3)[5])
	})
}

func TestKeptLogsThatConflictAreElectedOnlyByChoice(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		keepConflictingLogs(c)

		require.Equal(t, []string{"orders-0"}, partitionsOfFinding(c, "restore-blocked"))
		require.Equal(t, advice.RecoversByHand, c.Status(exit.Failed).Advice[0].Steps[0].Forecast.Effect)
	})
}

func TestAConflictShowsDespiteAnOutdatedHighWatermark(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.WriteOrders(5)
		c.Kill(1, 2, 3, 4)
		c.LoseTail(2, 1, 2, 3)
		c.Start(1, 2, 3)
		c.WriteOrders(5)
		c.Kill(1)
		c.Kill(2, 3)
		c.Start(1, 4)
		c.ForgetWatermark("orders", 0, 4)

		c.Run(exit.Refused, "elect --fenced --dry-run", "different records")
	})
}
