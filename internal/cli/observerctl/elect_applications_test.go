package observerctl_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// These tests cover what elect does to groups and transactions on the minimal profile.

func values(records []fakekafka.Consumed) []string {
	return lo.Map(records, func(r fakekafka.Consumed, _ int) string { return r.Value })
}

// visible returns what a read_committed consumer gets from a partition, and requires that it is not blocked.
func visible(c *ctltest.Incident, topic string, partition int32) []string {
	c.T.Helper()
	records, blocked, err := c.ReadCommitted(topic, partition)
	require.NoError(c.T, err)
	require.False(c.T, blocked)
	return values(records)
}

// loseAnAbortMarker leaves "aborted" open in the observer's orders-0. The same producer's next transaction is
// committing when the full replicas fail. Its record "committed" is in payments.
func loseAnAbortMarker(c *ctltest.Incident, coordinators []int32) {
	c.CreateTopic(fakekafka.TransactionsTopic, 1, coordinators)
	c.CreateTopic("payments", 1, ctltest.OneObserver)
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
	c.PauseTopics(4, "orders")
	require.NoError(c.T, producer.Abort())
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "lost"}))
	require.NoError(c.T, producer.Send("payments", 0, segment.Record{Value: "committed"}))
	c.SetTopicConfig("orders", kafka.MinISRKey, "3")
	c.Stop(3) // the marker now waits for a third replica
	require.NoError(c.T, producer.Commit())
	c.Kill(1, 2)
	c.Resume(4)
}

// readLostRecords returns a consumer that has committed three records of orders-0 which the observer lacks.
func readLostRecords(c *ctltest.Incident) *fakekafka.Consumer {
	c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
	c.PauseTopics(4, "orders")
	c.Write("orders", 3)
	spec := fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}, Earliest: true, NoEpochs: true}
	consumer := c.NewConsumer(spec)
	consumer.Poll()
	require.NoError(c.T, consumer.Commit())
	return consumer
}

func TestThePlanShowsTheRewinds(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"before the election":                    func(*ctltest.Incident) {},
		"before the election of the coordinator": func(c *ctltest.Incident) { runElect(c, exit.Failed, "--fenced orders") },
		"after the coordinator has returned": func(c *ctltest.Incident) {
			runElect(c, exit.Failed, "--fenced orders")
			c.Start(1, 2, 3)
		},
	}
	for name, prepare := range tests {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				readLostRecords(c).Close()
				c.Kill(1, 2, 3)
				c.Resume(4)
				prepare(c)

				want := lo.Times(2, func(partition int) group.Rewind {
					id := kafka.PartitionID{Topic: "orders", Partition: int32(partition)}
					return group.Rewind{Key: group.Key{Group: "billing", PartitionID: id}, From: 8, To: 5}
				})
				require.Equal(c.T, want, runElect(c, exit.Done, "--fenced --dry-run").Rewinds)
				require.Empty(c.T, runElect(c, exit.Done, "--fenced --dry-run --skip-group billing").Rewinds)
				require.Equal(c.T, want, runElect(c, exit.Done, "--fenced").Rewinds)
				require.Empty(c.T, runElect(c, exit.Done, "--dry-run").Rewinds)
			})
		})
	}
}

func TestElectPublishesNoAbortedRecord(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseAnAbortMarker(c, ctltest.OneObserver)

		runElect(c, exit.Done, "--fenced")

		require.NotContains(c.T, visible(c, "orders", 0), "aborted")
		require.Contains(c.T, visible(c, "payments", 0), "committed")
	})
}

func TestANewCoordinatorCompletesItsTransactionsBeforeItsISRGrows(t *testing.T) {
	onMinimalClusters(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.TwoObservers)
		c.Kill(1, 2, 3)
		c.AfterChange(func() {
			if c.Partition(fakekafka.TransactionsTopic, 0).Leader != kafka.None {
				require.Equal(c.T, "1", c.TopicConfigs(fakekafka.TransactionsTopic)[kafka.MinISRKey])
			}
		})

		runElect(c, exit.Done, "--fenced")
	})
}

func TestElectCompletesACommitWhoseMarkerIsLost(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		leaveHangingTransaction(c)

		runElect(c, exit.Done, "--fenced")

		require.Contains(c.T, visible(c, "orders", 0), "its marker is lost")
	})
}

func TestElectFencesAProducerWhoseOutcomeIsInDoubt(t *testing.T) {
	for name, coordinators := range map[string][]int32{"lost": ctltest.OneObserver, "surviving": {4, 5}} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic(fakekafka.TransactionsTopic, 1, coordinators)
				producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
				require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "debit"}))
				c.PauseTopics(4, "orders")
				require.NoError(c.T, producer.Send("orders", 1, segment.Record{Value: "credit"}))
				c.Kill(1, 2, 3)
				c.Resume(4)

				runElect(c, exit.Done, "--fenced")

				require.Error(c.T, producer.Commit())
				require.NotContains(c.T, visible(c, "orders", 0), "debit")
			})
		})
	}
}

func TestElectReportsWhatARunningCoordinatorHasPublished(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		loseAnAbortMarker(c, []int32{4, 5})

		c.RunReadOnly(exit.Done, "elect --fenced --dry-run", fakekafka.TransactionsTopic+"-0", "orders-0")
		c.Run(exit.Failed, "elect --fenced", "orders-0 (producer")
	})
}

func TestElectWithholdsTheTopicsOfARunningGroup(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic("payments", 1, ctltest.OneObserver)
		consumer := readLostRecords(c)
		c.Kill(1, 2, 3)
		c.Resume(4)

		c.RunReadOnly(exit.Done, "elect --fenced --dry-run", "billing")
		runElect(c, exit.Failed, "--fenced")

		require.Equal(c.T, kafka.None, c.Partition("orders", 0).Leader)
		require.Empty(c.T, c.TopicConfigs("orders")[kafka.MinISRKey], "lowering it would clear the ELR")
		require.Len(c.T, c.Write("payments", 1), 1)

		consumer.Close()
		runElect(c, exit.Done, "--fenced")
		require.EqualValues(c.T, 5, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestThePlanNamesAGroupThatHasLostItsOnlyCommitOfAPartition(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		consumer := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}, CommitsOnlyRead: true})
		consumer.Poll()
		for partition := range int32(2) {
			if partition == 1 {
				c.PauseTopics(4, fakekafka.OffsetsTopic)
			}
			require.NoError(c.T, c.Produce("orders", partition, segment.Record{Value: "new"}))
			consumer.Poll()
			require.NoError(c.T, consumer.Commit())
		}
		c.Kill(1, 2, 3)
		c.Resume(4)

		c.RunReadOnly(exit.Done, "elect --fenced --dry-run", "such a commit: billing")
	})
}

func TestThePlanNamesAPartitionThatCanReturnWithTransactions(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		c.CreateTopic("payments", 1, ctltest.OneObserver)
		c.Kill(1, 2, 3)

		c.RunReadOnly(exit.Done, "elect --fenced --dry-run orders "+fakekafka.TransactionsTopic, "replicas of payments-0")
	})
}

func TestAWithheldTopicIsNotSuspectedOfAnElection(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		readLostRecords(c)
		c.Stop(3, 2, 1)
		c.Resume(4)
		runElect(c, exit.Failed, "--fenced")
		c.Start(1, 2)

		suspect := partitionsOfFinding(c, "election-suspect")
		require.Contains(c.T, suspect, fakekafka.OffsetsTopic+"-0")
		require.NotContains(c.T, suspect, "orders-0")
	})
}

func TestWithheldTopicsLoseNothingIfTheirBrokersReturn(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		readLostRecords(c)
		c.Stop(1, 2, 3)
		c.Resume(4)
		runElect(c, exit.Failed, "--fenced")

		c.Start(1, 2, 3)
		obeyStatus(c, func() {})

		require.Len(c.T, c.Records("orders", 0, 4), 8)
		require.EqualValues(c.T, 8, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestElectWaitsForTheMembersOfAStoppedApplication(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		consumer := readLostRecords(c)
		c.Kill(1, 2, 3)
		c.Resume(4)
		time.AfterFunc(45*time.Second, consumer.Close)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 5, c.CommittedOffset("billing", "orders", 0))
		require.Len(c.T, c.Write("orders", 1), 2)
	})
}

func TestSkipGroupAcceptsTheRiskForOneGroup(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		readLostRecords(c)
		c.Kill(1, 2, 3)
		c.Resume(4)

		runElect(c, exit.Failed, "--fenced --skip-group other")
		runElect(c, exit.Done, "--fenced --skip-group billing")

		require.Len(c.T, c.Write("orders", 1), 2)
	})
}

func TestACoordinatorWaitsForAWithheldPartitionThatLacksAnAbortMarker(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		consumer := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}})
		consumer.Poll()
		loseAnAbortMarker(c, ctltest.OneObserver)

		runElect(c, exit.Failed, "--fenced")
		consumer.Close()
		runElect(c, exit.Done, "--fenced")

		require.NotContains(c.T, visible(c, "orders", 0), "aborted")
		require.Contains(c.T, visible(c, "payments", 0), "committed")
	})
}

func TestACoordinatorWaitsUntilTheAbortMarkerIsWritten(t *testing.T) {
	for name, firstRun := range map[string]func(*ctltest.Incident){
		"the topic is not selected": func(c *ctltest.Incident) {
			runElect(c, exit.Failed, "--fenced payments "+fakekafka.TransactionsTopic)
		},
		"its setting is refused": func(c *ctltest.Incident) {
			c.Freeze("orders")
			runElect(c, exit.Failed, "--fenced")
			c.Freeze()
		},
	} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				loseAnAbortMarker(c, ctltest.OneObserver)
				firstRun(c)

				runElect(c, exit.Done, "--fenced")

				require.NotContains(c.T, visible(c, "orders", 0), "aborted")
			})
		})
	}
}

func TestAWithheldCoordinatorGetsItsLeaderBackWithTheBrokers(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		readLostRecords(c)
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
		c.Resume(4)
		require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
		c.PauseTopics(4, "orders")
		require.NoError(c.T, producer.Abort())
		c.Stop(1, 2, 3)
		c.Resume(4)

		runElect(c, exit.Failed, "--fenced")
		require.Equal(c.T, kafka.None, c.Partition(fakekafka.TransactionsTopic, 0).Leader)

		c.Start(1, 2, 3)
		require.NotEqual(c.T, kafka.None, c.Partition(fakekafka.TransactionsTopic, 0).Leader)
	})
}

// The observer stops before the producer's second transaction, which is open in the old leader's log.
func TestTheOldLeaderOfAPartitionThatWasNotElectedPublishesNoAbortedRecord(t *testing.T) {
	for name, replicas := range map[string][]int32{"withheld": ctltest.OneObserver, "without an observer": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
				c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
				c.CreateTopic("payments", 1, replicas)
				c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"payments"}}).Poll()
				producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
				require.NoError(c.T, producer.Send("payments", 0, segment.Record{Value: "first"}))
				require.NoError(c.T, producer.Commit())
				c.Stop(4)
				require.NoError(c.T, producer.Send("payments", 0, segment.Record{Value: "unfinished"}))
				c.Stop(1, 2, 3)
				c.Start(4)
				runElect(c, exit.Failed, "--fenced")

				c.Start(1, 2, 3)
				obeyStatus(c, func() {})
				time.Sleep(2 * time.Minute) // transactions time out

				restarted := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
				require.NoError(c.T, restarted.Send("payments", 0, segment.Record{Value: "last"}))
				require.NoError(c.T, restarted.Commit())
				require.Equal(c.T, []string{"first", "last"}, visible(c, "payments", 0))
			})
		})
	}
}

func TestElectFencesAProducerWhoseRecordsAreAllLost(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
		c.PauseTopics(4, "orders")
		require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "debit"}))
		c.Kill(1, 2, 3)
		c.Resume(4)

		require.Equal(c.T, []string{"transfers"}, runElect(c, exit.Done, "--fenced").Fenced)
	})
}

func TestElectWithholdsTheTopicsOfAGroupThatItCannotExamineOrRewind(t *testing.T) {
	for name, fault := range map[string]func(*ctltest.Incident){
		"its commits cannot be read": func(c *ctltest.Incident) {
			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				if fetch, isFetch := req.(*kmsg.OffsetFetchRequest); isFetch && fetch.Groups[0].Group == "billing" {
					return kerr.GroupAuthorizationFailed
				}
				return nil
			})
		},
		"its coordinator rejects writes": func(c *ctltest.Incident) {
			c.Freeze(fakekafka.OffsetsTopic)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				readLostRecords(c)
				c.Kill(1, 2, 3)
				c.Resume(4)
				fault(c)

				runElect(c, exit.Failed, "--fenced")

				require.Equal(c.T, kafka.None, c.Partition("orders", 0).Leader)
			})
		})
	}
}

// loseAnAbort leaves "aborted" open and undecided on the observer. The producer is in its next transaction.
func loseAnAbort(c *ctltest.Incident) *fakekafka.Producer {
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers", Timeout: time.Hour})
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
	c.Stop(4)
	require.NoError(c.T, producer.Abort())
	require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "lost"}))
	c.Kill(1, 2, 3)
	c.Start(4)
	return producer
}

func TestASecondElectionFencesProducersToo(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		c.Kill(1, 2, 3)
		runElect(c, exit.Done, "--fenced")
		c.Start(1, 2, 3)
		producer := loseAnAbort(c)

		runElect(c, exit.Done, "--fenced")

		require.Error(c.T, producer.Commit())
	})
}

func TestARepeatedRunReportsACommitThatWasFasterThanTheFencing(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
		producer := loseAnAbort(c)
		ctx, kill := context.WithCancel(c.T.Context())
		c.AfterChange(func() {
			if c.Partition(fakekafka.TransactionsTopic, 0).Leader == 4 {
				kill()
			}
		})
		c.Try(ctx, "elect", "--fenced")
		c.AfterChange(nil)
		c.SetTopicConfig(fakekafka.TransactionsTopic, kafka.MinISRKey, "1")
		require.NoError(c.T, producer.Commit())

		require.Len(c.T, runElect(c, exit.Failed, "--fenced").Mistaken, 1)
	})
}

func TestAGroupIsRewoundToTheEndOfTheElectionThatItHasPassed(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
		c.Kill(1, 2, 3)
		runElect(c, exit.Failed, "--fenced orders")
		c.Start(1, 2, 3)
		c.Write("orders", 2)
		c.Stop(4)
		c.Write("orders", 3)
		require.NoError(c.T, c.Reassign(fakekafka.OffsetsTopic, 0, 1, 2, 3, 5))
		require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 10, c.Partition("orders", 0).LeaderEpoch))
		c.Kill(1, 2, 3)
		c.Start(4)

		runElect(c, exit.Done, "--fenced")

		require.EqualValues(c.T, 7, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestElectNeedsToFenceOnlyIfATransactionIsOpen(t *testing.T) {
	for isOpen, code := range map[bool]int{true: exit.Refused, false: exit.Done} {
		t.Run(fmt.Sprint(isOpen), func(t *testing.T) {
			onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateTopic(fakekafka.TransactionsTopic, 1, ctltest.OneObserver)
				producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "transfers"})
				require.NoError(c.T, producer.Send("orders", 0, segment.Record{Value: "debit"}))
				if !isOpen {
					require.NoError(c.T, producer.Commit())
				}
				c.Kill(1, 2, 3)
				c.Deny(fakekafka.Denial{Resource: kmsg.ACLResourceTypeTransactionalId, Name: "*", Operation: kafka.OpWrite})

				require.Equal(c.T, isOpen, len(runElect(c, code, "--fenced").MissingPermissions) == 1)
			})
		})
	}
}

// killAfter runs a command, and kills it after a number of requests. It returns false if the command ended before.
func killAfter(c *ctltest.Incident, requests int, args ...string) bool {
	ctx, kill := context.WithCancel(c.T.Context())
	defer kill()
	left := make(chan struct{}, requests)
	c.Intercept(func(int, int32, kmsg.Request) error {
		select {
		case left <- struct{}{}:
		default:
			kill()
		}
		return ctx.Err()
	})
	defer c.Intercept(nil)
	c.Try(ctx, args...)
	return ctx.Err() != nil
}

func TestElectProtectsApplicationsIfItIsKilledAtAnyRequest(t *testing.T) {
	for requests, wasKilled := 0, true; wasKilled && !t.Failed(); requests++ {
		ctltest.WithIncident(t, minimalSpecs[1], 1, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
			require.NoError(t, c.CommitOffset("billing", "orders", 0, 8, -1))
			loseAnAbortMarker(c, ctltest.OneObserver)

			wasKilled = killAfter(c, requests, "elect", "--fenced")

			if c.Partition("orders", 0).Leader != kafka.None {
				require.EqualValues(t, 6, c.CommittedOffset("billing", "orders", 0), "after %d requests", requests)
			}
			runElect(c, exit.Done, "--fenced")
			require.EqualValues(t, 6, c.CommittedOffset("billing", "orders", 0), "after %d requests", requests)
			require.NotContains(t, visible(c, "orders", 0), "aborted", "after %d requests", requests)
			require.Contains(t, visible(c, "payments", 0), "committed", "after %d requests", requests)
		})
	}
}
