package observerctl_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/loss"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

func runAcceptLoss(c *ctltest.Incident, code int, flags string) (outcome observerctl.AcceptLossOutcome) {
	c.T.Helper()
	result := c.Expect(code, strings.Fields("accept-loss -o json "+flags))
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &outcome))
	return outcome
}

// loseReadRecords leaves only the observer with offsets 2 to 4 of orders, which the group billing has read.
func loseReadRecords(c *ctltest.Incident) {
	epoch := c.Partition("orders", 0).LeaderEpoch
	c.Diverge()
	c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
	require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 4, epoch))
}

func TestAcceptLossDeletesWhatItsPlanShows(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseReadRecords(c)
		require.NoError(c.T, c.CommitOffset("later", "orders", 0, 4, c.Partition("orders", 0).LeaderEpoch))
		require.NoError(c.T, c.CommitOffset("behind", "orders", 0, 1, -1))
		kept := c.Records("orders", 1, 4)

		preview := runAcceptLoss(c, exit.Done, "orders:0 --dry-run")
		outcome := runAcceptLoss(c, exit.Done, "orders:0")

		orders := kafka.PartitionID{Topic: "orders"}
		require.Len(c.T, outcome.Replicas, 1)
		directory := outcome.Replicas[0].Directory
		want := loss.Replica{PartitionID: orders, Broker: 4, OffsetRange: kafka.OffsetRange{From: 2, Until: 5}}
		want.Directory = directory
		require.Equal(c.T, []loss.Replica{want}, preview.Replicas)
		require.True(c.T, strings.HasSuffix(directory, "/orders-0"), directory)
		rewind := group.Rewind{Key: group.Key{Group: "billing", PartitionID: orders}, From: 4, To: 2}
		require.Equal(c.T, []group.Rewind{rewind}, preview.Rewinds)

		require.Equal(c.T, c.Records("orders", 0, 1), c.Records("orders", 0, 4))
		require.Equal(c.T, kept, c.Records("orders", 1, 4), "this partition was not selected")
		for group, offset := range map[string]int64{"billing": 2, "later": 4, "behind": 1} {
			require.Equal(c.T, offset, c.CommittedOffset(group, "orders", 0), group)
		}

		runAcceptLoss(c, exit.Done, "")
		c.Run(exit.Done, "status")
		require.Equal(c.T, map[string]string{"observer.broker.ids": "4,5"}, lo.PickBy(c.Defaults(), isObserverKey))
	})
}

func TestThePlanSaysThatACompactedLogMayStartOver(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", "cleanup.policy", "compact")
		c.Diverge()
		require.True(c.T, runAcceptLoss(c, exit.Done, "--dry-run").Replicas[0].MayStartOver)
	})
}

func isObserverKey(key, _ string) bool { return strings.HasPrefix(key, "observer.") }

func TestAcceptLossDeletesNothingWhileAGroupWouldSkipRecords(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("running", "orders", 0, 4, -1))
		c.CreateTopic("other", 1, ctltest.OneObserver)
		c.NewConsumer(fakekafka.ConsumerSpec{Group: "running", Topics: []string{"other"}}).Poll()

		outcome := runAcceptLoss(c, exit.Failed, "")

		require.Equal(c.T, []string{"running"}, outcome.Failed)
		require.Len(c.T, c.Records("orders", 0, 4), 5)
		c.Run(exit.Failed, "status")

		runAcceptLoss(c, exit.Done, "--skip-group running")

		require.EqualValues(c.T, 4, c.CommittedOffset("running", "orders", 0))
		c.Run(exit.Done, "status")
	})
}

func TestAcceptLossDeletesNothingWhileGroupsCannotBeChecked(t *testing.T) {
	for name, coordinators := range map[string][]int32{"no leader": {5}, "too few in sync": {1, 5}} {
		for when, code := range map[string]int{"before the plan": exit.Refused, "at the prompt": exit.Failed} {
			t.Run(name+" "+when, func(t *testing.T) {
				onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
					c.SetDefault("observer.broker.ids", "4")
					c.Diverge()
					c.CreateTopic(fakekafka.OffsetsTopic, 1, coordinators)
					c.SetTopicConfig(fakekafka.OffsetsTopic, kafka.MinISRKey, fmt.Sprint(len(coordinators)))
					require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 4, -1))
					if code == exit.Refused {
						c.Stop(5)
					} else {
						c.Answer = readFunc(func(p []byte) (int, error) {
							c.Stop(5)
							return copy(p, "yes\n"), nil
						})
					}

					require.Empty(c.T, runAcceptLoss(c, code, "").Rewinds)

					require.Len(c.T, c.Records("orders", 0, 4), 5)
					c.Answer = nil
					c.Start(5)
					runAcceptLoss(c, exit.Done, "--yes")
					require.EqualValues(c.T, 2, c.CommittedOffset("billing", "orders", 0))
				})
			})
		}
	}
}

// Brokers 2 and 3 keep the records of both topics, so the coordinator rejects writes until they resume.
func TestAcceptLossResumesTheCoordinatorsBeforeItRewinds(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(t, c.CommitOffset("billing", "orders", 0, 5, -1))
		require.NoError(t, c.CommitOffset("lost", "orders", 0, 5, -1))
		c.Kill(2, 3)
		c.Kill(1)
		c.LoseTail(1, 1)
		c.Start(1, 2, 3)

		c.RunReadOnly(exit.Refused, "accept-loss orders")
		runAcceptLoss(c, exit.Done, "")

		require.EqualValues(t, 4, c.CommittedOffset("billing", "orders", 0))
		c.Run(exit.Done, "status")
	})
}

func TestAcceptLossWaitsForADecisionOnTheCommits(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 5, -1))
		c.Kill(1, 2, 3)
		c.LoseTail(1, 1, 2, 3)
		c.Start(1, 2, 3)

		c.RunReadOnly(exit.Refused, "accept-loss orders") // restoring the commit afterwards would make the group skip
	})
}

func TestAnAcceptedLossCoversNoOtherRecords(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"a replica that was offline": func(c *ctltest.Incident) {
			c.Stop(5)
			runAcceptLoss(c, exit.Done, "")
			c.Start(5)
		},
		"a leader that loses more at the prompt": func(c *ctltest.Incident) {
			c.Answer = readFunc(func(p []byte) (int, error) {
				c.Diverge()
				return copy(p, "yes\n"), nil
			})
			runAcceptLoss(c, exit.Failed, "")
		},
		"a later loss, while the decision of a killed run is still stored": func(c *ctltest.Incident) {
			require.True(c.T, c.Crash("accept-loss", 2))
			require.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.AcceptanceOpen)
			c.Kill(1, 2, 3)
			c.LoseTail(1, 1, 2, 3)
			c.Start(1, 2, 3)
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
				c.Diverge()
				test(c)
				require.Len(t, c.Records("orders", 0, 5), 5)
				require.Contains(t, c.Status(exit.Failed).Findings.IDs(), status.ID("records-lost"))
			})
		})
	}
}

func TestAcceptLossRefusesAndChangesNothing(t *testing.T) {
	t.Run("no leader", func(t *testing.T) {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.Diverge()
			c.Kill(1, 2, 3)
			c.RunReadOnly(exit.Refused, "accept-loss")
		})
	})
	t.Run("the full profile", func(t *testing.T) {
		ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.Diverge()
			require.Equal(t, []advice.Step{{Kind: advice.Salvage}}, runAcceptLoss(c, exit.Refused, "").Error.Suggested)
		})
	})
}

// Kafka's own election of observer 4 gives the leader the records for which observer 5 has stopped.
func TestAReplicaWhoseLeaderHasItsRecordsResumesWithoutALoss(t *testing.T) {
	ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.Diverge()
		c.SetDefault("observer.broker.ids", "5")
		c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		c.Kill(1, 2, 3)
		require.EqualValues(t, 4, c.Partition("orders", 0).Leader)
		c.Start(1, 2, 3)

		step := c.Status(exit.Failed).Advice[0].Steps[0]
		require.Equal(t, advice.AcceptTheLoss, step.Kind)
		require.True(t, step.Forecast.Lossless)
		c.Perform(step)
		require.Equal(t, c.Acknowledged[:5], c.Records("orders", 0, 5))
	})
}

// The full replicas copy a log from which compaction has removed the observer's last epoch. The topic is no longer
// compacted when the observer returns, so it takes that for a loss.
func TestStatusSaysThatCompactionCouldBeTheCause(t *testing.T) {
	for name, isCompaction := range map[string]bool{"compaction": true, "a loss": false} {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, minimalSpecs[0], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				if isCompaction {
					compactTheObserversLastEpoch(c)
				} else {
					c.Diverge()
				}
				require.Contains(t, c.Status(exit.Failed).Findings.IDs(), status.ID("records-lost"))
				require.Equal(t, isCompaction, slices.Contains(c.Status(exit.Failed).Findings.IDs(), "loss-uncertain"))
			})
		})
	}
}

func compactTheObserversLastEpoch(c *ctltest.Incident) {
	writeInNewEpoch := func() {
		leader := c.Partition("orders", 0).Leader
		c.Stop(leader)
		c.Start(leader)
		<-time.After(time.Second)
		require.NoError(c.T, c.Produce("orders", 0, segment.Record{Key: "overwritten", Value: "value"}))
	}
	c.SetTopicConfig("orders", "cleanup.policy", "compact")
	c.SetTopicConfig("orders", "segment.ms", "1")
	writeInNewEpoch()
	c.Stop(4)
	writeInNewEpoch()
	writeInNewEpoch()
	c.Compact("orders")
	for _, broker := range []int32{1, 2, 3} {
		c.Stop(broker)
		c.ReplaceDisk(broker)
		c.Start(broker)
	}
	c.SetTopicConfig("orders", "cleanup.policy", "delete")
	c.Start(4)
}

func TestAcceptLossEndsATransactionWhoseMarkerIsLost(t *testing.T) {
	// With one lossy broker, the partition rejects the marker until the others have resumed.
	for _, lossy := range [][]int32{{1, 2, 3}, {1}} {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
			spec := fakekafka.ProducerSpec{TransactionalID: "transfers"}
			producer := c.NewProducer(spec)
			require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
			require.NoError(c.T, producer.Abort())
			c.Write("orders", 1)
			c.Kill(3, 2, 1)
			for _, broker := range lossy {
				c.Truncate("orders", 0, broker, 6)
			}
			c.Start(1)
			c.Start(2, 3)

			outcome := runAcceptLoss(c, exit.Done, "")

			require.Len(c.T, outcome.Ended, 1)
			producer = c.NewProducer(spec)
			require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "committed"}))
			require.NoError(c.T, producer.Commit())
			require.NotContains(c.T, visible(c, "orders", 0), "aborted")
			require.Contains(c.T, visible(c, "orders", 0), "committed")
		})
	}
}

func TestAcceptLossNamesWhatTheNextMarkerHasOverruled(t *testing.T) {
	commit, abort := (*fakekafka.Producer).Commit, (*fakekafka.Producer).Abort
	for _, test := range []struct {
		lost, next              func(*fakekafka.Producer) error
		code, published, hidden int
	}{
		{lost: commit, next: commit, code: exit.Done},
		{lost: abort, next: abort, code: exit.Done},
		{lost: abort, next: commit, code: exit.Failed, published: 1},
		{lost: commit, next: abort, code: exit.Failed, hidden: 1},
	} {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
			spec := fakekafka.ProducerSpec{TransactionalID: "transfers"}
			producer := c.NewProducer(spec)
			require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "first"}))
			require.NoError(c.T, test.lost(producer))
			c.Kill(3, 2, 1)
			for _, broker := range []int32{1, 2, 3} {
				c.Truncate("orders", 0, broker, 6)
			}
			c.Start(1)
			c.Start(2, 3)
			producer = c.NewProducer(spec)
			require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "second"}))
			require.NoError(c.T, test.next(producer))

			outcome := runAcceptLoss(c, test.code, "")

			require.Len(c.T, outcome.Published, test.published)
			require.Len(c.T, outcome.Hidden, test.hidden)
		})
	}
}

func TestAcceptLossLetsNoCompactedLogStartOverFromALeaderThatStartsLate(t *testing.T) {
	for policy, code := range map[string]int{"compact": exit.Refused, "delete": exit.Done} {
		onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.SetTopicConfig("orders", "cleanup.policy", policy)
			c.Diverge()
			c.LoseStart("orders", 1, c.Partition("orders", 0).Leader)

			c.Expect(code, []string{"accept-loss", "--dry-run"})
		})
	}
}
