package recovery_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// local is led by west, so a failover to west does not truncate it.
const local = "local"

// payments has a producer beside east, where its coordinator is.
type payments struct {
	*sites
	v2    bool
	payer *fakekafka.Producer
}

func withPayments(t *testing.T, name string, test func(c payments)) {
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprintf("%s/version %d", name, version), func(t *testing.T) {
			withSites(t, func(s *sites) {
				c := payments{sites: s, v2: version == 2}
				c.payer = c.producer("payer", 1)
				c.createInWest(local)
				test(c)
			})
		})
	}
}

func (c payments) createInWest(topic string) {
	c.SetDefault("observer.topic."+topic+".racks", "east")
	c.CreateTopic(topic, 1, 3, 4, 1, 2)
}

func (c payments) producer(id string, near int32) *fakekafka.Producer {
	return c.NewProducer(fakekafka.ProducerSpec{TransactionalID: id, V2: c.v2, Near: near})
}

func (c payments) send(p *fakekafka.Producer, value string) {
	require.NoError(c.t, p.Send(local, 0, segment.Record{Value: value}))
}

// transact leaves enough time for clocks to tell the next transaction from this one.
func (c payments) transact(p *fakekafka.Producer, value string) {
	c.send(p, value)
	require.NoError(c.t, p.Commit())
	time.Sleep(5 * time.Second)
}

// loseEastAfter lets east acknowledge decisions that west never sees. A lost record shows that east has kept its disks.
func (c payments) loseEastAfter(decisions ...func() error) {
	c.cutOffEast()
	require.NoError(c.t, c.ProduceNear(1, orders, 0, segment.Record{Value: "lost"}))
	for _, decide := range decisions {
		require.NoError(c.t, decide())
	}
	c.killEast()
	c.Heal()
}

func (c payments) loseCommit() {
	c.send(c.payer, "paid")
	c.loseEastAfter(c.payer.Commit)
	c.run(toWest(fenced))
}

func (c payments) visible(topic string) []string {
	consumed, _, err := c.ReadCommitted(topic, 0)
	require.NoError(c.t, err)
	return lo.Map(consumed, func(r fakekafka.Consumed, _ int) string { return r.Value })
}

// losses returns those of local, from the latest incident backwards.
func (c payments) losses() []state.Loss {
	report, err := state.NewReport(c.snapshot())
	require.NoError(c.t, err)
	return lo.FilterMap(report.Topics, func(row state.TopicReport, _ int) (state.Loss, bool) {
		return row.Loss, row.Topic == local
	})
}

// requireLoss also requires that no reader of local is sent back.
func (c payments) requireLoss(want state.Loss) state.TopicReport {
	c.t.Helper()
	row := c.row(local)
	require.Equal(c.t, []state.PartitionReport{{Loss: want}}, row.Partitions, "%+v", row.TopicLoss)
	require.Empty(c.t, row.Reused)
	return row
}

func TestALostCommitIsReportedWithoutATruncation(t *testing.T) {
	tests := []struct {
		name     string
		incident func(c payments)
		lost     int64
		want     []string
	}{
		{name: "the first transaction", incident: payments.loseCommit, lost: 1, want: []string{"paid"}},
		{
			name: "the coordinator has lost the beginning",
			incident: func(c payments) {
				c.transact(c.payer, "earlier")
				c.lagOn(fakekafka.TransactionsTopic)
				c.loseCommit()
			},
			lost: 1, want: []string{"earlier", "paid"},
		},
		{
			name: "the coordinator has lost the producer",
			incident: func(c payments) {
				c.lagOn(fakekafka.TransactionsTopic)
				c.loseCommit()
			},
			lost: 1, want: []string{"paid"},
		},
		{
			name: "among other transactions",
			incident: func(c payments) {
				other := c.producer("other", 1)
				c.send(other, "earlier")
				c.send(c.payer, "a")
				c.transact(other, "too")
				c.send(other, "b")
				c.send(c.producer("idle", 1), "never committed")
				c.send(c.payer, "c")
				c.loseEastAfter(c.payer.Commit, other.Commit)
				c.run(toWest(fenced))
			},
			lost: 3, want: []string{"earlier", "too", "a", "b", "c"},
		},
		{
			name: "the records expire after an early salvage",
			incident: func(c payments) {
				c.loseCommit()
				c.run(secure)
				c.Expire(local)
				c.transact(c.producer("other", 3), "later")
			},
			lost: 1, want: []string{"later", "paid"},
		},
		{
			name: "the partition has no leader during the failover",
			incident: func(c payments) {
				// After an election alone, east has its lost records in saved files.
				c.Mount(1, c.t.TempDir())
				require.NoError(c.t, c.Reassign(fakekafka.TransactionsTopic, 0, 1, 2, 3)) // 4 could not vouch for its disk
				c.DeleteTopic(local)
				c.CreateTopic(local, 1, 4)
				c.SetTopicConfig(local, "min.insync.replicas", "1")
				c.send(c.payer, "paid")
				c.loseEastAfter(c.payer.Commit)
				c.Stop(4)
				c.run(elect(fenced))
				c.Start(4)
				c.run(secure)
			},
			lost: 1, want: []string{"paid"},
		},
	}
	for _, test := range tests {
		withPayments(t, test.name, func(c payments) {
			test.incident(c)
			c.requireLoss(unknown)
			c.Start(east...)
			c.requireLoss(unknown)
			end := c.LogEnd(local, 0, 4)
			require.NoError(c.t, c.CommitOffset("reader", local, 0, end, -1))

			c.run(secure)
			c.requireLoss(exactly(test.lost))
			assert.Contains(c.t, c.status().Undecided, local)

			c.run(salvage)
			c.run(decide(recovery.Decisions{Replay: []string{local}}))
			c.requireLoss(exactly(test.lost))
			assert.Equal(c.t, test.want, c.visible(local))
			assert.Equal(c.t, end, c.CommittedOffset("reader", local, 0))
			assert.Empty(c.t, c.status().Undecided)
		})
	}
}

func TestTheOwnerDecidesAboutAnInterruptedTransaction(t *testing.T) {
	for want, decisions := range map[state.Decision]recovery.Decisions{
		state.Replayed: replayAll,
		state.Copied:   {Copy: map[string]string{local: "side"}, Replay: []string{orders}},
		state.Kept:     {Keep: []string{local}, Replay: []string{orders}},
	} {
		withPayments(t, string(want), func(c payments) {
			c.createInWest("side")
			require.NoError(c.t, c.payer.Send(orders, 0, segment.Record{Value: "in a truncated partition"}))
			c.loseCommit()
			c.Start(east...)

			c.run(decide(decisions))

			assert.Equal(c.t, want, c.requireLoss(exactly(1)).Decision)
			assert.Equal(c.t, want == state.Replayed, len(c.visible(local)) == 1)
			assert.Equal(c.t, want == state.Copied, len(c.visible("side")) == 1)
			assert.Contains(c.t, c.visible(orders), "in a truncated partition")
			assert.Equal(c.t, status.OK, c.status().Verdict)
		})
	}
}

func TestAnInterruptedTransactionIsUnknownWithoutEvidence(t *testing.T) {
	skipExport := salvageWith(recovery.SalvageOptions{WriteOff: true, Options: recovery.Options{SkipExport: true}})
	tests := []struct {
		name     string
		then     func(c payments)
		exported bool
	}{
		{name: "east is not back", exported: true, then: func(c payments) { c.run(secure) }},
		{name: "east is written off", exported: true, then: func(c payments) { c.run(writeOff) }},
		{name: "east returns empty", exported: true, then: func(c payments) {
			c.ReplaceDisk(east...)
			c.Start(east...)
			c.run(secure)
		}},
		{name: "the coordinator's records are written off", exported: true, then: func(c payments) {
			c.run(secure)
			c.Start(east...)
			c.run(skipExport)
		}},
		{name: "an earlier version has stored only the first offset", then: func(c payments) {
			var note map[string]any
			_, err := c.snapshot().Observers.ReadNote("recovery", &note)
			require.NoError(c.t, err)
			reference := note["transactions"].(map[string]any)["interrupted"].([]any)[0].(map[string]any)["topic"].(string)
			note["transactions"] = state.Transactions{InDoubt: state.Offsets{reference: {0: 0}}}
			c.SetDefault("observer.note.recovery.0", "v1:"+string(lo.Must(json.Marshal(note))))
			c.Start(east...)
			c.run(secure)
		}},
		{name: "the records have expired", then: func(c payments) {
			c.Expire(local)
			c.Start(east...)
			c.run(secure)
		}},
	}
	for _, test := range tests {
		withPayments(t, test.name, func(c payments) {
			c.loseCommit()

			test.then(c)

			row := c.requireLoss(unknown)
			assert.Equal(c.t, state.Undecided, row.Decision)
			assert.Contains(c.t, row.Actions, state.Action{Kind: state.CheckTransactions})
			assert.Equal(c.t, test.exported, len(row.Locations) > 0)
		})
	}
}

func TestAnInterruptedTransactionWithoutACommitIsNoLoss(t *testing.T) {
	for name, end := range map[string]func(c payments){
		"aborted":    func(c payments) { c.loseEastAfter(c.payer.Abort) },
		"still open": func(c payments) { c.loseEastAfter() },
	} {
		withPayments(t, name, func(c payments) {
			c.transact(c.payer, "earlier")
			c.send(c.payer, "never committed")
			end(c)
			c.run(toWest(fenced))
			c.run(secure)
			c.Start(east...)

			c.run(decide(recovery.Decisions{Replay: []string{orders}}))

			assert.Empty(c.t, c.requireLoss(exactly(0)).Actions)
			assert.Equal(c.t, []string{"earlier"}, c.visible(local))
			assert.Equal(c.t, status.OK, c.status().Verdict)
		})
	}
}

func TestATransactionThatNoLossInterruptedRaisesNoAlarm(t *testing.T) {
	for name, incident := range map[string]func(c payments){
		"it begins after the failover": func(c payments) {
			c.transact(c.payer, "earlier")
			c.lagOn(fakekafka.TransactionsTopic)
			c.transact(c.producer("other", 1), "makes the salvage search again")
			c.loseEastAfter()
			c.run(toWest(fenced))
			c.send(c.producer("payer", 3), "open")
			c.Start(east...)
		},
		"only another coordinator is lost": func(c payments) {
			c.DeleteTopic(fakekafka.TransactionsTopic)
			c.SetDefault("observer.topic."+fakekafka.TransactionsTopic+".broker.ids", "4")
			c.CreateAssigned(fakekafka.TransactionsTopic, []int32{1, 2, 4}, []int32{3, 4})
			c.SetTopicConfig(fakekafka.TransactionsTopic, "min.insync.replicas", "1")
			c.send(c.producer("payer", 3), "open")
			require.Positive(c.t, c.LogEnd(fakekafka.TransactionsTopic, 1, 3))
			c.loseEastAfter()
			c.run(elect(fenced))
			require.EqualValues(c.t, 4, c.Partition(fakekafka.TransactionsTopic, 0).Leader)
		},
	} {
		withPayments(t, name, func(c payments) {
			incident(c)
			assert.Empty(c.t, c.losses())

			c.run(writeOff)
			assert.Empty(c.t, c.losses())
		})
	}
}

func TestAKilledRunForgetsNoInterruptedTransaction(t *testing.T) {
	for n, killed := int32(1), true; killed; n++ {
		killed = false
		withPayments(t, fmt.Sprint(n), func(c payments) {
			c.send(c.payer, "a")
			c.lagOn(fakekafka.TransactionsTopic)
			forgotten := c.producer("forgotten", 1)
			c.send(forgotten, "b")
			c.loseEastAfter(c.payer.Commit, forgotten.Commit)

			killed = c.killAfter(n, toWest(fenced))
			c.run(toWest(fenced))
			c.Start(east...)
			killed = c.killAfter(n, salvage) || killed
			c.run(salvage)

			c.requireLoss(exactly(2))
			assert.Equal(c.t, []string{"a", "b"}, c.visible(local))
		})
	}
}

func TestAnInterruptedTransactionNamesItsGroup(t *testing.T) {
	for _, test := range []struct{ inWest, commits bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		withPayments(t, fmt.Sprintf("%+v", test), func(c payments) {
			if test.inWest {
				c.DeleteTopic(fakekafka.OffsetsTopic)
				c.createInWest(fakekafka.OffsetsTopic)
			}
			require.NoError(c.t, c.CommitOffset("billing", orders, 0, 2, -1))
			require.NoError(c.t, c.payer.SendOffset("billing", orders, 0, 4))
			end := c.payer.Abort
			if test.commits {
				end = c.payer.Commit
			}
			c.loseEastAfter(end)
			c.run(toWest(fenced))
			c.Start(east...)

			c.run(salvage)

			assert.Equal(c.t, test.commits, slices.Contains(c.row(orders).Repeating, "billing"))
			assert.EqualValues(c.t, 2, c.CommittedOffset("billing", orders, 0))
		})
	}
}

func TestASecondIncidentLeavesAnInterruptedTransactionInTheFirst(t *testing.T) {
	for name, eastHasMarker := range map[string]bool{"after the marker": true, "with the marker": false} {
		withPayments(t, name, func(c payments) {
			c.loseCommit()
			if !eastHasMarker {
				c.PauseTopics(1, local)
				c.PauseTopics(2, local)
			}
			c.Start(east...)
			c.run(secure)
			c.Pause(east...)
			c.Write(local, 2)
			c.loseInWest()

			c.run(salvage)

			assert.Equal(c.t, []state.Loss{exactly(2), exactly(1)}, c.losses())
			assert.Len(c.t, c.visible(local), 3)
		})
	}
}

func TestEachIncidentCountsItsOwnInterruptedTransaction(t *testing.T) {
	withPayments(t, "in one leader epoch", func(c payments) {
		c.loseCommit()
		c.Start(east...)
		c.run(secure)

		c.SetDefault("observer.racks", "west")
		for _, broker := range []int32{3, 4} {
			for _, topic := range []string{orders, fakekafka.TransactionsTopic} {
				require.NoError(c.t, c.Reassign(topic, 0, lo.Without([]int32{1, 2, 3, 4}, broker)...))
				require.NoError(c.t, c.Reassign(topic, 0, 1, 2, 3, 4))
			}
		}
		require.Contains(c.t, east, c.Partition(fakekafka.TransactionsTopic, 0).Leader)
		c.transact(c.producer("payer", 1), "between")
		c.payer = c.producer("payer", 1)
		c.send(c.payer, "again")
		c.loseCommit()
		c.Start(east...)

		c.run(salvage)

		assert.Equal(c.t, []state.Loss{exactly(2), exactly(1)}, c.losses())
		assert.Equal(c.t, []string{"between", "paid", "again", "paid"}, c.visible(local))
	})
}
