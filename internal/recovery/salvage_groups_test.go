package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

var rewindBilling = salvage.Options{RewindGroups: []string{"billing"}}

// The group has committed offset 8, of which 5 to 7 are lost. The failover's hold expires, and ten new records follow.
func TestLateRewinds(t *testing.T) {
	skipBilling := salvage.Options{Options: recovery.Options{SkipGroups: []string{"billing"}}}
	tests := []struct {
		name            string
		consumes, stops bool
		options         salvage.Options
		want            int64
		// repeated is the number of records that the operator is warned of.
		repeated  int64
		staysOpen bool
	}{
		{name: "a group that has been idle is rewound", stops: true, want: 5},
		{name: "a running group is left alone", want: 8, repeated: 3, staysOpen: true},
		{name: "so is a group that has consumed", consumes: true, stops: true, want: 15, repeated: 10, staysOpen: true},
		{name: "the operator asks for the rewind", consumes: true, options: rewindBilling, want: 5, repeated: 10},
		{name: "the operator declines it", consumes: true, options: skipBilling, want: 15},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				consumer := c.loseReadRecords()
				c.killAfterElections()
				c.write(10)
				c.outlastHold()
				if test.consumes {
					require.Len(c.t, consumer.Poll(), 7)
					require.NoError(c.t, consumer.Commit())
				}
				if test.stops {
					consumer.Close()
				}
				require.True(c.t, c.fail(toWest(fenced)).HoldExpired)
				c.Start(east...)

				dryRun := test.options
				dryRun.DryRun = true
				planned := c.run(salvageWith(dryRun))
				result := c.run(salvageWith(test.options))

				assert.Equal(c.t, test.want, c.CommittedOffset("billing", orders, 0))
				assert.ElementsMatch(c.t, planned.Groups, result.Groups)
				assert.Equal(c.t, test.staysOpen, result.Recovery != nil)
				assert.True(c.t, result.Report.HoldExpired)
				assert.ElementsMatch(c.t, test.options.SkipGroups, result.Report.SkippedGroups)
				if test.repeated > 0 {
					assert.Equal(c.t, []salvage.LateRewind{{
						Key:          group.Key{Group: "billing", PartitionID: kafka.PartitionID{Topic: orders}},
						SkippedFrom:  5,
						SkippedUntil: kafka.Known[int64](8),
						Repeated:     test.repeated,
						Requested:    !test.staysOpen,
					}}, planned.LateRewinds)
				}
			})
		})
	}
}

func TestAnElectionThatWasOnlyPlannedRewindsNoGroup(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseReadRecords().Close()
		require.True(c.t, c.killAfter(1, toWest(fenced)))
		c.Start(east...)

		c.run(toWest(fenced))
		c.run(salvageAll)

		assert.EqualValues(c.t, 8, c.CommittedOffset("billing", orders, 0))
		c.requireRecovered()
	})
}

func TestRecordsThatWereNeverCommittedRewindNoGroup(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetTopicConfig(orders, "min.insync.replicas", "1")
		consumer := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{orders}, Earliest: true})

		// Only observer 3 fetches a record before it fails together with the leader.
		c.Kill(1, 3)
		c.AppendUncommitted(orders, 0, 3, segment.Record{Value: "unacknowledged"})
		c.write(3)
		c.Start(1, 3)
		require.NotEmpty(c.t, c.SavedRecords(orders, 0, 3))
		consumer.Poll()
		require.NoError(c.t, consumer.Commit())

		c.Mount(3, c.t.TempDir())
		result := c.run(salvageAll)

		assert.Empty(c.t, result.LateRewinds)
		assert.Nil(c.t, result.Recovery)
		assert.EqualValues(c.t, 8, c.CommittedOffset("billing", orders, 0))
	})
}

// East returns before the election, but without a record that the group has read. The election is never made, so no
// group is rewound for it, and it must not count as the cause of this loss.
func TestAnElectionThatWasOnlyPlannedExplainsNoLoss(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.put("a=1", "b=2", "c=3")
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 8, -1))
		c.killEast()
		require.True(c.t, c.killAfter(1, toWest(fenced)))
		c.Truncate(orders, 0, 2, 7)
		c.Start(2)
		c.Start(1)
		require.NotEmpty(c.t, c.SavedRecords(orders, 0, 1))

		c.run(toWest(fenced))
		c.Mount(1, c.t.TempDir())
		c.run(salvageAll)

		assert.EqualValues(c.t, 7, c.CommittedOffset("billing", orders, 0))
	})
}
