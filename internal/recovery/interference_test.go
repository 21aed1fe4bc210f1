package recovery_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// These tests cover further failures and operator actions while a recovery is open.
//
// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records. toWest(fenced) is "failover --to west --fenced". elect is "elect". c.lagOn stops west
// from replicating the given topics.
//
// CommitOffset takes a group, topic, partition, offset and leader epoch. LoseTail(n, brokers...) removes the last n
// records from the logs of those brokers.

// writeOff is a salvage that stops waiting for the records of offline brokers.
var writeOff = salvageWith(salvage.Options{WriteOff: true})

func TestAWriteOffStillRepairsGroups(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.Write(orders, 3)
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 8, -1))
		c.killEast()
		c.run(elect(fenced))
		assert.NotNil(c.t, c.run(writeOff).Recovery, "the recovery must stay open until offsets can be committed")

		c.ReplaceDisk(east...)
		c.Start(east...)
		c.run(salvageAll)
		c.requireRecovered()
		assert.EqualValues(c.t, 5, c.CommittedOffset("billing", orders, 0))
	})
}

func TestAWriteOffStillRepairsTransactions(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.Reassign(fakekafka.TransactionsTopic, 0, 1, 2))
		producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
		require.NoError(c.t, producer.Send(orders, 0, segment.Record{Value: "open"}))
		c.killEast()
		c.run(toWest(fenced))
		assert.NotNil(c.t, c.run(writeOff).Recovery, "the transaction's outcome is unknown while its coordinator is offline")

		c.ReplaceDisk(east...)
		c.Start(east...)
		assert.Nil(c.t, c.run(salvageAll).Recovery)
		assert.Equal(c.t, c.acknowledged, c.committed())
	})
}

func TestAFailoverBackToTheLostSite(t *testing.T) {
	toEast := toSite([]string{"east"}, failover.Options{Fenced: true, Revert: true})
	tests := []struct {
		name string
		// onlyInEast is the number of records that the first failover loses.
		onlyInEast int
		want       int64
	}{
		{name: "east has other records at the offsets that the group has read", onlyInEast: 4, want: 5},
		{name: "east has followed west", want: 7},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.lagOn(orders)
				c.write(test.onlyInEast)
				c.killEast()
				c.run(toWest(fenced))
				c.write(2)
				require.NoError(c.t, c.CommitOffset("billing", orders, 0, 7, -1))
				c.Start(east...)
				c.Kill(3, 4)
				c.run(toEast)
				assert.Equal(c.t, test.want, c.CommittedOffset("billing", orders, 0))

				c.Start(3, 4)
				c.Mount(1, c.t.TempDir())
				result := c.run(salvageAll)
				c.requireRecovered()
				assert.Empty(c.t, result.Advice, "the roles are as before the first failover")
			})
		})
	}
}

// Two interrupted salvages leave two export directories: "part" contains only the topic orders, and "whole" also
// contains the topic audit. The recovery must stay open until a salvage has processed the second directory.
func TestPartOfAnExportDoesNotSettleTheRest(t *testing.T) {
	withSites(t, func(c *sites) {
		c.CreateTopic("audit", 1, []int32{1, 2, 3, 4})
		c.Write("audit", 2)
		c.Kill(east...)
		c.LoseTail(1, east...)
		c.Start(east...)
		into := func(dir string, topics ...string) command {
			return salvageWith(salvage.Options{Options: recovery.Options{ExportDir: dir, Selection: topics}})
		}
		require.True(c.t, c.killAfter(1, into("part", orders)))
		for n := int32(1); c.LogEnd("audit", 0, 3) == 2; n++ {
			require.True(c.t, c.killAfter(n, into("whole")))
		}
		elsewhere := filepath.Join(c.t.TempDir(), "whole")
		require.NoError(c.t, os.Rename("whole", elsewhere))
		require.NotNil(c.t, c.run(into("part")).Recovery, "only the other export has the record of audit")

		assert.Nil(c.t, c.run(into(elsewhere)).Recovery)
		c.run(salvageAll)
		c.requireRecovered()
		assert.Len(c.t, c.exported("audit", export.NoTransaction), 1)
	})
}

// After a quorum recovery, the metadata lists the lost brokers as alive until their sessions expire. The recovery must
// therefore also wait for the records of a broker that is listed as alive but does not respond.
func TestAQuorumRecoveryAwaitsTheSilentBrokers(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z")
		s := c.snapshot()
		s.Brokers[0].Unresponsive = true
		stored, err := state.Load(s)
		require.NoError(c.t, err)
		assert.Equal(c.t, []int32{1}, stored.Brokers)
	})
}

func TestUnknownMinISRDoesNotCountAsRestored(t *testing.T) {
	withSites(t, func(c *sites) {
		s := c.snapshot()
		lowered := operate.MinISR{Topic: orders, Original: 2, Lowered: 1}
		require.True(c.t, lowered.Restorable(s))
		s.Topic(orders).MinISR = kafka.Value[int32]{}
		assert.False(c.t, lowered.Restorable(s))
	})
}

// Any change of min.insync.replicas makes the controller forget the ELR and the last leader (ClearElrRecord). That
// leader may still accept writes, so the failover must still require fencing.
func TestAForgottenLeaderMustBeFenced(t *testing.T) {
	withSpec(t, fakekafka.Spec{ELR: true}, func(c *sites) {
		c.cutOffEast()
		c.SetDefault("min.insync.replicas", "1")
		require.NoError(c.t, c.ProduceNear(1, orders, 0, segment.Record{Value: "east still leads"}))
		_, err := c.try(toWest(failover.Options{}))
		assert.Equal(c.t, errkind.Refused, errkind.Of(err), err)
	})
}

func TestAResumedFailoverThatMovesNothingReportsFailingWrites(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault("observer.max.lag.ms", "1000")
		c.killEast()
		require.True(c.t, c.killAfter(1, toWest(fenced)))
		c.ReplaceDisk(east...)
		c.Start(east...)
		_, err := c.try(toWest(fenced))
		assert.Error(c.t, err)
		c.run(salvageWith(salvage.Options{EmptyObservers: true}))
		c.requireRecovered()
	})
}

// If all replicas of a partition are on the observer list, the patch ignores the list for that partition. When an
// election removes the candidate from the list, the list applies again and the other replicas temporarily become
// observers.
func TestElectingAPartitionWhoseReplicasAreAllListed(t *testing.T) {
	withSites(t, func(c *sites) {
		c.Kill(4)
		c.write(1)
		c.killEast()
		c.SetDefault("observer.racks", "east,west")
		c.run(elect(fenced))
		assert.Equal(c.t, map[string]string{"observer.racks": "east,west"}, c.settings())
	})
}

// After a quorum recovery, east may have its own quorum that renews its leaders' leases, so the recovery state records
// that leases cannot be trusted. A write-off before the failover would delete that state, so it is refused.
func TestAWriteOffDoesNotRestoreTheTrustInLeases(t *testing.T) {
	withSites(t, func(c *sites) {
		c.cutOffEast()
		c.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z")
		_, err := c.try(salvageWith(salvage.Options{WriteOff: true}))
		assert.Equal(c.t, errkind.Refused, errkind.Of(err), err)
	})
}
