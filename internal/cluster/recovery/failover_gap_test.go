package recovery_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// An offset gap is a range of offsets that the new leader skips after a failover, so that it does not reuse the
// offsets of lost records. Its size is requested with a flag, stored in the configuration, or estimated from recent
// traffic.
//
// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records. toWest(fenced) is "failover --to west --fenced". elect is "failover --elect-only". c.lagOn stops west
// from replicating the given topics.
//
// CommitOffset takes a group, topic, partition, offset and leader epoch.

const (
	gapKey       = "observer.offset.gap"
	ordersGapKey = "observer.topic.orders.offset.gap"
	minGap       = recovery.MinEstimatedGap
	allTopics    = kafka.ClusterDefault
)

var (
	orders0     = kafka.PartitionID{Topic: orders}
	estimated   = withGaps(state.GapRequest{allTopics: state.EstimatedGap})
	planSalvage = salvageWith(recovery.SalvageOptions{Options: recovery.Options{DryRun: true}})
)

func withGaps(request state.GapRequest) recovery.ElectionOptions {
	return recovery.ElectionOptions{Fenced: true, Gaps: request}
}

func (c *sites) leaderEnd(topic string) int64 {
	return c.LogEnd(topic, 0, c.Partition(topic, 0).Leader)
}

// loseEastWith writes n records to orders that only east receives, and then kills east.
func (c *sites) loseEastWith(n int) {
	c.lagOn(orders)
	c.write(n)
	c.killEast()
}

// produceAt writes one batch of n records to a topic, with timestamps that lie the given duration in the past.
func (c *sites) produceAt(topic string, age time.Duration, n int) {
	client := kafka.NewClient(c.Cluster)
	s, err := client.Snapshot(c.t.Context())
	require.NoError(c.t, err)

	records := make([]recordbatch.Record, n)
	for i := range records {
		records[i].Timestamp = time.Now().Add(-age).UnixMilli()
	}
	b, err := recordbatch.Encode(kmsg.RecordBatch{ProducerID: -1, FirstSequence: -1}, records)
	require.NoError(c.t, err)

	_, err = client.Produce(c.t.Context(), c.Partition(topic, 0).Leader, s.Topic(topic), 0, b.Raw)
	require.NoError(c.t, err)
}

func TestGapEstimate(t *testing.T) {
	const clicks = "clicks"
	// steady writes 20,000 records for each minute of a period. The two durations say how long ago the period began and
	// ended.
	steady := func(c *sites, first, last time.Duration) {
		for age := first; age >= last; age -= time.Minute {
			c.produceAt(clicks, age, 20_000)
		}
	}
	const year = 365 * 24 * time.Hour

	tests := []struct {
		name  string
		write func(*sites)
		want  int64
	}{
		{name: "an empty topic gets the minimum", write: func(*sites) {}, want: minGap},
		{name: "old traffic does not count", write: func(c *sites) { steady(c, 10*time.Minute, 0) }, want: 200_000},
		{
			name:  "the gap grows with the age of the last replicated record",
			write: func(c *sites) { steady(c, 15*time.Minute, 5*time.Minute) },
			want:  800_000,
		},
		{
			name:  "a burst is not multiplied by the idle time after it",
			write: func(c *sites) { c.produceAt(clicks, 20*time.Hour, 60_000) },
			want:  400_000,
		},
		{name: "event times of last year", write: func(c *sites) { steady(c, year+3*time.Minute, year) }, want: 400_000},
		{name: "event times of next year", write: func(c *sites) { steady(c, 3*time.Minute-year, -year) }, want: 400_000},
		{
			name: "most of the recent traffic has expired",
			write: func(c *sites) {
				steady(c, 15*time.Minute, 7*time.Minute)
				c.Expire(clicks)
				steady(c, 6*time.Minute, 5*time.Minute)
			},
			want: 1_600_000,
		},
		{
			name: "an earlier gap does not count as traffic",
			write: func(c *sites) {
				c.killEast()
				c.run(elect(withGaps(state.GapRequest{allTopics: 50_000_000})))
				c.Start(east...)
				c.run(salvage)
			},
			want: minGap,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.CreateTopic(clicks, 1, []int32{1, 2, 3, 4})
				test.write(c)
				end := c.leaderEnd(clicks)
				c.killEast()

				plan := c.run(toWest(estimated)).GapPlan
				assert.Equal(c.t, recovery.TopicGap{Topic: clicks, Size: test.want, Source: recovery.GapEstimated}, plan.Topics[0])
				assert.Equal(c.t, end+test.want, c.leaderEnd(clicks))
			})
		})
	}
}

func TestGapPrecedence(t *testing.T) {
	tests := []struct {
		name    string
		stored  map[string]string
		request state.GapRequest
		// want lists the gaps of orders and of another topic.
		want [2]int64
	}{
		{name: "no gap by default"},
		{
			name:    "a flag requests a gap for one topic",
			request: state.GapRequest{orders: state.EstimatedGap},
			want:    [2]int64{minGap, 0},
		},
		{
			name:   "a stored setting requests a gap for one topic",
			stored: map[string]string{ordersGapKey: "70"},
			want:   [2]int64{70, 0},
		},
		{name: "a stored size grows with the traffic", stored: map[string]string{ordersGapKey: "3"}, want: [2]int64{24, 0}},
		{name: "a stored default", stored: map[string]string{gapKey: "70"}, want: [2]int64{70, 70}},
		{name: "a stored default turns gaps off", stored: map[string]string{gapKey: "-1"}},
		{
			name:    "a flag for all topics does not override a topic's stored opt-out",
			stored:  map[string]string{gapKey: "70", ordersGapKey: "-1"},
			request: state.GapRequest{allTopics: 90},
			want:    [2]int64{0, 90},
		},
		{
			name:    "a flag for one topic overrides its stored opt-out",
			stored:  map[string]string{gapKey: "70", ordersGapKey: "-1"},
			request: state.GapRequest{orders: state.EstimatedGap},
			want:    [2]int64{minGap, 70},
		},
		{
			name:    "a flag for all topics increases a stored size",
			stored:  map[string]string{ordersGapKey: "70"},
			request: state.GapRequest{allTopics: 90},
			want:    [2]int64{90, 90},
		},
		{
			name:    "a flag for all topics does not decrease a stored size",
			stored:  map[string]string{ordersGapKey: "70"},
			request: state.GapRequest{allTopics: 50},
			want:    [2]int64{70, 50},
		},
		{
			name:    "off overrides all stored values",
			stored:  map[string]string{gapKey: "70", ordersGapKey: "80"},
			request: state.GapRequest{allTopics: kafka.NoGap},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.CreateTopic("audit", 1, []int32{1, 2, 3, 4})
				for key, value := range test.stored {
					c.SetDefault(key, value)
				}
				before := c.settings()
				c.killEast()

				outcome := c.run(elect(withGaps(test.request))).GapOutcome
				assert.Equal(c.t, test.want, [2]int64{c.leaderEnd(orders) - 5, c.leaderEnd("audit")})
				assert.Equal(c.t, before, c.settings())
				assert.Len(c.t, outcome.Reusing, len(test.want)-len(lo.Without(test.want[:], 0)))
				assert.Equal(c.t, 2-len(outcome.Reusing), outcome.Written)
			})
		})
	}
}

func TestGapCostDoesNotGrowWithTheTopics(t *testing.T) {
	requestsFor := func(topics int) int32 {
		var requests atomic.Int32
		withSites(t, func(c *sites) {
			for i := range topics {
				c.CreateTopic(fmt.Sprint("topic-", i), 2, []int32{1, 2, 3, 4})
				c.Write(fmt.Sprint("topic-", i), 3)
			}
			c.killEast()

			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				switch req.(type) {
				case *kmsg.FetchRequest, *kmsg.ListOffsetsRequest:
					requests.Add(1)
				case *kmsg.ElectLeadersRequest:
					assert.NotContains(c.t, c.settings(), gapKey, "a default would reach other topics")
				}
				return nil
			})
			c.run(toWest(estimated))
		})
		return requests.Load()
	}
	assert.Equal(t, requestsFor(2), requestsFor(50))
}

func TestAResumedRunKeepsTheGapsOfTheKilledOne(t *testing.T) {
	kills := int32(0)
	for killed := true; killed; kills++ {
		withSites(t, func(c *sites) {
			c.CreateTopic("audit", 1, []int32{1, 2, 3, 4})
			c.SetDefault(gapKey, "70")
			c.killEast()

			killed = c.killAfter(kills+1, toWest(withGaps(state.GapRequest{"audit": kafka.NoGap})))
			c.run(toWest(fenced))

			require.EqualValues(c.t, 75, c.leaderEnd(orders))
			require.Zero(c.t, c.leaderEnd("audit"))
			require.Equal(c.t, map[string]string{"observer.racks": "east", gapKey: "70"}, c.settings())
		})
	}
	require.Greater(t, kills, int32(5))
}

func TestAResumedRunGivesNoGapToFurtherTopics(t *testing.T) {
	kills := int32(0)
	for killed := true; killed; kills++ {
		withSites(t, func(c *sites) {
			c.CreateTopic("audit", 1, []int32{1, 2, 3, 4})
			c.killEast()

			first := estimated
			first.Selection = []string{orders}
			killed = c.killAfter(kills+1, elect(first))
			c.run(toWest(fenced))

			require.EqualValues(c.t, 5+minGap, c.leaderEnd(orders))
			require.Zero(c.t, c.leaderEnd("audit"))
		})
	}
	require.Greater(t, kills, int32(3))
}

func TestAResumedRunTakesItsOwnGeneralSize(t *testing.T) {
	for _, earlier := range []int64{kafka.NoGap, 70} {
		withSites(t, func(c *sites) {
			c.killEast()
			options := withGaps(state.GapRequest{allTopics: earlier})
			options.Selection = []string{orders}
			c.killAfter(1, elect(options))
			require.EqualValues(c.t, kafka.None, c.Partition(orders, 0).Leader)

			options.Gaps = state.GapRequest{allTopics: 90}
			c.run(elect(options))
			assert.EqualValues(c.t, 95, c.leaderEnd(orders))
		})
	}
}

func TestGapSettingsOutliveAFailedRun(t *testing.T) {
	withSites(t, func(c *sites) {
		c.killEast()
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if _, isElection := req.(*kmsg.ElectLeadersRequest); isElection {
				// The command cannot know whether a failed request reached the controller, so it must keep the gap settings.
				return assert.AnError
			}
			return nil
		})
		_, err := c.try(elect(estimated))
		require.Error(c.t, err)
		assert.Contains(c.t, c.settings(), ordersGapKey)

		c.Intercept(nil)
		c.Start(east...)
		c.run(salvage)
		c.requireRecovered()
		assert.NotContains(c.t, c.settings(), ordersGapKey)
	})
}

func TestAPlannedGapThatIsMissingIsReported(t *testing.T) {
	withSites(t, func(c *sites) {
		c.killEast()
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if _, isElection := req.(*kmsg.ElectLeadersRequest); isElection {
				c.SetDefault(ordersGapKey, "-1")
			}
			return nil
		})

		reusing := []recovery.Resumption{{PartitionID: orders0, ResumeFrom: 5}}
		assert.Equal(c.t, recovery.GapOutcome{Reusing: reusing}, c.run(toWest(estimated)).GapOutcome)
		assert.Equal(c.t, "-1", c.settings()[ordersGapKey], "somebody else's value stays")
	})
}

func TestASecondElectionEndsBeyondTheFirstGap(t *testing.T) {
	withSites(t, func(c *sites) {
		c.Kill(4)
		c.loseEastWith(4)
		c.run(toWest(withGaps(state.GapRequest{allTopics: 5_000_000})))
		c.write(7)
		used := c.leaderEnd(orders)

		c.Kill(3)
		c.Start(4)
		require.EqualValues(c.t, 5, c.LogEnd(orders, 0, 4))
		reverting := estimated
		reverting.Revert = true
		c.run(elect(reverting))
		assert.Greater(c.t, c.leaderEnd(orders), used)

		c.Start(1, 2, 3)
		assert.Equal(c.t, state.OffsetCheck{Covered: 1}, c.status().Recovery.Offsets)
	})
}

func TestTheGapIsCheckedWhenEastReturns(t *testing.T) {
	reused := func(from, until int64) state.OffsetCheck {
		offsets := kafka.OffsetRange{From: from, Until: until}
		return state.OffsetCheck{Reused: []state.ReusedOffsets{{PartitionID: orders0, OffsetRange: offsets}}}
	}
	tests := []struct {
		name    string
		size    int64
		expired bool
		want    state.OffsetCheck
	}{
		{name: "exactly large enough", size: 4, want: state.OffsetCheck{Covered: 1}},
		{name: "one offset short", size: 3, want: reused(8, 9)},
		{name: "no gap", size: kafka.NoGap, want: reused(5, 9)},
		{
			name:    "the gap has expired",
			size:    2,
			expired: true,
			want: state.OffsetCheck{
				Unchecked: []kafka.PartitionID{orders0},
			},
		},
	}
	// After a failover, the brokers in east return as observers, and keep their diverged logs. After "failover
	// --elect-only", they are still full replicas, so they copy the lost records to files and truncate their logs.
	commands := map[string]func(recovery.ElectionOptions) command{"failover": toWest, "elect": elect}
	for _, test := range tests {
		for name, election := range commands {
			t.Run(test.name+"/"+name, func(t *testing.T) {
				withSites(t, func(c *sites) {
					c.SetDefault("observer.promotion", "under-min-isr")
					c.loseEastWith(4)
					c.run(election(withGaps(state.GapRequest{allTopics: test.size})))
					c.write(6)
					c.Start(east...)
					if test.expired {
						c.Expire(orders)
					}

					assert.Equal(c.t, test.want, c.status().Recovery.Offsets)
					assert.Equal(c.t, test.want, c.run(planSalvage).Offsets)
				})
			})
		}
	}
}

func TestReadersAreRewoundUnlessAGapIsKnownToCoverTheLoss(t *testing.T) {
	eastReturns := func(c *sites) {
		c.Start(east...)
		c.run(salvage)
	}
	tests := []struct {
		name    string
		options recovery.ElectionOptions
		finish  func(*sites)
		want    bool
	}{
		{name: "a gap", options: estimated, finish: eastReturns},
		{name: "no gap", options: fenced, finish: eastReturns, want: true},
		{name: "east is written off", options: fenced, finish: func(c *sites) { c.run(writeOff) }, want: true},
		{
			name:    "the leader's log expires before east returns",
			options: fenced,
			want:    true,
			finish: func(c *sites) {
				c.Expire(orders)
				eastReturns(c)
			},
		},
		{
			name:    "the leader's log expires afterwards",
			options: fenced,
			want:    true,
			finish: func(c *sites) {
				c.Start(east...)
				c.Expire(orders)
				require.Equal(c.t, []kafka.PartitionID{orders0}, c.run(salvage).Offsets.Unchecked)
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.loseEastWith(4)
				c.run(toWest(test.options))
				c.write(6)
				test.finish(c)

				assert.Equal(c.t, test.want, len(c.report().Resume[orders]) > 0)
			})
		})
	}
}

func TestACleanElectionOfAShortLeaderReusesOffsets(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault(gapKey, "70")
		c.loseTail(3)

		want := state.ReusedOffsets{PartitionID: orders0, OffsetRange: kafka.OffsetRange{From: 2, Until: 5}}
		assert.Equal(c.t, []state.ReusedOffsets{want}, c.status().Recovery.Offsets.Reused)
	})
}

func TestAGapHasNoRecords(t *testing.T) {
	for name, written := range map[string]int{"only markers": 0, "new records": 7} {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.SetTopicConfig(orders, "min.insync.replicas", "1")
				c.loseEastWith(4)
				// Pause both brokers, because either broker may become the follower.
				c.PauseTopics(3, orders)
				c.PauseTopics(4, orders)
				c.run(toWest(estimated))
				c.write(written)
				c.Start(1)

				s, err := kafka.NewClient(c.Cluster).Inspect(c.t.Context())
				require.NoError(c.t, err)
				want := kafka.Known(int64(written))
				follower := map[int32]int{3: 4, 4: 3}[c.Partition(orders, 0).Leader]
				assert.Equal(c.t, want, status.Lag(s, []string{orders})[follower-1].Behind)

				diverged := c.run(planSalvage).Diverged
				require.Len(c.t, diverged, 1)
				assert.Equal(c.t, want, diverged[0].OnlyLeader)
				assert.Equal(c.t, kafka.Known[int64](4), diverged[0].OnlyObserver)
			})
		})
	}
}

// To find a transaction's outcome, the failover searches backwards for the producer's previous commit or abort marker.
// The search must find that marker even if a large offset gap lies in between.
func TestATransactionIsIdentifiedAcrossAnEarlierGap(t *testing.T) {
	withSites(t, func(c *sites) {
		c.leadInWest(fakekafka.TransactionsTopic) // so that the producer keeps its epoch
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "before"}))
		require.NoError(c.t, producer.Abort())
		c.killEast()
		c.run(elect(withGaps(state.GapRequest{allTopics: 50_000_000})))
		c.Start(east...)
		c.run(salvage)

		cut := segment.Record{Value: "cut"}
		require.NoError(c.t, producer.Send(orders, 0, cut))
		c.lagOn(orders)
		require.NoError(c.t, producer.Commit())
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "after"}))
		require.NoError(c.t, producer.Abort())
		c.killEast()

		c.run(toWest(fenced))
		assert.Contains(c.t, c.committed(), cut)
	})
}

func TestSalvageRewindsGroupsAfterAGapThatWasTooSmall(t *testing.T) {
	withSites(t, func(c *sites) {
		member := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}, NoEpochs: true})
		member.Poll()
		c.lagOn(orders)
		c.write(4)
		require.Len(c.t, member.Poll(), 4)
		require.NoError(c.t, member.Commit())

		c.killEast()
		c.run(toWest(withGaps(state.GapRequest{allTopics: 2})))
		written := c.Write(orders, 6)
		require.Len(c.t, member.Poll(), 4, "the group skips two records")
		require.NoError(c.t, member.Commit())

		c.Start(east...)
		c.run(salvageWith(rewindBilling))
		assert.Subset(c.t, recordsOf(member.Poll()), written)
	})
}

func TestACommitThatIsMovedOutOfAGapIsReported(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 8, 0))
		c.loseEastWith(4)

		c.run(toWest(estimated))

		reported := 0
		for _, event := range c.events {
			if repaired, isRepair := event.(recovery.GroupsRepaired); isRepair {
				reported += len(repaired.Changes)
			}
		}
		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
		assert.Equal(c.t, 1, reported)
	})
}
