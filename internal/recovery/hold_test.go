package recovery_test

import (
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

const credits = "credits"

var elections = map[string]command{"failover": toWest(fenced), "elect": elect(fenced)}

// leadInWest makes the leaders of the topics survive the loss of east.
func (c *sites) leadInWest(topics ...string) {
	for _, topic := range topics {
		c.SetDefault("observer.topic."+topic+".racks", "east")
	}
}

// transfer opens a transaction with a debit in orders, and a credit that does not reach west.
func (c *sites) transfer(producer *fakekafka.Producer) {
	require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "debit"}))
	require.NoError(c.t, producer.Send(credits, 0, segment.Record{Value: "credit"}))
}

func (c *sites) newPayments(v2 bool) *fakekafka.Producer {
	c.CreateTopic(credits, 1, []int32{1, 2, 3, 4})
	c.lagOn(credits)
	return c.NewProducer(
		fakekafka.ProducerSpec{TransactionalID: "payments", V2: v2, RetriesCommit: true, Timeout: time.Hour})
}

func TestARetriedCommitPublishesNoHalfTransaction(t *testing.T) {
	coordinators := map[string]func(*sites, *fakekafka.Producer){
		"survives":         func(c *sites, _ *fakekafka.Producer) { c.leadInWest(fakekafka.TransactionsTopic) },
		"knows everything": func(*sites, *fakekafka.Producer) {},
		"loses the transaction": func(c *sites, producer *fakekafka.Producer) {
			c.publish(producer, "earlier")
			c.lagOn(credits, fakekafka.TransactionsTopic)
		},
		"also loses the previous transaction": func(c *sites, producer *fakekafka.Producer) {
			c.publish(producer, "earlier")
			c.lagOn(credits, fakekafka.TransactionsTopic)
			c.publish(producer, "previous")
		},
	}
	for coordinator, prepare := range coordinators {
		for name, run := range elections {
			for _, v2 := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, v2 %t, the coordinator %s", name, v2, coordinator), func(t *testing.T) {
					withSites(t, func(c *sites) {
						producer := c.newPayments(v2)
						prepare(c, producer)
						c.transfer(producer)
						c.killEast()

						c.AfterChange(func() { assert.Error(c.t, producer.Commit()) })
						assert.Equal(c.t, []string{"payments"}, c.run(run).Fenced)
						c.AfterChange(nil)

						c.Start(east...)
						c.publish(producer, "next")
						assert.Equal(c.t, c.acknowledged, c.committed())
					})
				})
			}
		}
	}
}

// With an epoch per transaction, no surviving log shows the producer's current epoch.
func TestFencingCoversTheEpochsThatWereLost(t *testing.T) {
	for lost := range 4 {
		withSites(t, func(c *sites) {
			producer := c.newPayments(true)
			c.publish(producer, "first")
			c.failOverLosing(func() {
				for range lost {
					c.publish(producer, "lost")
				}
				require.NoError(c.t, producer.Send(credits, 0, segment.Record{Value: "credit"}))
			}, orders, credits, fakekafka.TransactionsTopic)

			assert.ErrorIs(c.t, producer.Send(orders, 0, segment.Record{Value: "debit"}), kerr.ProducerFenced, lost)
		})
	}
}

// A coordinator that fails to record a completion does not try again by itself.
func TestANewCoordinatorWritesNoMarkerUntilItCanRecordTheCompletion(t *testing.T) {
	withSites(t, func(c *sites) {
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		c.publish(producer, "paid")
		c.killEast()
		for _, broker := range []int32{3, 4} { // the log now ends with the decision
			c.Truncate(fakekafka.TransactionsTopic, 0, broker, c.LogEnd(fakekafka.TransactionsTopic, 0, broker)-1)
		}
		c.PauseTopics(4, fakekafka.TransactionsTopic)
		time.AfterFunc(10*time.Second, func() { c.Resume(4) }) // on the fake clock

		assert.Equal(c.t, []string{"payments"}, c.run(toWest(fenced)).Fenced)
	})
}

// withStateLost runs a test for each record of a transaction at which west's copy of the coordinator's log can end. The
// test calls markEnd before it ends that transaction, and truncate after the coordinator has died.
func withStateLost(t *testing.T, test func(c *sites, markEnd, truncate func())) {
	for kept, name := range []string{"the decision is lost", "the completion is lost", "the completion survives"} {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				var end int64
				markEnd := func() { end = c.LogEnd(fakekafka.TransactionsTopic, 0, 3) + int64(kept) }
				test(c, markEnd, func() {
					c.Truncate(fakekafka.TransactionsTopic, 0, 3, end)
					c.Truncate(fakekafka.TransactionsTopic, 0, 4, end)
				})
			})
		})
	}
}

// The open transaction looks like the producer's first: its batch has the sequence 0, as all in this topic do, and the
// previous marker lies behind a gap that the cleaner has left.
func TestUncommittedOffsetsStayInvisibleAfterCompaction(t *testing.T) {
	withStateLost(t, func(c *sites, markEnd, truncate func()) {
		c.SetTopicConfig(fakekafka.OffsetsTopic, "cleanup.policy", "compact")
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "result"}))
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 2))
		markEnd()
		require.NoError(c.t, producer.Commit())
		for offset := range int64(2) {
			require.NoError(c.t, c.CommitOffset("other", orders, 0, offset, -1))
		}
		c.Compact(fakekafka.OffsetsTopic)
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 5))
		c.killEast()
		truncate()

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 2, c.CommittedOffset("etl", orders, 0))
	})
}

// An earlier election has lost a transaction's offsets together with their marker, which leaves no gap in the log.
func TestUncommittedOffsetsAreNotTakenForLostOnes(t *testing.T) {
	withStateLost(t, func(c *sites, markEnd, truncate func()) {
		c.separateCoordinators()
		c.Write(orders, 9)
		require.NoError(c.t, c.CommitOffset("etl", orders, 0, 1, -1))
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		c.lagOn(fakekafka.OffsetsTopic)
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "result"}))
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 2))
		markEnd()
		require.NoError(c.t, producer.Commit())
		c.Kill(1)
		c.run(elect(fenced))
		time.Sleep(time.Minute) // on the fake clock
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 7))
		c.Kill(2)
		c.Resume(3, 4)
		truncate()

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 1, c.CommittedOffset("etl", orders, 0))
	})
}

// After the same loss, the markers are one fewer than the transactions.
func TestMarkersAreNotCountedAcrossLostOffsets(t *testing.T) {
	withSites(t, func(c *sites) {
		c.separateCoordinators()
		c.Write(orders, 9)
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		commit := func(offset int64) {
			require.NoError(c.t, producer.SendOffset("etl", orders, 0, offset))
			require.NoError(c.t, producer.Commit())
			time.Sleep(500 * time.Millisecond) // on the fake clock
		}
		c.lagOn(fakekafka.OffsetsTopic)
		commit(1)
		c.Kill(1)
		c.run(elect(fenced))
		c.Resume(3, 4)
		time.Sleep(time.Minute) // on the fake clock
		commit(2)
		commit(3)
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 9))
		c.Kill(2)

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 3, c.CommittedOffset("etl", orders, 0))
	})
}

// An earlier election has lost the offsets and the marker of an aborted transaction. The next marker is a commit.
func TestALaterMarkerAmongTheOffsetsCommitsNoAbortedTransaction(t *testing.T) {
	withSites(t, func(c *sites) {
		c.separateCoordinators()
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		c.lagOn(fakekafka.OffsetsTopic)
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "aborted"}))
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 0))
		c.lagOn(fakekafka.TransactionsTopic, orders)
		require.NoError(c.t, producer.Abort())
		c.Kill(1)
		c.run(elect(fenced))
		time.Sleep(time.Minute) // on the fake clock
		require.NoError(c.t, producer.SendOffset("etl", orders, 0, 0))
		require.NoError(c.t, producer.Commit())
		c.Kill(2)
		c.Resume(3, 4)

		c.run(toWest(fenced))

		assert.Empty(c.t, c.committed())
	})
}

// The last commit survives only as a marker in orders. After retention, several markers there can be that commit.
func TestTheOffsetsOfALongTransactionFollowItsSurvivingMarker(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("input", 1, []int32{1, 2, 3, 4})
		c.Write("input", 10)
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"})
		for offset := int64(1); offset <= 10; offset++ {
			require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "result"}))
			time.Sleep(30 * time.Second) // on the fake clock
			require.NoError(c.t, producer.SendOffset("etl", "input", 0, offset))
			if offset == 10 {
				c.lagOn(fakekafka.OffsetsTopic, fakekafka.TransactionsTopic)
			}
			require.NoError(c.t, producer.Commit())
			if offset == 2 {
				c.DeleteRecords(orders, c.LogEnd(orders, 0, 1))
			}
		}
		c.killEast()

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 10, c.CommittedOffset("etl", "input", 0))
	})
}

// separateCoordinators puts the group coordinator on broker 1, and the transaction coordinator and orders on broker 2,
// so that they can be lost one after the other.
func (c *sites) separateCoordinators() {
	c.leadFrom(1, fakekafka.OffsetsTopic)
	c.leadFrom(2, fakekafka.TransactionsTopic, orders)
}

// leadFrom creates the topics anew, with one full replica.
func (c *sites) leadFrom(leader int32, topics ...string) {
	for _, topic := range topics {
		c.DeleteTopic(topic)
		c.CreateAssigned(topic, []int32{leader, 3, 4})
		c.SetTopicConfig(topic, "min.insync.replicas", "1")
	}
}

// A member that uses the consumer protocol rejoins even if its application has not noticed anything.
func TestAGroupThatRejoinsInTheBackgroundIsNamedIfThereAreTransactions(t *testing.T) {
	withSites(t, func(c *sites) {
		c.publish(c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "etl"}), "paid")
		var consumers []*fakekafka.Consumer
		for _, name := range []string{"classic", "consumer"} {
			spec := fakekafka.ConsumerSpec{Group: name, Topics: []string{orders}, ConsumerProtocol: name == "consumer"}
			consumer := c.NewConsumer(spec)
			consumer.Poll()
			require.NoError(c.t, consumer.Commit())
			consumers = append(consumers, consumer)
		}
		c.killEast()
		c.AfterChange(func() {
			for _, consumer := range consumers {
				consumer.Poll()
			}
		})

		result := c.run(toWest(fenced))

		assert.Empty(c.t, result.AbsentGroups)
		assert.Equal(c.t, []string{"consumer"}, result.BackgroundGroups)
	})
}

// Partition 1 has had an election already, and its new leader returns with an empty disk after the nth change.
func TestAnElectionOfOnePartitionGuardsAnotherThatWasElectedBefore(t *testing.T) {
	only := func(partition string) command {
		return elect(failover.Options{Fenced: true, Options: recovery.Options{Selection: []string{partition}}})
	}
	check := func(n int32, writtenSince int) {
		withSites(t, func(c *sites) {
			c.CreateAssigned("two", []int32{1, 4}, []int32{2, 3, 4})
			c.SetTopicConfig("two", "min.insync.replicas", "1")
			c.Write("two", 6)
			c.Kill(2)
			c.run(only("two:1"))
			c.Write("two", writtenSince)
			c.Kill(1, 3)
			c.ReplaceDisk(3)
			records, entries := c.Records("two", 1, 4), c.snapshot().Observers.Failovers()
			var changes atomic.Int32
			c.AfterChange(func() {
				if changes.Add(1) == n {
					c.Start(3)
				}
			})

			_, _ = c.try(only("two:0")) // it refuses if the broker returns early enough

			assert.Equal(c.t, records, c.Records("two", 1, 4), "change %d, %d new records", n, writtenSince)
			assert.Subset(c.t, c.snapshot().Observers.Failovers(), entries, "the guard must be gone")
		})
	}
	for n := range int32(8) {
		check(n+1, 0)
		check(n+1, 6)
	}
}

func TestASurvivingCoordinatorIsFencedBeforeTheElections(t *testing.T) {
	for n, killed := int32(1), true; killed; n++ {
		withSites(t, func(c *sites) {
			c.leadInWest(fakekafka.TransactionsTopic)
			producer := c.newPayments(false)
			c.transfer(producer)
			c.killEast()
			killed = c.killAfter(n, toWest(fenced))
			c.outlastHold()

			if c.Partition(credits, 0).Leader >= 0 {
				assert.ErrorIs(c.t, producer.Commit(), kerr.ProducerFenced, "killed after %d changes", n)
			}
		})
	}
}

func TestUnaffectedClientsAreNotHeld(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("local", 1, []int32{3, 4})
		c.leadInWest("local", fakekafka.OffsetsTopic, fakekafka.TransactionsTopic)
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "local"})
		consumer := c.NewConsumer(fakekafka.ConsumerSpec{Group: "local", Topics: []string{"local"}, Earliest: true})
		c.loseReadRecords()

		c.AfterChange(func() {
			assert.NoError(c.t, producer.Send("local", 0, segment.Record{}))
			assert.NoError(c.t, producer.Commit())
			assert.Len(c.t, consumer.Poll(), 1)
			assert.NoError(c.t, consumer.Commit())
			consumer.Close()
		})
		assert.Len(c.t, c.run(toWest(fenced)).Groups, 1)
	})
}

// loseReadRecords lets the group billing read and commit offsets 5 to 7 of orders, and loses them with east.
func (c *sites) loseReadRecords() *fakekafka.Consumer {
	consumer := c.NewConsumer(
		fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}, Earliest: true, NoEpochs: true})
	c.lagOn(orders)
	c.write(3)
	require.Subset(c.t, recordsOf(consumer.Poll()), c.acknowledged[5:])
	require.NoError(c.t, consumer.Commit())
	c.killEast()
	return consumer
}

// every calls a function at an interval of the fake clock, until the returned function is called.
func every(interval time.Duration, do func()) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(interval):
				do()
			}
		}
	}()
	return func() { done <- struct{}{} }
}

// outlastHold advances the fake clock.
func (c *sites) outlastHold() { time.Sleep(state.HoldDuration + time.Second) }

func (c *sites) shows(id string) bool {
	return slices.ContainsFunc(c.status().Findings, func(f status.Finding) bool { return string(f.ID) == id })
}

func (c *sites) showsHold() bool { return c.shows("clients-held") }

// fail runs a command that must return an error.
func (c *sites) fail(run command) outcome {
	c.t.Helper()
	result, err := c.try(run)
	require.Error(c.t, err)
	return result
}

func TestAGroupReadsEachNewRecordOnce(t *testing.T) {
	tests := []struct {
		name      string
		survivors []string
		// heartbeat is when the member first reaches its coordinator. Until then, it only fetches.
		heartbeat   time.Duration
		losesMember bool
		// wantNamed is set if the tool cannot know that every member has rejoined.
		wantNamed bool
	}{
		{name: "a surviving coordinator", survivors: []string{fakekafka.OffsetsTopic}, heartbeat: 5 * time.Second},
		{name: "a lost coordinator", heartbeat: 3 * time.Second},
		{name: "a coordinator that has lost the member", heartbeat: 3 * time.Second, losesMember: true, wantNamed: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.leadInWest(test.survivors...)
				if test.losesMember {
					require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
					c.lagOn(fakekafka.OffsetsTopic)
				}
				consumer := c.loseReadRecords()

				var written, read []segment.Record
				began := time.Now()
				stop := every(time.Second, func() {
					written = append(written, c.Write(orders, 4)...)
					if time.Since(began) < test.heartbeat {
						read = append(read, recordsOf(consumer.Fetch())...)
					} else {
						read = append(read, recordsOf(consumer.Poll())...)
					}
				})
				result := c.run(toWest(fenced))
				stop()

				require.NotEmpty(c.t, written)
				assert.Equal(c.t, written, append(read, recordsOf(consumer.Poll())...))
				assert.Equal(c.t, test.wantNamed, len(result.AbsentGroups)+len(result.UnprotectedGroups) > 0)
				assert.Empty(c.t, c.snapshot().Observers.NoteConfigs("hold"))
			})
		})
	}
}

func TestAMemberThatDoesNotRejoinIsReported(t *testing.T) {
	for name, run := range elections {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.loseReadRecords()

				result := c.run(run)

				assert.Equal(c.t, []string{"billing"}, result.AbsentGroups)
				assert.False(c.t, result.Recovery.Groups)
				assert.False(c.t, c.showsHold())
				assert.ErrorIs(c.t, c.CommitOffset("billing", orders, 0, 8, -1), kerr.UnknownMemberID)
				assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
			})
		})
	}
}

// beforeListingGroups calls a function once, when a failover has elected its leaders and begins to repair the groups.
func (c *sites) beforeListingGroups(do func()) {
	once := sync.OnceFunc(do)
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if _, lists := req.(*kmsg.ListGroupsRequest); lists && c.Partition(orders, 0).Leader >= 0 {
			once()
		}
		return nil
	})
}

// killAfterElections leaves a failover that has elected its leaders, and has not repaired the groups.
func (c *sites) killAfterElections() {
	c.beforeListingGroups(c.failRequests)
	_, err := c.try(toWest(fenced))
	require.Error(c.t, err)
	c.Intercept(nil)
}

func TestARunningCommandRenewsTheHoldByTheBrokersClock(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Hour, time.Hour} {
		withSpec(t, fakekafka.Spec{ClockAhead: ahead}, func(c *sites) {
			consumer := c.loseReadRecords()
			c.beforeListingGroups(func() {
				c.write(4)
				c.outlastHold()
				assert.Empty(c.t, consumer.Poll())
			})

			assert.False(c.t, c.run(toWest(fenced)).HoldExpired)
			assert.Len(c.t, consumer.Poll(), 4)
		})
	}
}

func TestAFailoverThatIsResumedInTimeKeepsItsGuarantees(t *testing.T) {
	withSites(t, func(c *sites) {
		consumer := c.loseReadRecords()
		c.killAfterElections()
		c.write(4)
		assert.Empty(c.t, consumer.Poll())
		assert.True(c.t, c.showsHold())

		assert.False(c.t, c.run(toWest(fenced)).HoldExpired)
		assert.Len(c.t, consumer.Poll(), 4)
	})
}

func TestAHoldThatIsRenewedTooLateHasExpired(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		c.beforeListingGroups(func() {
			c.failRequests()
			c.outlastHold()
			c.Intercept(nil)
		})

		result := c.fail(toWest(fenced))

		assert.True(c.t, result.HoldExpired)
		assert.True(c.t, result.Recovery.Groups)
		assert.Empty(c.t, result.Groups)
	})
}

func TestThePlanNamesBrokersWithoutTheHold(t *testing.T) {
	withSpec(t, fakekafka.Spec{WithoutHold: []int32{3}}, func(c *sites) {
		c.loseReadRecords()
		assert.Equal(c.t, []int32{3}, c.fail(toWest(fenced)).WithoutHold)
		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
	})
}

func TestADryRunShowsTheGroupsOfOfflineCoordinators(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		planned := c.run(toWest(failover.Options{Fenced: true, Options: recovery.Options{DryRun: true}})).Groups
		require.Len(c.t, planned, 1)
		assert.Equal(c.t, planned, c.run(toWest(fenced)).Groups)
	})
}

// beforeFirst calls a function before the first request of a type.
func (c *sites) beforeFirst(key kmsg.Key, do func()) {
	var done atomic.Bool
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if req.Key() == key.Int16() && !done.Swap(true) {
			do()
		}
		return nil
	})
}

func (c *sites) failRequests() {
	c.Intercept(func(int, int32, kmsg.Request) error { return assert.AnError })
}

// Only the coordinator in east knows the transaction, and it returns before the command is repeated.
func TestACoordinatorThatReturnsIsFenced(t *testing.T) {
	for name, run := range elections {
		for n, killed := int32(1), true; killed; n++ {
			withSites(t, func(c *sites) {
				producer := c.newPayments(false)
				c.lagOn(fakekafka.TransactionsTopic)
				c.transfer(producer)
				c.killEast()
				killed = c.killAfter(n, run)
				c.Start(east...)
				_, _ = c.try(run) // it may have finished

				assert.Error(c.t, producer.Commit(), "%s, killed after %d changes", name, n)
			})
		}
	}
}

func TestAFailoverFailsIfItMayNotFence(t *testing.T) {
	withSites(t, func(c *sites) {
		c.transfer(c.newPayments(false))
		c.killEast()
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() == kmsg.InitProducerID.Int16() {
				return kerr.TransactionalIDAuthorizationFailed
			}
			return nil
		})

		result, err := c.try(toWest(fenced))

		assert.Error(c.t, err)
		assert.Equal(c.t, []string{"payments"}, result.Denied)
		assert.False(c.t, c.showsHold())
	})
}

func TestAMemberThatCommitsAndLeavesIsRewound(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		member := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}, NoEpochs: true})
		c.beforeFirst(kmsg.DescribeGroups, func() {
			assert.NoError(c.t, member.Commit())
			member.Close()
		})
		c.failOverLosing(func() {
			c.write(3)
			require.Len(c.t, member.Poll(), 3)
		}, orders)

		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
	})
}

func TestAResumedFailoverReportsTheMembersThatTheFirstHasRemoved(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		c.beforeFirst(kmsg.OffsetCommit, c.failRequests)
		_, err := c.try(toWest(fenced))
		require.Error(c.t, err)
		c.Intercept(nil)

		assert.Equal(c.t, []string{"billing"}, c.run(toWest(fenced)).AbsentGroups)
	})
}

func TestAResumedFailoverSkipsTheSameGroups(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		options := fenced
		options.SkipGroups = []string{"billing"}
		require.True(c.t, c.killAfter(1, toWest(options)))

		assert.Empty(c.t, c.run(toWest(fenced)).Groups)
	})
}

func TestAnExpiryDuringTheRewindIsReported(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		c.beforeFirst(kmsg.LeaveGroup, func() {
			c.failRequests()
			c.outlastHold()
			c.Intercept(nil)
		})

		assert.True(c.t, c.fail(toWest(fenced)).HoldExpired)
	})
}

func TestAPlanThatIsNotCarriedOutKeepsTheEarlierRewind(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords().Close()
		c.killAfterElections()
		c.Kill(4)
		c.Kill(3)
		c.Start(4)
		require.True(c.t, c.killAfter(1, toWest(fenced)))
		c.Start(3)

		c.run(toWest(fenced))

		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
	})
}

func TestFencingLeavesNoTransactionHanging(t *testing.T) {
	withSpec(t, fakekafka.Spec{SkipsMarkers: true}, func(c *sites) {
		c.leadInWest(fakekafka.TransactionsTopic)
		c.transfer(c.newPayments(true))
		c.killEast()

		c.run(toWest(fenced))

		assert.Equal(c.t, c.acknowledged, c.committed())
	})
}

// The member's session has expired when the command is repeated, so its group looks empty.
func TestAGroupThatLooksEmptyRejectsLateCommitsForTenMinutes(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("assigned", orders, 0, 5, -1))
		member := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}, Earliest: true})
		member.Poll()
		require.NoError(c.t, member.Commit())
		member.Close()
		c.loseEastWith(3)
		c.killAfterElections()

		result := c.run(toWest(fenced))
		assert.Equal(c.t, []string{"billing"}, result.AbsentGroups)
		assert.Equal(c.t, []string{"assigned"}, result.UnprotectedGroups)
		assert.NoError(c.t, c.CommitOffset("assigned", orders, 0, 5, -1), "a group that has never had members")

		time.Sleep(9 * time.Minute)
		c.Start(east...)
		c.run(salvageAll)
		assert.ErrorIs(c.t, c.CommitOffset("billing", orders, 0, 8, -1), kerr.UnknownMemberID)
		assert.True(c.t, c.shows("commits-rejected"))

		time.Sleep(time.Minute)
		assert.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		assert.False(c.t, c.shows("commits-rejected"))
	})
}

func TestReadsResumeOnceTheMembersHaveRejoined(t *testing.T) {
	withSites(t, func(c *sites) {
		consumer := c.loseReadRecords()
		var written, read time.Time
		stop := every(100*time.Millisecond, func() {
			if len(c.Write(orders, 1)) > 0 && written.IsZero() {
				written = time.Now()
			}
			if len(consumer.Poll()) > 0 && read.IsZero() {
				read = time.Now()
			}
		})
		c.run(toWest(fenced))
		time.Sleep(time.Second)
		stop()
		assert.WithinDuration(c.t, written, read, time.Second, "by the fake clock")
	})
}

// delayTransactionLog makes each read of the coordinators' log take a minute, as a large one does. It calls meanwhile
// before the first read ends.
func (c *sites) delayTransactionLog(meanwhile func()) {
	id := c.snapshot().Topic(fakekafka.TransactionsTopic).ID
	isLog := func(t kmsg.FetchRequestTopic) bool { return t.TopicID == id || t.Topic == fakekafka.TransactionsTopic }
	once := sync.OnceFunc(meanwhile)
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fetch, ok := req.(*kmsg.FetchRequest); ok && len(fetch.Topics) == 1 && isLog(fetch.Topics[0]) {
			time.Sleep(time.Minute)
			once()
		}
		return nil
	})
}

func TestOnlyTransactionsWaitForTheirLog(t *testing.T) {
	for name, survivors := range map[string][]string{"lost": nil, "surviving": {fakekafka.TransactionsTopic}} {
		t.Run(name+" coordinator", func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.leadInWest(survivors...)
				producer := c.newPayments(false)
				c.transfer(producer)
				require.NoError(c.t, producer.SendOffset("processor", orders, 0, 9))
				require.NoError(c.t, c.CommitOffset("processor", orders, 0, 2, -1))
				processor := c.NewConsumer(fakekafka.ConsumerSpec{Group: "processor", Topics: []string{orders}})
				plain := c.loseReadRecords()

				isChecked := false
				c.delayTransactionLog(func() {
					written := c.Write(orders, 2)
					assert.Len(c.t, written, 2)
					assert.Subset(c.t, recordsOf(plain.Poll()), written)
					assert.Empty(c.t, processor.Poll(), "its offsets depend on the open transaction")
					assert.Error(c.t, producer.Commit())
					isChecked = true
				})
				result := c.run(toWest(fenced))

				assert.True(c.t, isChecked)
				assert.Equal(c.t, []string{"payments"}, result.Fenced)
				assert.EqualValues(c.t, 2, c.CommittedOffset("processor", orders, 0))
				assert.NotEmpty(c.t, processor.Poll())
			})
		})
	}
}

func TestALongLoadDoesNotFailTheCommand(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.InitProducerID, kmsg.OffsetFetch} {
		withSites(t, func(c *sites) {
			c.transfer(c.newPayments(false))
			c.loseReadRecords()
			loaded := time.Now().Add(10 * time.Minute)
			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				if req.Key() == key.Int16() && time.Now().Before(loaded) {
					return kerr.CoordinatorLoadInProgress
				}
				return nil
			})

			result := c.run(toWest(fenced))
			assert.Equal(c.t, []string{"payments"}, result.Fenced, key)
			assert.Len(c.t, result.Groups, 1, key)
		})
	}
}

// Kafka does not list the transactions that the caller may not describe, and reports no error.
func TestACoordinatorThatHidesItsTransactionsIsHeldAsAWhole(t *testing.T) {
	for _, hasDenyRule := range []bool{false, true} {
		withSites(t, func(c *sites) {
			c.leadInWest(fakekafka.TransactionsTopic)
			producer := c.newPayments(false)
			require.NoError(c.t, producer.Send(credits, 0, segment.Record{Value: "credit"}))
			c.killEast()
			c.edit = func(resp kmsg.Response) {
				switch resp := resp.(type) {
				case *kmsg.ListTransactionsResponse:
					resp.TransactionStates = nil
				case *kmsg.DescribeACLsResponse:
					if hasDenyRule {
						resp.ErrorCode, resp.Resources = 0, []kmsg.DescribeACLsResponseResource{{ResourceName: "payments"}}
					}
				case *kmsg.DescribeTransactionsResponse:
					if !hasDenyRule {
						resp.TransactionStates[0].ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
					}
				}
			}

			assert.Equal(c.t, []string{"payments"}, c.run(toWest(fenced)).Fenced, "with a DENY rule: %t", hasDenyRule)
		})
	}
}

func TestAHeldTransactionTimesOut(t *testing.T) {
	for n, killed := int32(1), true; killed; n++ {
		withSites(t, func(c *sites) {
			c.newPayments(true)
			producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments", V2: true, RetriesCommit: true})
			c.transfer(producer)
			c.killEast()
			killed = c.killAfter(n, toWest(fenced))
			stop := every(10*time.Second, func() { c.Write(orders, 0) })
			c.outlastHold()
			stop()

			assert.Error(c.t, producer.Commit(), "killed after %d changes", n)
		})
	}
}

func TestAResumedFailoverRepeatsTheWarnings(t *testing.T) {
	warnings := func(c *sites, o outcome) []any {
		proposal, _ := lo.Find(c.events, func(e recovery.Event) bool { return reflect.TypeOf(e).Name() == "Proposal" })
		return []any{
			o.Fenced, o.AbsentGroups, o.Resume, o.Staleness.Newest, proposal.(failover.Proposal).Offline,
			slices.ContainsFunc(c.events, func(e recovery.Event) bool {
				return reflect.DeepEqual(e, failover.Fenced{Brokers: east})
			}),
		}
	}
	prepare := func(c *sites) {
		c.transfer(c.newPayments(true))
		c.loseReadRecords()
	}

	var want []any
	withSites(t, func(c *sites) {
		prepare(c)
		want = warnings(c, c.run(toWest(fenced)))
	})
	for n, killed := int32(1), true; killed; n++ {
		withSites(t, func(c *sites) {
			prepare(c)
			killed = c.killAfter(n, toWest(fenced))
			if c.status().Recovery.Interrupted != nil {
				assert.Equal(c.t, want, warnings(c, c.run(toWest(fenced))), "killed after %d changes", n)
			}
		})
	}
}

func TestAKilledFailoverDoesNotKeepOtherReplicasFromSaving(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseEastWith(3)
		c.killAfterElections()
		leader := c.Partition(orders, 0).Leader
		other := 7 - leader
		c.Pause(other)
		c.Write(orders, 2) // never committed
		c.Stop(leader)
		c.Resume(other)
		c.Start(leader)

		assert.ElementsMatch(c.t, []int32{3, 4}, c.Partition(orders, 0).ISR)
	})
}

func TestAGroupStaysProtectedAfterATemporaryError(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords()
		var failed atomic.Bool
		c.edit = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.OffsetFetchResponse); ok && r.Groups[0].Group == "billing" && !failed.Swap(true) {
				r.Groups[0].ErrorCode = kerr.CoordinatorLoadInProgress.Code
			}
		}

		c.run(toWest(fenced))

		assert.ErrorIs(c.t, c.CommitOffset("billing", orders, 0, 8, -1), kerr.UnknownMemberID)
	})
}

// The first run is killed while a group waits for its transaction. The second one elects another topic too.
func TestAWiderFailoverFailsIfItLeavesAWaitingGroupToASalvage(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 8, -1))
		require.NoError(c.t, c.newPayments(false).SendOffset("billing", orders, 0, 8))
		c.loseEastWith(3)
		narrow := fenced
		narrow.Selection = []string{orders}
		c.delayTransactionLog(c.failRequests)
		c.fail(toWest(narrow))
		c.Intercept(nil)

		result, err := c.try(toWest(fenced))

		require.False(c.t, result.HoldExpired)
		assert.EqualValues(c.t, 8, c.CommittedOffset("billing", orders, 0))
		assert.True(c.t, result.Recovery.Groups)
		assert.ErrorContains(c.t, err, "not all consumer groups were rewound")
	})
}
