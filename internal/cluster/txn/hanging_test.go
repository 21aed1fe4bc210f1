package txn_test

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/segment"
)

// c.commit and c.abort each run a transaction with one record. Each transaction adds its record and a commit or abort
// marker to the topic orders, and three records to the coordinator's log. c.lose(topic, n) removes the last n records
// of a topic. See [cluster].

func loseCommitMarker(c *cluster) {
	c.commit("a")
	c.lose("orders", 1)
}

func loseAbortMarker(c *cluster) {
	c.abort("a")
	c.lose("orders", 1)
}

// loseDecision loses the commit marker, and also the coordinator's PrepareCommit and CompleteCommit records.
func loseDecision(c *cluster) {
	loseCommitMarker(c)
	c.lose(txn.StateTopic, 2)
}

// loseEpochs commits a transaction in each of three producer epochs. The coordinator then loses the last two epochs,
// while the topic orders keeps all three.
func loseEpochs(c *cluster) {
	for _, value := range []string{"a", "b", "c"} {
		c.restartProducer()
		c.commit(value)
	}
	c.lose(txn.StateTopic, 8)
}

// In each case, Find must return one transaction with the given outcome. test.hanging is set if the repair must write a
// marker. The producer is always fenced. test.visible lists what a read_committed consumer then
// receives. See "Groups and transactions" in docs/full/recovery.md.
func TestRepair(t *testing.T) {
	tests := []struct {
		name     string
		incident func(*cluster)
		outcome  txn.Outcome
		hanging  bool
		visible  []string
	}{
		{
			name:     "a lost commit marker",
			incident: loseCommitMarker,
			outcome:  txn.Committed,
			hanging:  true,
			visible:  []string{"a"},
		},
		{name: "a lost abort marker", incident: loseAbortMarker, outcome: txn.Aborted, hanging: true},
		{
			name: "an earlier transaction in the same epoch had a different outcome",
			incident: func(c *cluster) {
				c.abort("earlier")
				loseCommitMarker(c)
			},
			outcome: txn.Committed,
			hanging: true,
			visible: []string{"a"},
		},
		{
			name: "the coordinator is in the next transaction",
			incident: func(c *cluster) {
				c.abort("a")
				c.send("b")
				c.lose("orders", 2)
			},
			outcome: txn.Aborted,
			hanging: true,
		},
		{
			name: "the coordinator has lost the whole transaction",
			incident: func(c *cluster) {
				loseCommitMarker(c)
				c.lose(txn.StateTopic, 3)
			},
			outcome: txn.Unknown,
			hanging: true,
		},
		{
			name:     "the coordinator considers the transaction ongoing",
			incident: loseDecision,
			outcome:  txn.Ongoing,
		},
		{
			name:     "the coordinator has lost epochs",
			incident: loseEpochs,
			hanging:  true,
			visible:  []string{"a", "b", "c"},
		},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			test.incident(c)

			open := c.find()
			outdated := c.outdated()
			require.Len(c.t, open, 1)
			require.Equal(c.t, test.outcome, open[0].Outcome)
			require.Equal(c.t, test.hanging, open[0].Hanging)
			require.Len(c.t, outdated, 1)

			if test.hanging {
				ended, err := c.end(open)
				require.NoError(c.t, err)
				require.Equal(c.t, open, ended.Transactions)
			}
			c.fence(outdated)
			require.Equal(c.t, test.visible, c.visible())

			c.restartProducer()
			c.commit("next")
			require.Equal(c.t, append(test.visible, "next"), c.visible())
		})
	}
}

func TestATransactionThatWasCompactedAwayLendsNoOutcome(t *testing.T) {
	run(t, "the cleaner has removed the record and the marker of b", func(c *cluster) {
		for _, value := range []string{"a", "b"} {
			c.commit(value)
			time.Sleep(48 * time.Hour) // on the fake clock
		}
		c.abort("c")
		c.lose("orders", 1)
		id := c.search().Snapshot.Topic("orders").ID
		c.edit(kafkatest.On(func(r *kmsg.FetchResponse) {
			if r.Topics[0].TopicID != id && r.Topics[0].Topic != "orders" {
				return
			}
			p := &r.Topics[0].Partitions[0]
			reader := recordbatch.NewReader(bytes.NewReader(p.RecordBatches))
			p.RecordBatches = nil
			for b, err := reader.Next(); err == nil; b, err = reader.Next() {
				if b.BaseOffset != 2 && b.BaseOffset != 3 {
					p.RecordBatches = append(p.RecordBatches, b.Raw...)
				}
			}
		}))

		assert.Equal(c.t, txn.Unknown, c.find()[0].Outcome)
	})
}

// If a leader rejects one marker, the coordinator cancels the transaction's other markers.
func TestTheTransactionOfAStuckCoordinatorHangs(t *testing.T) {
	run(t, "orders has seen later epochs", func(c *cluster) {
		c.CreateTopic("credits", 1, []int32{1})
		c.producer = c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments", V2: true})
		c.send("a")
		require.NoError(c.t, c.producer.Send("credits", 0, segment.Record{Value: "a"}))
		require.NoError(c.t, c.producer.Commit())
		c.commit("b")
		c.commit("c")
		c.lose("credits", 1)
		c.lose(txn.StateTopic, 7) // up to the decision on a

		open, err := c.search().Find(c.t.Context(), c.search().MayHang())
		require.NoError(c.t, err)
		_, err = c.end(open)
		require.NoError(c.t, err)

		assert.Equal(c.t, []string{"a"}, c.visibleIn("credits"))
	})
}

func TestNothingToRepair(t *testing.T) {
	tests := []struct {
		name     string
		incident func(*cluster)
	}{
		{name: "no producer was transactional", incident: func(c *cluster) { c.DeleteTopic(txn.StateTopic) }},
		{name: "the transaction has its marker", incident: func(c *cluster) { c.commit("a") }},
		{name: "the transaction is in progress", incident: func(c *cluster) { c.send("a") }},
		{
			name: "the transaction began after the loss",
			incident: func(c *cluster) {
				c.commit("a")
				c.lose(txn.StateTopic, 3)
				c.send("b")
			},
		},
		{
			name: "the partition has no leader yet",
			incident: func(c *cluster) {
				loseAbortMarker(c)
				c.Kill(1)
			},
		},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			test.incident(c)

			assert.False(c.t, slices.ContainsFunc(c.find(), func(o txn.Open) bool { return o.Hanging }))
			assert.Empty(c.t, c.outdated())
		})
	}
}

func TestWhatCannotBeRepaired(t *testing.T) {
	run(t, "an offline coordinator may have committed", func(c *cluster) {
		loseDecision(c)
		c.Kill(2)

		open, err := c.search().Find(c.t.Context(), []kafka.PartitionID{orders})
		require.NoError(c.t, err)
		require.Len(c.t, open, 1)
		assert.False(c.t, c.search().IsComplete())
		assert.False(c.t, open[0].Hanging)

		outdated, err := c.search().FindProducers(c.t.Context(), open, nil)
		require.NoError(c.t, err)
		assert.Empty(c.t, outdated.Pending)
	})

	run(t, "the leader rejects the markers of an older transaction", func(c *cluster) {
		loseEpochs(c)
		c.lose(txn.StateTopic, 2)

		open := c.find()
		require.Len(c.t, open, 1)
		assert.Equal(c.t, "payments", open[0].Stuck)
	})
}

func TestEndWritesNoMarkerAfterAChange(t *testing.T) {
	tests := []struct {
		name                string
		incident, meanwhile func(*cluster)
		grown               int
	}{
		{
			name:      "the transaction has grown",
			incident:  loseCommitMarker,
			meanwhile: func(c *cluster) { c.send("b") },
			grown:     1,
		},
		{name: "the transaction has ended", incident: loseCommitMarker, meanwhile: func(c *cluster) { c.commit("b") }},
		{
			name:     "the producer has passed the forgotten epoch",
			incident: loseEpochs,
			meanwhile: func(c *cluster) {
				c.fence(c.outdated())
				c.restartProducer()
				c.commit("d")
			},
		},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			test.incident(c)
			open := c.find()
			test.meanwhile(c)
			logEnd := c.LogEnd("orders", 0, 1)

			ended, err := c.end(open)

			require.NoError(c.t, err)
			assert.Equal(c.t, test.grown, ended.Left)
			assert.Equal(c.t, logEnd, c.LogEnd("orders", 0, 1))
		})
	}
}

func TestEndFails(t *testing.T) {
	tests := []struct {
		name string
		edit func(kmsg.Response)
		want string
	}{
		{
			name: "the response omits the partition",
			edit: kafkatest.On(func(r *kmsg.WriteTxnMarkersResponse) { r.Markers = nil }),
			want: "UNKNOWN_SERVER_ERROR",
		},
		{
			name: "the producers are hidden",
			edit: kafkatest.On(func(r *kmsg.DescribeProducersResponse) {
				r.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
			}),
			want: "READ on the topics",
		},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			loseCommitMarker(c)
			open := c.find()
			c.edit(test.edit)

			_, err := c.end(open)

			assert.ErrorContains(c.t, err, test.want)
		})
	}

	run(t, "the broker never begins to lead", func(c *cluster) {
		loseCommitMarker(c)
		require.NoError(c.t, c.Reassign("orders", 0, 1, 2))
		onFollower := c.search()
		onFollower.Source = func(kafka.PartitionID) int32 { return 2 }
		open, err := onFollower.Find(c.t.Context(), []kafka.PartitionID{orders})
		require.NoError(c.t, err)

		_, err = c.end(open)

		assert.ErrorIs(c.t, err, safety.ErrTimeout)
	})
}

// In each case, the coordinator responds to InitProducerId with the error in test.answer.
func TestFenceIsRefused(t *testing.T) {
	tests := []struct {
		name         string
		answer       *kerr.Error
		denied, busy int
		err          error
	}{
		{
			name:   "WRITE on the transactional ID is missing",
			answer: kerr.TransactionalIDAuthorizationFailed,
			denied: 1,
		},
		{name: "an abort never completes", answer: kerr.ConcurrentTransactions, busy: 1},
		{name: "the coordinator never finishes loading", answer: kerr.CoordinatorLoadInProgress, err: safety.ErrTimeout},
		{name: "any other error leaves the producer to a later run", answer: kerr.InvalidTransactionTimeout, busy: 1},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			loseEpochs(c)
			c.edit(kafkatest.On(func(r *kmsg.InitProducerIDResponse) { r.ErrorCode = test.answer.Code }))

			outdated := txn.Producers{Pending: c.outdated()}
			done, err := txn.Fence(c.t.Context(), c.client, c.search().Snapshot, outdated, time.Second)

			assert.ErrorIs(c.t, err, test.err)
			assert.Len(c.t, done.Denied, test.denied)
			assert.Len(c.t, done.Pending, test.busy)
		})
	}
}

func TestFenceFollowsTheCoordinator(t *testing.T) {
	run(t, "it has moved since the snapshot", func(c *cluster) {
		loseDecision(c)
		before, producers := c.search().Snapshot, c.outdated()
		require.NoError(c.t, c.Reassign(txn.StateTopic, 0, 1))

		_, err := txn.Fence(c.t.Context(), c.client, before, txn.Producers{Pending: producers}, time.Second)

		require.NoError(c.t, err)
		assert.Empty(c.t, c.visible())
	})
}

func TestATransactionThatEndsDuringTheSearchDoesNotHang(t *testing.T) {
	run(t, "timestamps cannot distinguish the transaction from its predecessor", func(c *cluster) {
		c.commit("a")
		c.send("b")
		commit := sync.OnceValue(c.producer.Commit)
		c.edit(func(resp kmsg.Response) {
			if _, described := resp.(*kmsg.DescribeProducersResponse); described {
				require.NoError(c.t, commit())
			}
		})

		require.False(c.t, c.find()[0].Hanging)
	})
}
