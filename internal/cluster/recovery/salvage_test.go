package recovery_test

import (
	"sync"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// loseTail is a power loss in east, after which it leads without the last records of orders.
func (c *sites) loseTail(n int64) {
	end := int64(len(c.Records(orders, 0, 1)))
	c.Kill(east...)
	for _, broker := range east {
		c.Truncate(orders, 0, broker, end-n)
	}
	c.Start(east...)
}

func TestLeaderExpiresTheTruncationOffset(t *testing.T) {
	for name, test := range map[string]struct{ lost, expired int }{
		"the leader starts within the lost tail": {lost: 4, expired: 2},
		"at its end":                             {lost: 4, expired: 4},
		"beyond it":                              {lost: 4, expired: 6},
		"east was only away":                     {lost: 0, expired: 6},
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
				assert.Empty(c.t, c.run(salvage).Copies)
				assert.Len(c.t, c.Records(orders, 0, east[0]), len(lost))
				assert.NotContains(c.t, c.Defaults(), "observer.note.failovers.0")
			})
		})
	}
}

func TestEmptyDisks(t *testing.T) {
	tests := []struct {
		name string
		// newer is the number of records that are written before the salvage.
		newer int
		// restarts makes the group start over at the end of the log before the salvage.
		restarts bool
	}{
		{name: "the group has no commit left"},
		{name: "nor with newer records", newer: 2},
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
				if test.restarts {
					require.NoError(c.t, c.CommitOffset("billing", orders, 0, 2, -1))
				}
				c.run(salvageWith(recovery.SalvageOptions{Decisions: replayAll, EmptyObservers: true}))
				c.requireRecovered()
				assert.Equal(c.t, []string{"billing"}, c.row(orders).LostCommits)
				assert.Zero(c.t, c.CommittedOffset("billing", orders, 0))

				var announced []string
				for _, event := range c.events {
					if proposal, ok := event.(recovery.Proposal); ok {
						announced = proposal.Salvage.ReadFromStart
					}
				}
				assert.Equal(c.t, []string{orders}, announced)
			})
		})
	}
}

func TestGroupsAreRewoundToReusedOffsetsOnce(t *testing.T) {
	withSites(t, func(c *sites) {
		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1))
		require.NoError(c.t, c.CommitOffset("spared", orders, 0, 5, -1))
		c.loseTail(3)
		c.write(4)
		c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{ExportDir: "x", SkipGroups: []string{"spared"}}}))
		assert.EqualValues(c.t, 2, c.CommittedOffset("billing", orders, 0))
		assert.EqualValues(c.t, 5, c.CommittedOffset("spared", orders, 0))

		require.NoError(c.t, c.CommitOffset("billing", orders, 0, 9, -1))
		c.forbidChanges()
		c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{ExportDir: "x"}}))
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
		assert.Empty(c.t, c.run(salvage).Groups)
		c.requireRecovered()
	})
}

func TestReplayKeepsNewerValuesOfCompactedTopics(t *testing.T) {
	for kills := int32(1); kills > 0; {
		withSites(t, func(c *sites) {
			c.SetTopicConfig(orders, "cleanup.policy", "compact")
			c.cutOffEast()
			first := []segment.Record{{Key: "a", Value: "old"}, {Key: "b", Value: "older"}}
			require.NoError(c.t, c.ProduceNear(1, orders, 0, first...))
			require.NoError(c.t, c.ProduceNear(1, orders, 0, segment.Record{Key: "b", Value: "lost"}))
			c.run(toWest(fenced))
			require.NoError(c.t, c.Produce(orders, 0, segment.Record{Key: "a", Value: "new"}))
			c.Heal()
			if c.killAfter(kills, salvage) {
				kills++
			} else {
				kills = 0
			}
			c.run(salvage)
			values := lo.Map(c.committed()[5:], func(r segment.Record, _ int) string { return r.Value })
			require.Equal(c.t, []string{"new", "older", "lost"}, values)
		})
	}
}

func TestSavedFilesNeedTheirHost(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.write(3)
		c.killEast()
		c.run(elect(fenced))
		c.Start(east...)
		assert.Equal(c.t, east, c.run(salvage).Recovery.SavingBrokers())
		assert.NotEqual(c.t, status.OK, c.status().Verdict)

		c.Mount(1, c.t.TempDir())
		assert.Nil(c.t, c.run(salvage).Recovery, "broker 2 has saved the same records")
		c.requireRecovered()
	})
}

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
		c.run(decide(recovery.Decisions{Keep: []string{orders}}))
		c.requireRecovered()
		assert.NotContains(c.t, c.committed(), lost[0])
	})
}

func TestABoundOnTheRPODoesNotBlockTheReplay(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetDefault("observer.max.lag.ms", "1000")
		c.loseTail(3)
		c.run(salvage)
		c.requireRecovered()
	})
}

// Two runs at once would both find the records missing.
func TestALaterRunTakesOver(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(3)
		var once sync.Once
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() == kmsg.Produce.Int16() {
				once.Do(func() { c.SetDefault("observer.note.recovery.0", `{"owner":"another"}`) })
			}
			return nil
		})
		_, err := c.try(salvage)
		assert.ErrorIs(c.t, err, state.ErrTakenOver)
	})
}

func TestDryRunOffersTheOriginalOffsets(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(3)
		c.write(2)
		c.forbidChanges()
		result := c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{DryRun: true}}))
		goals := lo.Map(result.Advice, func(p advice.Procedure, _ int) advice.Goal { return p.Goal })
		assert.Equal(c.t, []advice.Goal{advice.RecoverAtNewOffsets, advice.RestoreOffsets}, goals)
		assert.Equal(c.t, kafka.Known[int64](3), result.Diverged[0].OnlyObserver)
		assert.Equal(c.t, kafka.Known[int64](2), result.Diverged[0].OnlyLeader)
	})
}
