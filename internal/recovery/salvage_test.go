package recovery_test

import (
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/fakekafka"
)

// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records. toWest(fenced) is "failover --to west --fenced". elect is "elect". c.lagOn stops west
// from replicating the given topics.
//
// CommitOffset takes a group, topic, partition, offset and leader epoch. Truncate takes a topic, partition, broker and
// offset.

// loseTail simulates a power loss, after which east leads again without the last n records of orders.
func (c *sites) loseTail(n int64) {
	end := int64(len(c.Records(orders, 0, 1)))
	c.Kill(east...)
	for _, broker := range east {
		c.Truncate(orders, 0, broker, end-n)
	}
	c.Start(east...)
}

// East has test.lost records that west never received. West then writes test.expired records, and retention deletes
// its entire log. Salvage must still export exactly the lost records.
func TestLeaderExpiresTheTruncationOffset(t *testing.T) {
	for name, test := range map[string]struct{ lost, expired int }{
		"the leader's log starts within the lost offsets":      {lost: 4, expired: 2},
		"the leader's log starts right after the lost offsets": {lost: 4, expired: 4},
		"the leader's log starts beyond the lost offsets":      {lost: 4, expired: 6},
		"no records were lost":                                 {lost: 0, expired: 6},
	} {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.lagOn(orders)
				lost := c.Write(orders, test.lost)
				c.killEast()
				c.run(toWest(fenced))
				c.Write(orders, test.expired)
				c.Expire(orders)

				c.Start(east...)
				require.Equal(c.t, test.lost > 0, c.status().Recovery.Diverged == len(east))
				assert.Empty(c.t, c.run(salvageAll).Copies)
				assert.Len(c.t, c.exported(orders, export.NoTransaction), len(lost))
				assert.NotContains(c.t, c.Defaults(), "observer.note.failovers.0")
			})
		})
	}
}

// East restarts with empty disks and leads again. Salvage must export the observers' records, and rewind the group to
// 0.
func TestEmptyDisks(t *testing.T) {
	tests := []struct {
		name string
		// newer is the number of records that are written between the restart and the salvage.
		newer int
		// restarts makes the group commit the new log end offset before the salvage, as with auto.offset.reset=latest.
		restarts bool
	}{
		{name: "the group has no commit left"},
		{name: "the group has no commit left, and newer records exist", newer: 2},
		{name: "the group has skipped the newer records already", newer: 2, restarts: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				require.NoError(c.t, c.CommitOffset("billing", orders, 0, 3, -1))
				c.Kill(east...)
				c.ReplaceDisk(east...)
				c.Start(east...)
				c.write(test.newer)
				options := salvage.Options{EmptyObservers: true}
				if test.restarts {
					require.NoError(c.t, c.CommitOffset("billing", orders, 0, 2, -1))
					options.RewindGroups = []string{"billing"}
				}
				options.DryRun = true
				planned := c.run(salvageWith(options))
				options.DryRun = false
				c.run(salvageWith(options))
				c.requireRecovered()
				assert.Equal(c.t, []string{"billing"}, c.report().LostCommits)
				assert.Zero(c.t, c.CommittedOffset("billing", orders, 0))
				assert.Len(c.t, planned.Groups, 1)
			})
		})
	}
}

func TestGroupsAreRewoundToReusedOffsetsOnce(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		require.NoError(c.t, c.CommitOffset("spared", orders, 0, 5, -1))
		c.loseTail(3)
		c.writeLater(4)
		c.run(salvageWith(salvage.Options{Options: recovery.Options{ExportDir: "x", SkipGroups: []string{"spared"}}}))
		assert.EqualValues(c.t, 2, c.CommittedOffset("billing", orders, 0))
		assert.EqualValues(c.t, 5, c.CommittedOffset("spared", orders, 0))

		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 9, -1))
		c.forbidChanges()
		c.run(salvageWith(salvage.Options{Options: recovery.Options{ExportDir: "x"}}))
	})
}

func TestSalvageAfterAFailoverLeavesGroupsAlone(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 4, -1))
		c.lagOn(orders, fakekafka.OffsetsTopic)
		c.write(3)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 8, -1))
		c.cutOffEast()
		c.run(toWest(fenced))
		c.write(10)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 15, -1))
		c.Heal()
		assert.Empty(c.t, c.run(salvageAll).Groups)
		c.requireRecovered()
	})
}

// East has moved its lost records to files in its log directories. Salvage can export them only on a machine with
// access to these directories, which Mount simulates.
func TestSavedFilesNeedTheirHost(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.write(3)
		c.killEast()
		c.run(elect(fenced))
		c.Start(east...)
		result, err := c.try(salvageAll)
		require.Error(c.t, err)
		assert.Equal(c.t, east, result.Recovery.SavingBrokers())
		assert.NotEqual(c.t, status.OK, c.status().Verdict)

		c.Mount(1, c.t.TempDir())
		assert.Nil(c.t, c.run(salvageAll).Recovery, "broker 2 has saved the same records")
		c.requireRecovered()
	})
}

// A write-off stops waiting for the records of offline brokers. If the brokers return, the records can still be
// salvaged.
func TestWriteOff(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		lost := c.Write(orders, 3)
		c.cutOffEast()
		c.run(toWest(fenced))
		assert.False(c.t, c.run(writeOff).Recovery.MissesRecords())
		assert.Equal(c.t, east, c.status().Recovery.WrittenOff)

		c.Heal()
		assert.NotEqual(c.t, status.OK, c.status().Verdict, "records that turn up are reported again")
		c.run(salvageAll)
		c.acknowledged = append(c.acknowledged, lost...)
		c.requireRecovered()
		assert.NotContains(c.t, c.committed(), lost[0])
	})
}

func TestTheLagLimitDoesNotBlockTheSalvage(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault("observer.max.lag.ms", "1000")
		c.loseTail(3)
		c.run(salvageAll)
		c.requireRecovered()
	})
}

// Two concurrent runs would both rewind the groups, so a run stops when another run takes ownership of the recovery.
func TestALaterRunTakesOver(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		c.loseTail(3)
		var once sync.Once
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() == kmsg.OffsetCommit.Int16() {
				once.Do(func() { c.SetDefault("observer.note.recovery.0", `v1:{"owner":"another"}`) })
			}
			return nil
		})
		_, err := c.try(salvageAll)
		assert.ErrorIs(c.t, err, store.ErrTakenOver)
	})
}

func TestDryRunOffersTheOriginalOffsets(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(3)
		c.write(2)
		c.forbidChanges()
		result := c.run(salvageWith(salvage.Options{Options: recovery.Options{DryRun: true}}))
		goals := lo.Map(result.Advice, func(p advice.Procedure, _ int) advice.Goal { return p.Goal })
		assert.Equal(c.t, []advice.Goal{advice.RecoverAtNewOffsets, advice.RestoreOffsets}, goals)
		assert.Equal(c.t, kafka.Known[int64](3), result.Diverged[0].OnlyObserver)
		assert.Equal(c.t, kafka.Known[int64](2), result.Diverged[0].OnlyLeader)
	})
}

func TestALongOutageRevivesNoDeletedKey(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("rows", 1, []int32{1, 2, 3, 4})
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

		rows := &roles.SwitchoverRequest{Racks: []string{"east"}, Topics: []string{"rows"}}
		_, err := roles.PlanRequest(c.snapshot(), rows)
		assert.Equal(c.t, errkind.Refused, errkind.Of(err), "rows has lost nothing, but east may have missed tombstones")

		fewest := 4
		c.AfterChange(func() { fewest = min(fewest, len(c.Partition(orders, 0).Replicas)) })
		assert.Len(c.t, c.run(salvageAll).Copies, 4)
		c.AfterChange(nil)
		assert.Equal(c.t, 3, fewest, "one replica at a time")

		_, err = roles.PlanRequest(c.snapshot(), rows)
		require.NoError(c.t, err)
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
		result := c.fail(toWest(fenced))
		c.Intercept(nil)
		assert.Contains(c.t, result.FailedGroups, "stubborn")
		assert.True(c.t, result.Recovery.Groups)
		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))

		c.write(4)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 9, -1))
		c.run(salvageAll)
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
		c.run(salvageAll)
		assert.Equal(c.t, end, c.CommittedOffset("billing", orders, 0))
		assert.Len(c.t, c.exported(orders, export.NoTransaction), 1)
		assert.EqualValues(c.t, 5, c.report().Resume[orders][0])
	})
}

func TestAnUnreadableTopicCanBeWrittenOffAlone(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("audit", 1, []int32{1, 2, 3, 4})
		c.failOverLosing(func() {
			c.write(2)
			c.Write("audit", 2)
		}, orders, "audit")
		c.Start(east...)

		audit := c.snapshot().Topic("audit")
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			fetch, is := req.(*kmsg.FetchRequest)
			// Small fetches only compare leader epochs, and must still succeed.
			readsRecords := is && fetch.Topics[0].Partitions[0].PartitionMaxBytes > 1024
			if readsRecords && slices.Contains(east, broker) && fetch.Topics[0].TopicID == audit.ID {
				return kerr.CorruptMessage
			}
			return nil
		})

		result, err := c.try(salvageAll)
		require.Error(c.t, err)
		assert.Equal(c.t, []string{"audit"}, lo.Map(result.Problems, func(p salvage.Problem, _ int) string {
			return p.Topic
		}))
		assert.Len(c.t, result.Report.Unexported, 2)
		for _, event := range c.events {
			if exported, is := event.(recovery.Exported); is {
				assert.Equal(c.t, 1, exported.Failed)
			}
		}
		assert.Len(c.t, c.Records("audit", 0, 1), 2, "what is not exported stays on its replica")
		assert.Len(c.t, c.exported(orders, export.NoTransaction), 2)

		c.run(salvageWith(salvage.Options{Options: recovery.Options{Selection: []string{"audit"}}, WriteOff: true}))
		c.Intercept(nil)
		c.requireRecovered()
		assert.True(c.t, c.report().WrittenOff)
	})
}

func TestAnInterruptedReportRewindsNoGroupAgain(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		c.loseTail(3)
		c.writeLater(4)

		var rewound, killed atomic.Bool
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			rewound.CompareAndSwap(false, req.Key() == kmsg.OffsetCommit.Int16())
			killed.CompareAndSwap(false, rewound.Load() && req.Key() == kmsg.Fetch.Int16())
			if killed.Load() {
				return syscall.ECONNRESET
			}
			return nil
		})
		_, err := c.try(salvageAll)
		c.Intercept(nil)
		require.Error(c.t, err)
		require.EqualValues(c.t, 2, c.CommittedOffset("billing", orders, 0))

		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 6, -1))
		c.run(salvageAll)
		assert.EqualValues(c.t, 6, c.CommittedOffset("billing", orders, 0))
	})
}
