package recovery_test

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

var keepLocal = decide(recovery.Decisions{Keep: []string{local}})

// losePowerAfter takes from east what is written meanwhile to its coordinator, and to the other topics. The observers
// keep what they have fetched.
func (c payments) losePowerAfter(write func(), otherTopics ...string) {
	ends := map[string]int64{}
	for _, topic := range append(otherTopics, fakekafka.TransactionsTopic) {
		ends[topic] = c.LogEnd(topic, 0, 1)
	}
	write()

	c.Kill(east...)
	for _, broker := range east {
		for topic, end := range ends {
			c.Truncate(topic, 0, broker, end)
		}
	}
	c.Heal()
	c.Start(east...)
	c.Resume(3, 4)
}

// commitWithoutMarker is acknowledged, but the coordinator cannot reach the leader of local.
func (c payments) commitWithoutMarker() {
	c.Cut(east, []int32{c.Partition(local, 0).Leader})
	require.NoError(c.t, c.payer.Commit())
}

// showLoss makes the coordinator write a record that belongs to no transaction.
func (c payments) showLoss() { require.NoError(c.t, c.producer("other", 1).Init()) }

// passTimeout advances the fake clock beyond transaction.timeout.ms.
func passTimeout() { time.Sleep(2 * time.Minute) }

func (c payments) timeOutLostCommit() {
	c.send(c.payer, "paid")
	c.losePowerAfter(c.commitWithoutMarker)
	passTimeout()
}

// abortForgottenCommit loses all records of a committed transaction, so that the next abort applies to it.
func (c payments) abortForgottenCommit() {
	c.transact(c.payer, "earlier")
	c.losePowerAfter(func() {
		c.send(c.payer, "paid")
		c.commitWithoutMarker()
	})
	restarted := c.producer("payer", 1)
	c.send(restarted, "never committed")
	require.NoError(c.t, restarted.Abort())
}

func (c payments) requireOwnerIsTold() {
	c.t.Helper()
	assert.NotEqual(c.t, status.OK, c.status().Verdict)
	row := c.requireLoss(unknown)
	require.Equal(c.t, state.Undecided, row.Decision)
	require.False(c.t, row.IsUnproven())
	require.Contains(c.t, row.Actions, state.Action{Kind: state.CheckTransactions})
}

func TestACommitThatIsAbortedBeforeAnyRunIsReported(t *testing.T) {
	for name, incident := range map[string]func(c payments){
		"it times out": payments.timeOutLostCommit,
		"the producer restarts": func(c payments) {
			c.send(c.payer, "paid")
			c.losePowerAfter(c.commitWithoutMarker)
			c.transact(c.producer("payer", 1), "later")
		},
		"the beginning is lost too, and the next transaction aborts": payments.abortForgottenCommit,
		"the observers have missed the commit": func(c payments) {
			c.send(c.payer, "paid")
			c.losePowerAfter(func() {
				c.showLoss()
				c.lagOn(fakekafka.TransactionsTopic)
				c.commitWithoutMarker()
			})
			passTimeout()
		},
		"the coordinator has compacted its log": func(c payments) {
			c.timeOutLostCommit()
			c.transact(c.producer("payer", 1), "later")
			c.Compact(fakekafka.TransactionsTopic)
		},
		"a failover brings the commit back too late": func(c payments) {
			c.timeOutLostCommit()
			c.killEast()
			c.run(toWest(fenced))
			c.Start(east...)
		},
		"a failover brings the commit back, and the site with the abort never returns": func(c payments) {
			c.timeOutLostCommit()
			c.killEast()
			c.run(toWest(fenced))
			c.run(writeOff)
		},
		"the commit is written off": func(c payments) {
			c.timeOutLostCommit()
			c.run(salvageWith(recovery.SalvageOptions{WriteOff: true, Options: recovery.Options{SkipExport: true}}))
		},
		"the commit is written off in saved files on other hosts": func(c payments) {
			c.timeOutLostCommit()
			require.NoError(c.t, c.Reassign(fakekafka.TransactionsTopic, 0, east...))
			require.NoError(c.t, c.Reassign(fakekafka.TransactionsTopic, 0, 1, 2, 3, 4))
			c.run(writeOff)
		},
	} {
		withPayments(t, name, func(c payments) {
			incident(c)
			_, isOpen, err := c.ReadCommitted(local, 0)
			require.NoError(c.t, err)
			require.False(c.t, isOpen)
			require.NotContains(c.t, c.visible(local), "paid")

			c.run(secure)
			c.requireOwnerIsTold()

			c.run(keepLocal)
			c.run(secure)
			assert.NotContains(c.t, c.status().Undecided, local)
		})
	}
}

func TestACompletedCommitCanLoseItsMarker(t *testing.T) {
	withPayments(t, "no observer has the marker", func(c payments) {
		require.NoError(c.t, c.payer.Send(orders, 0, segment.Record{Value: "paid"}))
		c.lagOn(orders)
		c.losePowerAfter(func() { require.NoError(c.t, c.payer.Commit()) }, orders)
		passTimeout()
		require.NotContains(c.t, c.visible(orders), "paid")

		c.run(secure)

		assert.Contains(c.t, c.status().Undecided, orders)
	})
}

func TestALostAbortThatTheNextCommitPublishesIsReported(t *testing.T) {
	withPayments(t, "the beginning is lost too", func(c payments) {
		c.transact(c.payer, "earlier")
		c.losePowerAfter(func() {
			c.send(c.payer, "refused")
			c.Cut(east, []int32{c.Partition(local, 0).Leader})
			require.NoError(c.t, c.payer.Abort())
		})
		c.transact(c.producer("payer", 1), "later")
		require.Contains(c.t, c.visible(local), "refused")

		c.run(secure)

		c.requireOwnerIsTold()
	})
}

func TestACoordinatorsLossIsUnknownUntilASalvageHasReadIt(t *testing.T) {
	withPayments(t, "the commit has timed out", func(c payments) {
		c.timeOutLostCommit()

		report, err := state.NewReport(c.snapshot())

		require.NoError(c.t, err)
		assert.Equal(c.t, unknown, report.Loss)
	})

	withPayments(t, "only the lost records name it, and their export has failed", func(c payments) {
		c.abortForgottenCommit()
		c.Intercept(func(int, int32, kmsg.Request) error {
			if isExporting := len(lo.Must(filepath.Glob("*/.segment-*.tmp"))) > 0; isExporting {
				return syscall.EIO
			}
			return nil
		})
		_, err := c.try(secure)
		require.Error(c.t, err)
		c.Intercept(nil)

		report, err := state.NewReport(c.snapshot())

		require.NoError(c.t, err)
		assert.Equal(c.t, unknown, report.Loss)
	})
}

func TestAPowerLossThatChangesNoOutcomeRaisesNoAlarm(t *testing.T) {
	for name, incident := range map[string]func(c payments){
		"the producer had aborted": func(c payments) {
			c.losePowerAfter(func() { require.NoError(c.t, c.payer.Abort()) })
		},
		"the producer commits afterwards": func(c payments) {
			c.losePowerAfter(c.showLoss)
			require.NoError(c.t, c.payer.Commit())
		},
		"the aborts are before and after the loss": func(c payments) {
			require.NoError(c.t, c.payer.Abort())
			c.losePowerAfter(c.showLoss)
			c.send(c.payer, "times out")
		},
	} {
		withPayments(t, name, func(c payments) {
			c.send(c.payer, "first")
			incident(c)
			passTimeout()

			require.NotEmpty(c.t, c.run(secure).Diverged)

			assert.Empty(c.t, c.losses())
			assert.Equal(c.t, status.OK, c.status().Verdict)
		})
	}
}

func TestEachPowerLossOfACoordinatorIsAnIncident(t *testing.T) {
	withPayments(t, "in one partition", func(c payments) {
		for range 2 {
			c.payer = c.producer("payer", 1)
			c.timeOutLostCommit()
			c.run(secure)
			c.requireOwnerIsTold()
			c.run(keepLocal)
		}

		assert.Equal(c.t, []state.Loss{unknown, unknown}, c.losses())
		assert.Equal(c.t, status.OK, c.status().Verdict)
	})
}

func TestATimeoutAfterAKilledRunHidesNoLostCommit(t *testing.T) {
	for n, killed := int32(1), true; killed; n++ {
		killed = false
		withPayments(t, fmt.Sprint("failover ", n), func(c payments) {
			c.send(c.payer, "paid")
			c.loseEastAfter(c.payer.Commit)

			killed = c.killAfter(n, toWest(fenced)) || killed
			passTimeout()
			c.run(toWest(fenced))
			c.Start(east...)
			c.run(secure)

			c.requireLoss(exactly(1))
		})
		withPayments(t, fmt.Sprint("salvage ", n), func(c payments) {
			c.send(c.payer, "paid")
			c.losePowerAfter(c.commitWithoutMarker)

			killed = c.killAfter(n, secure) || killed
			passTimeout()
			c.run(secure)

			assert.Len(c.t, c.losses(), 1)
			assert.Contains(c.t, c.status().Undecided, local)
		})
	}
}
