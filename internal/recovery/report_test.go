package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records.
//
// CommitOffset takes a group, topic, partition, offset and leader epoch. Truncate takes a topic, partition, broker and
// offset.

func TestTheReportFollowsARecovery(t *testing.T) {
	withSites(t, func(c *sites) {
		lost := kafka.OffsetRange{From: 5, Until: 8}
		c.failOverLosing(func() { c.write(3) }, orders)
		assert.Equal(c.t, east, c.report().Awaited)

		c.Start(east...)
		require.Len(c.t, c.report().Unexported, 2)
		assert.Equal(c.t, lost, c.report().Unexported[0].OffsetRange)

		result := c.run(salvageAll)
		c.requireRecovered()
		assert.Len(c.t, c.committed(), 5, "a salvage writes no record")
		want := export.Summary{PartitionID: orders0, OffsetRange: lost, Counts: export.Counts{Records: 3}}
		assert.Equal(c.t, []export.Summary{want}, result.Report.Exports[0].Partitions)
		assert.Equal(c.t, state.Offsets{orders: {0: 5}}, result.Report.Resume)
		assert.Equal(c.t, result.Report, c.report())

		c.loseInWest()
		assert.Empty(c.t, c.report().Exports, "the next recovery replaces the report")
	})
}

func TestTheReportShowsALossBeforeAnyCommand(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(2)
		assert.Equal(c.t, state.Waiting, c.report().Phase)
		assert.Len(c.t, c.report().Unexported, 2)
		assert.Equal(c.t, state.Offsets{orders: {0: 3}}, c.report().Resume)
	})
}

func TestBrokersThatReturnOneByOneLeaveOneExport(t *testing.T) {
	for _, returning := range [][]int32{{1, 2}, {2, 1}} {
		withSites(t, func(c *sites) {
			c.failOverLosing(func() {
				c.write(1)
				c.write(2)
			}, orders)
			c.Truncate(orders, 0, 2, 6)

			for _, broker := range returning {
				c.Start(broker)
				c.run(salvageAll)
			}
			assert.Len(c.t, c.report().Exports, 1)
			c.requireRecovered()
		})
	}
}

func TestADamagedReportPreventsNoRecovery(t *testing.T) {
	withSites(t, func(c *sites) {
		c.failOverLosing(func() { c.write(3) }, orders)
		c.SetDefault("observer.note.report.0", "damaged")
		c.Start(east...)
		assert.True(c.t, c.run(salvageAll).Report.Partial)
		c.requireRecovered()
	})
}

func TestThePlanWarnsOfAnEarlierRecoveryInTheDirectory(t *testing.T) {
	withSites(t, func(c *sites) {
		for i, lose := range []func(...string){c.loseInEast, c.loseInWest} {
			lose("a=1")
			c.run(salvageIn("shared"))
			assert.Equal(c.t, i > 0, c.events[1].(*salvage.Plan).Records.ReusesDir)
			assert.EqualValues(c.t, i+1, c.report().Exports[0].Partitions[0].Records)
		}
	})
}

// The report lists a group whose offset commit was lost. Salvage does not commit that offset again.
func TestALostCommitIsNamedAndNotRestored(t *testing.T) {
	withSites(t, func(c *sites) {
		c.failOverLosing(func() { require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1)) }, fakekafka.OffsetsTopic)
		c.recreateOrders()
		c.write(9)
		c.Start(east...)
		c.run(salvageAll)

		assert.Negative(c.t, c.CommittedOffset("billing", orders, 0))
		assert.Equal(c.t, []string{"billing"}, c.report().LostCommits)
	})
}

func TestReadersThatRememberLostRecordsMustRestart(t *testing.T) {
	for topic, kind := range map[string]store.ActionKind{
		"connect-offsets": store.RestartConnect,
		"_schemas":        store.CheckSchemas,
		"any-other-name":  store.RestartCaches,
	} {
		withSites(t, func(c *sites) {
			c.CreateTopic(topic, 1, []int32{1, 2, 3, 4})
			c.SetTopicConfig(topic, "cleanup.policy", "compact")
			result := c.failOverLosing(func() { c.Write(topic, 1) }, topic)

			assert.Contains(c.t, result.ApplicationsAtRisk, store.Action{Kind: kind, Subjects: []string{topic}})
			c.Start(east...)
			assert.Equal(c.t, result.ApplicationsAtRisk, c.run(salvageAll).Report.Applications)
		})
	}
}

// The failover aborts a transaction whose outcome it cannot determine. The records must be exported and reported.
func TestATransactionThatIsAbortedInDoubtIsKept(t *testing.T) {
	withSites(t, func(c *sites) {
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		c.lagOn(fakekafka.TransactionsTopic)
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "committed"}))
		c.failOverLosing(func() { require.NoError(c.t, producer.Commit()) }, orders)

		c.run(writeOff)

		assert.Len(c.t, c.report().InDoubt, 1)
		assert.Equal(c.t, []segment.Record{{Value: "committed"}}, c.exported(orders, export.Undecided))
	})
}

func TestAnotherExportOfSalvagedRecordsIsNoNewLoss(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(salvageAll)

		files, err := export.FindSaved(c.t.Context(), c.Mount(1, c.t.TempDir()), func(export.Origin) bool { return true })
		require.NoError(c.t, err)
		again, err := export.FromFiles(c.t.Context(), files, "again")
		require.NoError(c.t, err)
		require.NotEmpty(c.t, again.Segments)

		c.forbidChanges()
		c.run(salvageIn("again"))
	})
}
