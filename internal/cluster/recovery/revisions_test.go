package recovery_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// This file tests decisions that are repeated, revised or interrupted, or that follow an earlier incident.

var (
	keepOrders   = decide(recovery.Decisions{Keep: []string{orders}})
	replayOrders = decide(recovery.Decisions{Replay: []string{orders}})
	copyOrders   = decide(recovery.Decisions{Copy: map[string]string{orders: "side"}})
	replayOrKeep = decide(recovery.Decisions{
		Replay: []string{recovery.AllUndecided},
		Keep:   []string{recovery.AllUndecided},
	})
)

func secureIn(dir string) command {
	return salvageWith(recovery.SalvageOptions{Options: recovery.Options{ExportDir: dir}})
}

// loseInEast is an incident that loses the given records of orders, up to the return of the site.
func (c *sites) loseInEast(pairs ...string) {
	c.failOverLosing(func() { c.put(pairs...) }, orders)
	c.Start(east...)
}

// loseInWest is a second incident, in the other direction.
func (c *sites) loseInWest(pairs ...string) {
	c.Pause(east...)
	c.put(pairs...)
	c.Kill(3, 4)
	c.Resume(east...)

	c.run(func(ctx context.Context, k *kafka.Client, s *kafka.Snapshot, op recovery.Operator) (recovery.Result, error) {
		return recovery.Failover(ctx, k, s, []string{"east"}, fenced, op)
	})
	c.Start(3, 4)
}

func (c *sites) recreateOrders() {
	c.DeleteTopic(orders)
	c.CreateTopic(orders, 1, 3, 4, 1, 2)
	c.write(1)
}

func TestAReplayLeavesWhatAnEarlierIncidentKept(t *testing.T) {
	for name, lost := range map[string][]string{"with a new loss": {"b=1"}, "without one": nil} {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.loseInEast("a=1")
				c.run(keepOrders)
				c.loseInWest(lost...)

				c.run(replayOrders)
				assert.Len(c.t, c.run(replayOrders).NothingToDecide, 1-len(lost))
				assert.Empty(c.t, c.valueOf("a"))
				assert.Len(c.t, c.committed(), 5+len(lost))
			})
		})
	}
}

func TestADecisionNeedsNoExportOfAnEarlierIncident(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secureIn("first"))
		c.run(keepOrders)
		c.loseInWest("b=1")
		c.run(secure)
		require.NoError(c.t, os.RemoveAll("first"))

		c.run(replayOrders)
		assert.Equal(c.t, "1", c.valueOf("b"))
		assert.Empty(c.t, c.status().Undecided)
	})
}

func TestAReplayLeavesTheKeptLossOfAnEarlierTopic(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secure)
		c.recreateOrders()
		c.loseInWest("b=1")
		c.run(keepOrders)

		c.run(replayOrders)
		assert.Empty(c.t, c.valueOf("a"))
		assert.Equal(c.t, "1", c.valueOf("b"))
	})
}

func TestWildcardsKeepTheLossOfAnEarlierTopic(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secure)
		c.recreateOrders()

		c.run(replayOrKeep)
		assert.Equal(c.t, state.Kept, c.row(orders).Decision)
	})
}

func TestWildcardsDoNotKeepATopicOfUnknownKind(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secure)

		s := c.snapshot()
		s.Topic(orders).MinISR = kafka.Value[int32]{}
		_, err := replayOrKeep(c.t.Context(), kafka.NewClient(c.Cluster), s, c)
		assert.Equal(c.t, errkind.Refused, errkind.Of(err))
		assert.Equal(c.t, state.Undecided, c.row(orders).Decision)
	})
}

func TestACopyDoesNotEraseTheProgressOfAReplay(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("side", 1, 1, 2, 3, 4)
		c.loseInEast("a=1")
		c.run(replayOrders)

		c.run(copyOrders)
		require.Empty(c.t, c.Records("side", 0, 3))
		assert.Equal(c.t, state.Replayed, c.row(orders).Decision)

		c.Expire(orders)
		c.run(replayOrders)
		assert.Empty(c.t, c.committed())
	})
}

func TestASideTopicMustRetainTheCopies(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("side", 1, 1, 2, 3, 4)
		c.loseInEast("a=1")
		c.run(secure)
		time.Sleep(8 * 24 * time.Hour)

		_, err := c.try(copyOrders)
		require.Error(c.t, err)
		assert.Equal(c.t, state.Undecided, c.row(orders).Decision)

		c.SetTopicConfig("side", "retention.ms", "-1")
		c.run(copyOrders)
		assert.Len(c.t, c.Records("side", 0, 3), 1)
	})
}

func TestADecisionStaysWithinTheSelection(t *testing.T) {
	first := recovery.Options{Selection: []string{"orders:0"}}
	decisions := map[string]recovery.Decisions{"keep": {Keep: []string{orders}}, "replay": {Replay: []string{orders}}}

	for name, d := range decisions {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.AddPartitions(orders, []int32{1, 2, 3, 4})
				c.failOverLosing(func() {
					c.put("a=1")
					require.NoError(c.t, c.Produce(orders, 1, segment.Record{Key: "b"}))
				}, orders)
				c.Start(east...)
				c.run(secure)

				c.run(salvageWith(recovery.SalvageOptions{Options: first, Decisions: d}))
				assert.NotEmpty(c.t, c.row(orders).Tails[0].Decision)
				assert.Empty(c.t, c.row(orders).Tails[1].Decision)
			})
		})
	}
}

func TestATopicsNameSelectsNoPartitionOfAnotherTopic(t *testing.T) {
	withSites(t, func(c *sites) {
		const successor = orders + "-0"
		c.CreateTopic(successor, 1, 1, 2, 3, 4)
		c.killEast()

		c.run(elect(recovery.ElectionOptions{Options: recovery.Options{Selection: []string{successor}}, Fenced: true}))
		s := c.snapshot()
		assert.Positive(c.t, s.Topic(successor).Partitions[0].Leader)
		assert.Negative(c.t, s.Topic(orders).Partitions[0].Leader)
	})
}

func TestAFailedReplayAcknowledgesNothing(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secureIn("first"))

		store, err := state.Open(kafka.NewClient(c.Cluster), c.snapshot())
		require.NoError(c.t, err)
		store.Incident.Sorted()[0].AddPublished(state.Range{})
		require.NoError(c.t, store.Close(c.t.Context()))
		require.NoError(c.t, os.Rename("first", "moved"))

		_, err = c.try(replayOrders)
		require.Error(c.t, err)
		assert.True(c.t, c.row(orders).Unacknowledged)

		c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{ExportDir: "moved"}, Decisions: replayAll}))
		assert.Equal(c.t, state.Replayed, c.row(orders).Decision)
	})
}

func TestAnInterruptedDecisionIsFinishedByRepeatingIt(t *testing.T) {
	topic := strings.Repeat("long", 60)
	decisions := map[string]recovery.Decisions{
		topic:  {Replay: []string{topic}},
		"side": {Copy: map[string]string{topic: "side"}},
	}

	for target, d := range decisions {
		for kills := int32(1); kills > 0; {
			withSites(t, func(c *sites) {
				c.CreateTopic(topic, 1, 1, 2, 3, 4)
				c.CreateTopic("side", 1, 1, 2, 3, 4)
				c.failOverLosing(func() {
					c.Write(topic, 1)
					c.Write(topic, 1)
				}, topic)
				c.Start(east...)
				c.run(secure)

				if c.killAfter(kills, decide(d)) {
					kills++
				} else {
					kills = 0
				}
				c.run(decide(d))
				assert.Len(c.t, c.Records(target, 0, 3), 2)
				c.requireRecovered()
			})
		}
	}
}

func TestAnInterruptedReportRewindsNoGroupAgain(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		c.loseTail(3)
		c.write(4)

		var rewound, killed atomic.Bool
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			rewound.CompareAndSwap(false, req.Key() == kmsg.OffsetCommit.Int16())
			killed.CompareAndSwap(false, rewound.Load() && req.Key() == kmsg.Fetch.Int16())
			if killed.Load() {
				return syscall.ECONNRESET
			}
			return nil
		})
		_, err := c.try(secure)
		c.Intercept(nil)
		require.Error(c.t, err)
		require.EqualValues(c.t, 2, c.CommittedOffset("billing", orders, 0))

		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 6, -1))
		c.run(secure)
		assert.EqualValues(c.t, 6, c.CommittedOffset("billing", orders, 0))
	})
}

func TestTheReportIsNotRewrittenForEachTopic(t *testing.T) {
	withSites(t, func(c *sites) {
		topics := lo.Times(20, func(i int) string { return fmt.Sprint("topic", i) })
		for _, topic := range topics {
			c.CreateTopic(topic, 1, 1, 2, 3, 4)
		}
		c.failOverLosing(func() {
			for _, topic := range topics {
				c.Write(topic, 1)
			}
		}, topics...)
		c.Start(east...)
		c.run(secure)

		var writes atomic.Int32
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) && req.Key() != kmsg.Produce.Int16() {
				writes.Add(1)
			}
			return nil
		})
		assert.Len(c.t, c.run(salvage).Replays, len(topics))
		assert.Less(c.t, int(writes.Load()), len(topics)/2)
	})
}

func TestAnUncommittedTransactionDoesNotEndTheProgressOfAReplay(t *testing.T) {
	withSites(t, func(c *sites) {
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		c.failOverLosing(func() {
			require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "open"}))
			c.put("a=1")
		}, orders)
		c.Start(east...)
		c.run(replayOrders)
		require.Len(c.t, c.committed(), 6)

		c.Expire(orders)
		c.put("b=1")
		c.loseInWest("c=1")
		c.run(salvage)
		assert.Equal(c.t, []segment.Record{{Key: "b", Value: "1"}, {Key: "c", Value: "1"}}, c.committed())
	})
}

func TestProgressDoesNotCoverATransactionThatWasLeftOut(t *testing.T) {
	withSites(t, func(c *sites) {
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		c.failOverLosing(func() {
			require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "open"}))
			c.put("a=1")
		}, orders)
		c.Start(east...)
		c.run(secureIn("first"))
		c.run(replayOrders)
		c.Expire(orders)

		exported, err := operate.OpenExport("first", []string{orders})
		require.NoError(c.t, err)

		known := state.KnownTails(new(c.row(orders).TopicLoss))
		evidence := export.Evidence{Reconsider: known, Known: known}
		results, err := exported.Survey(c.t.Context(), kafka.NewClient(c.Cluster), c.snapshot(), evidence, 0)
		require.NoError(c.t, err)
		assert.EqualValues(c.t, 1, results[0].Open, "it must not count as present")
	})
}

func TestTailsOfDifferentLengthAreWrittenOnce(t *testing.T) {
	for target, decision := range map[string]command{orders: replayOrders, "side": copyOrders} {
		for _, returning := range [][]int32{{1, 2}, {2, 1}} {
			withSites(t, func(c *sites) {
				c.CreateTopic("side", 1, 1, 2, 3, 4)
				before := c.Records(target, 0, 3)
				c.failOverLosing(func() { c.put("a=1", "b=1", "c=1") }, orders)
				c.Truncate(orders, 0, 2, 6)

				for _, broker := range returning {
					c.Start(broker)
					c.run(decision)
				}
				assert.Len(c.t, c.Records(target, 0, 3), len(before)+3)
				assert.Empty(c.t, c.status().Undecided)
			})
		}
	}
}

func TestAReplayInACompactedTopicIsNotRefusedForAnEarlierIncident(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetTopicConfig(orders, "cleanup.policy", "compact")
		c.loseInEast("a=1")
		c.run(keepOrders)
		time.Sleep(48 * time.Hour)
		c.put("b=1", "b=2")
		c.Compact(orders)

		c.loseInWest("c=1")
		c.run(salvage)
		assert.Equal(c.t, "1", c.valueOf("c"))
	})
}

func TestARecentDecisionOutlivesTheFirstIncidentOfItsTopic(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(keepOrders)
		time.Sleep(6 * 24 * time.Hour)
		c.loseInWest("b=1")
		c.run(keepOrders)
		time.Sleep(2 * 24 * time.Hour)

		c.loseInEast()
		assert.Equal(c.t, map[int]state.Loss{2: exactly(1)}, c.losses(orders))
	})
}
