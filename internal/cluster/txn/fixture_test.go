package txn_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/segment"
)

var orders = kafka.PartitionID{Topic: "orders"}

// cluster has the topic orders on broker 1, the transaction coordinator on broker 2, and a producer with the
// transactional ID "payments".
//
// The coordinator's log gets one record when a producer starts, and three for each transaction: Ongoing, Prepare and
// Complete. The topic orders gets two records for each transaction: the data record and the commit or abort marker.
type cluster struct {
	*fakekafka.Cluster
	t           *testing.T
	client      *kafka.Client
	producer    *fakekafka.Producer
	truncatedAt map[string]int64
}

func newCluster(t *testing.T) *cluster {
	fake := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b"}})
	c := &cluster{Cluster: fake, t: t, client: kafka.NewClient(fake), truncatedAt: map[string]int64{}}
	c.CreateTopic("orders", 1, []int32{1})
	c.CreateTopic(txn.StateTopic, 1, []int32{2})
	c.restartProducer()
	return c
}

func run(t *testing.T, name string, test func(*cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newCluster(t)) })
	})
}

func (c *cluster) restartProducer() {
	c.producer = c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
}

func (c *cluster) send(value string) {
	require.NoError(c.t, c.producer.Send("orders", 0, segment.Record{Value: value}))
}

func (c *cluster) commit(value string) {
	c.send(value)
	require.NoError(c.t, c.producer.Commit())
}

func (c *cluster) abort(value string) {
	c.send(value)
	require.NoError(c.t, c.producer.Abort())
}

// lose removes the given number of records from the end of a topic.
func (c *cluster) lose(topic string, records int64) {
	broker := c.Partition(topic, 0).Leader
	c.truncatedAt[topic] = c.LogEnd(topic, 0, broker) - records

	c.Kill(broker)
	c.LoseTail(records, broker)
	require.Equal(c.t, c.truncatedAt[topic], c.LogEnd(topic, 0, broker))
	c.Start(broker)
}

func (c *cluster) edit(edit func(kmsg.Response)) {
	c.client = kafka.NewClient(kafkatest.EditResponses(c.Cluster, edit))
}

func (c *cluster) search() txn.Search {
	s, err := c.client.Snapshot(c.t.Context())
	require.NoError(c.t, err)

	return txn.Search{
		Client:   c.client,
		Snapshot: s,
		Source:   func(id kafka.PartitionID) int32 { return s.Partition(id.Topic, id.Partition).Leader },
		TruncationOffset: func(id kafka.PartitionID) (int64, bool) {
			offset, truncated := c.truncatedAt[id.Topic]
			return offset, truncated
		},
	}
}

func (c *cluster) find() []txn.Open {
	open, err := c.search().Find(c.t.Context(), []kafka.PartitionID{orders})
	require.NoError(c.t, err)
	return open
}

func (c *cluster) outdated() []txn.Producer {
	outdated, err := c.search().FindProducers(c.t.Context(), c.find(), nil)
	require.NoError(c.t, err)
	return outdated.Pending
}

func (c *cluster) fence(ids []txn.Producer) {
	done, err := txn.Fence(c.t.Context(), c.client, c.search().Snapshot, txn.Producers{Pending: ids}, time.Second)
	require.NoError(c.t, err)
	require.ElementsMatch(c.t, ids, done.Fenced)
}

func (c *cluster) end(open []txn.Open) (txn.Ended, error) {
	return txn.End(c.t.Context(), c.client, c.search().Snapshot, open)
}

func (c *cluster) visible() []string { return c.visibleIn("orders") }

// visibleIn returns what a read_committed consumer receives, and requires that nothing blocks it.
func (c *cluster) visibleIn(topic string) (values []string) {
	records, blocked, err := c.ReadCommitted(topic, 0)
	require.NoError(c.t, err)
	require.False(c.t, blocked)

	for _, r := range records {
		values = append(values, r.Value)
	}
	return values
}
