package recovery_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/segment"
)

func decide(d recovery.Decisions) command { return salvageWith(recovery.SalvageOptions{Decisions: d}) }

func (c *sites) snapshot() *kafka.Snapshot {
	s, err := kafka.NewClient(c.Cluster).Inspect(c.t.Context())
	require.NoError(c.t, err)
	return s
}

// row returns what the incident report says about a topic.
func (c *sites) row(topic string) state.TopicReport {
	c.t.Helper()
	report, err := state.NewReport(c.snapshot())
	require.NoError(c.t, err)

	row, found := lo.Find(report.Topics, func(row state.TopicReport) bool { return row.Topic == topic })
	require.True(c.t, found, "the report has no row for %s", topic)
	return row
}

// failOverLosing fails over to west, which has missed what write does to the topics.
func (c *sites) failOverLosing(write func(), topics ...string) outcome {
	c.lagOn(topics...)
	write()
	c.killEast()
	return c.run(toWest(fenced))
}

// put writes records such as "a=1" to orders, each in a batch of its own.
func (c *sites) put(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		require.NoError(c.t, c.Produce(orders, 0, segment.Record{Key: key, Value: value}))
	}
}

func (c *sites) valueOf(key string) string {
	return lo.KeyBy(c.committed(), func(r segment.Record) string { return r.Key })[key].Value
}

func TestSalvageWritesNoRecordAndWaitsForTheOwner(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault(ordersGapKey, "100000")
		require.NoError(c.t, c.CommitOffset("behind", orders, 0, 5, -1))
		c.failOverLosing(func() {
			c.write(3)
			require.NoError(c.t, c.CommitOffset("billing", orders, 0, 7, -1))
		}, orders)
		assert.Equal(c.t, state.AwaitsSalvage, c.row(orders).Decision)

		c.Start(east...)
		assert.Nil(c.t, c.run(secure).Recovery)
		assert.Len(c.t, c.committed(), 5)
		assert.Equal(c.t, status.Degraded, c.status().Verdict)
		assert.Equal(c.t, []string{orders}, c.status().Undecided)

		row := c.row(orders)
		assert.Equal(c.t, exactly(3), row.Loss, "two replicas had the same three records")
		assert.Equal(c.t, kafka.OffsetRange{From: 5, Until: 8}, row.Tails[0].OffsetRange)
		assert.Equal(c.t, kafka.OffsetRange{From: 5, Until: 5 + minGap}, row.Gaps[0].OffsetRange)
		assert.Equal(c.t, []string{"billing"}, row.Groups)

		_, err := operate.PlanSwitchover(c.snapshot(), []string{"east"}, operate.TopicSelection{Named: []string{orders}})
		require.NoError(c.t, err, "an open decision does not block the failback")

		c.run(decide(recovery.Decisions{Keep: []string{orders}}))
		assert.Equal(c.t, status.OK, c.status().Verdict)
		assert.Equal(c.t, state.Kept, c.row(orders).Decision)

		c.run(salvage)
		assert.Len(c.t, c.committed(), 5, "the wildcard leaves a decided topic alone")

		c.run(decide(recovery.Decisions{Replay: []string{orders}}))
		c.requireRecovered()
		assert.Equal(c.t, state.Replayed, c.row(orders).Decision)
	})
}

func TestACopyHasTheOriginalOffsetsOnce(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("side", 1, 1, 2, 3, 4)
		c.failOverLosing(func() { c.put("a=1", "a=1") }, orders)
		c.Start(east...)

		for range 2 {
			c.run(decide(recovery.Decisions{Copy: map[string]string{orders: "side"}}))
		}
		assert.Len(c.t, c.committed(), 5)
		assert.Equal(c.t, state.Copied, c.row(orders).Decision)

		log, err := kafka.NewClient(c.Cluster).OpenLog(c.t.Context(), c.snapshot().Topic("side"), 0, 3)
		require.NoError(c.t, err)

		var offsets []string
		require.NoError(c.t, log.Read(c.t.Context(), 0, log.End, func(b recordbatch.Batch) error {
			records, err := b.Records()
			for _, r := range records {
				if h, found := lo.Find(r.Headers, func(h kmsg.Header) bool { return h.Key == export.OffsetHeader }); found {
					offsets = append(offsets, string(h.Value))
				}
			}
			return err
		}))
		assert.Equal(c.t, []string{"5", "6"}, offsets)
	})
}

func TestOnlyPlainTopicsAreReplayedWithoutAnOverride(t *testing.T) {
	tests := []struct {
		name, topic, policy string
		kind                export.Kind
	}{
		{name: "change data", topic: "rows", policy: "compact", kind: export.Compacted},
		{name: "a state store", topic: "app-counts-changelog", policy: "compact", kind: export.Streams},
		{name: "derived, but not compacted", topic: "app-by-user-repartition", policy: "delete", kind: export.Streams},
		{name: "a connector's position", topic: "connect-offsets", policy: "compact", kind: export.Connect},
		{name: "internal, but writable", topic: "__remote_log_metadata", policy: "delete", kind: export.Internal},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.CreateTopic(test.topic, 1, 1, 2, 3, 4)
				c.SetTopicConfig(test.topic, "cleanup.policy", test.policy)
				assert.Equal(c.t, test.kind, export.KindOf(c.snapshot().Topic(test.topic)))
				c.failOverLosing(func() { c.Write(test.topic, 2) }, test.topic)
				c.Start(east...)

				_, err := c.try(decide(recovery.Decisions{Replay: []string{test.topic}}))
				assert.Equal(c.t, errkind.Refused, errkind.Of(err))

				c.run(decide(recovery.Decisions{Replay: []string{recovery.AllUndecided}}))
				assert.Empty(c.t, c.Records(test.topic, 0, 3))

				c.run(salvage)
				want := 2
				if test.kind.IsManaged() {
					want = 0
				}
				assert.Len(c.t, c.Records(test.topic, 0, 3), want)
			})
		})
	}
}

func TestAStreamsApplicationIsNamedEvenIfNewerValuesHideItsLoss(t *testing.T) {
	withSites(t, func(c *sites) {
		const changelog = "app-counts-changelog"
		count := func(n string) { require.NoError(c.t, c.Produce(changelog, 0, segment.Record{Key: "k", Value: n})) }
		reset := state.Action{Kind: state.ResetStreams, Subjects: []string{"app"}}

		c.CreateTopic(changelog, 1, 1, 2, 3, 4)
		c.SetTopicConfig(changelog, "cleanup.policy", "compact")
		require.NoError(c.t, c.CommitOffset("app", orders, 0, 5, -1))
		assert.Contains(c.t, c.failOverLosing(func() { count("110") }, changelog).ApplicationsAtRisk, reset)

		count("101")
		c.Start(east...)
		c.run(secure)
		assert.Contains(c.t, c.row(changelog).Actions, reset)
		assert.Empty(c.t, c.status().Undecided, "a changelog is never replayed")
	})
}

func TestAStaggeredReturnReplaysNothingTwice(t *testing.T) {
	for _, policy := range []string{"compact", "delete"} {
		t.Run(policy, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.SetTopicConfig(orders, "cleanup.policy", policy)
				c.failOverLosing(func() { c.put("a=1", "b=1", "a=2", "b=2") }, orders)
				c.Start(1)
				c.run(salvage)
				require.Equal(c.t, "2", c.valueOf("a"))

				if policy == "compact" {
					c.Compact(orders)
				} else {
					c.Expire(orders)
				}
				cleaned := c.committed()
				require.Less(c.t, len(cleaned), 9)

				c.Start(2)
				c.run(decide(recovery.Decisions{ForceReplay: []string{orders}}))
				assert.Equal(c.t, cleaned, c.committed())
			})
		})
	}
}

func TestALongOutageRevivesNoDeletedKey(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("rows", 1, 1, 2, 3, 4)
		c.Write("rows", 2)
		for _, topic := range []string{orders, "rows"} {
			c.SetTopicConfig(topic, "cleanup.policy", "compact")
			c.SetTopicConfig(topic, "delete.retention.ms", "60000")
		}
		c.failOverLosing(func() { c.put("a=1") }, orders)
		c.put("b=1", "b=2")
		c.Compact(orders)
		time.Sleep(2 * time.Minute)
		c.Start(east...)

		rows := operate.TopicSelection{Named: []string{"rows"}}
		_, err := operate.PlanSwitchover(c.snapshot(), []string{"east"}, rows)
		assert.Equal(c.t, errkind.Refused, errkind.Of(err), "rows has lost nothing, but east may have missed tombstones")

		fewest := 4
		c.AfterChange(func() { fewest = min(fewest, len(c.Partition(orders, 0).Replicas)) })
		assert.Len(c.t, c.run(secure).Copies, 4)
		c.AfterChange(nil)
		assert.Equal(c.t, 3, fewest, "one replica at a time")

		_, err = operate.PlanSwitchover(c.snapshot(), []string{"east"}, rows)
		require.NoError(c.t, err)

		_, err = c.try(salvage)
		require.ErrorIs(c.t, err, export.ErrTombstonesExpired)
		assert.Empty(c.t, c.valueOf("a"))
	})
}

func TestAGroupThatCannotBeRewoundHoldsUpNothing(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.write(3)
		for _, group := range []string{"billing", "stubborn"} {
			require.NoError(c.t, c.CommitOffset(group, orders, 0, 8, -1))
		}
		c.killEast()

		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if commit, is := req.(*kmsg.OffsetCommitRequest); is && commit.Group == "stubborn" {
				assert.GreaterOrEqual(c.t, c.Partition(orders, 0).Leader, int32(3), "elections come first")
				return kerr.UnknownMemberID
			}
			return nil
		})
		result := c.run(toWest(fenced))
		c.Intercept(nil)
		assert.Contains(c.t, result.FailedGroups, "stubborn")
		assert.True(c.t, result.Recovery.Groups)
		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))

		c.write(4)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 9, -1))
		c.run(secure)
		assert.EqualValues(c.t, 5, c.CommittedOffset("stubborn", orders, 0))
		assert.EqualValues(c.t, 9, c.CommittedOffset("billing", orders, 0), "no group is rewound twice")
	})
}

func TestRetentionCausesNoRewindAndHidesNoLoss(t *testing.T) {
	withSites(t, func(c *sites) {
		c.failOverLosing(func() {
			c.write(2)
			c.Expire(orders)
			c.write(1)
		}, orders)
		c.write(2)
		c.Expire(orders)
		c.write(2)
		end := c.LogEnd(orders, 0, 3)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, end, -1))

		c.Start(east...)
		c.run(secure)
		assert.Equal(c.t, end, c.CommittedOffset("billing", orders, 0))

		expired := c.row(orders).Unrecovered
		require.Len(c.t, expired, 1)
		assert.Equal(c.t, state.Expired, expired[0].Reason)
		assert.EqualValues(c.t, 5, expired[0].From)
		assert.Equal(c.t, status.Degraded, c.status().Verdict)
	})
}

func TestAnUnreadableTopicCanBeWrittenOffAlone(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("audit", 1, 1, 2, 3, 4)
		c.failOverLosing(func() {
			c.write(2)
			c.Write("audit", 2)
		}, orders, "audit")
		c.Start(east...)

		audit := c.snapshot().Topic("audit")
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			fetch, is := req.(*kmsg.FetchRequest)
			readsRecords := is && fetch.Topics[0].Partitions[0].PartitionMaxBytes > 1024 // and does not just compare epochs
			if readsRecords && slices.Contains(east, broker) && fetch.Topics[0].TopicID == audit.ID {
				return kerr.CorruptMessage
			}
			return nil
		})

		result, err := c.try(salvage)
		require.Error(c.t, err)
		assert.Equal(c.t, []string{"audit"}, lo.Map(result.Problems, func(p recovery.Problem, _ int) string {
			return p.Topic
		}))
		assert.Equal(c.t, unknown, result.Incident[0].Loss)
		assert.Equal(c.t, unknown, c.row("audit").Loss)
		for _, event := range c.events {
			if exported, is := event.(recovery.Exported); is {
				assert.Equal(c.t, 1, exported.Failed)
			}
		}
		assert.Len(c.t, c.Records("audit", 0, 1), 2, "what is not exported stays on its replica")
		assert.ElementsMatch(c.t, c.acknowledged, c.committed())

		c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{Selection: []string{"audit"}}, WriteOff: true}))
		c.Intercept(nil)
		c.requireRecovered()
		assert.Equal(c.t, state.WrittenOff, c.row("audit").Unrecovered[0].Reason)
	})
}
