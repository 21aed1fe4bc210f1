package fakekafka_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

var record = segment.Record{Key: "k", Value: "v"}

// newSites returns full replicas 1 and 2 in the east and observers 3 and 4 in the west, with ten records in orders-0.
func newSites() *fakekafka.Cluster {
	c := fakekafka.New(fakekafka.Spec{Racks: []string{"east", "east", "west", "west"}})
	c.SetDefault("observer.racks", "west")
	for _, topic := range []string{"orders", fakekafka.OffsetsTopic, fakekafka.TransactionsTopic} {
		c.CreateTopic(topic, 1, []int32{1, 2, 3, 4})
	}
	c.Write("orders", 10)
	return c
}

// electWest sets the observer racks to observers, and elects west's brokers without the other steps of a failover.
func electWest(t *testing.T, c *fakekafka.Cluster, observers string) {
	c.SetDefault("observer.racks", observers)
	_, err := c.Request(t.Context(), &kmsg.ElectLeadersRequest{ElectionType: 1})
	require.NoError(t, err)
	require.EqualValues(t, 3, c.Partition("orders", 0).Leader)
	c.Resume(3, 4)
}

func lagOn(c *fakekafka.Cluster, topic string) {
	c.PauseTopics(3, topic)
	c.PauseTopics(4, topic)
}

func TestIsolatedLeaderAcknowledgesUntilItsLeaseEnds(t *testing.T) {
	for _, tc := range []struct {
		name  string
		lease string
		cut   func(c *fakekafka.Cluster)
		// want is the result of a write to the old leader, one second after the cut.
		want error
	}{
		{name: "no lease", lease: "-1", cut: func(c *fakekafka.Cluster) { c.Isolate(1, 2) }},
		{
			name:  "the lease expires when the site is isolated",
			lease: "1000",
			cut:   func(c *fakekafka.Cluster) { c.Isolate(1, 2) },
			want:  kerr.NotLeaderForPartition,
		},
		{
			name:  "the lease expires when only the controllers are unreachable",
			lease: "1000",
			cut:   func(c *fakekafka.Cluster) { c.Cut([]int32{1, 2}, []int32{101, 102, 103}) },
			want:  kerr.NotLeaderForPartition,
		},
		{
			name:  "the lease does not expire while the isolated site has its own quorum",
			lease: "1000",
			cut: func(c *fakekafka.Cluster) {
				c.Isolate(1, 2, 101, 102)
				c.RecoverQuorum(103)
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSites()
				c.SetDefault("observer.lease.ms", tc.lease)
				tc.cut(c)
				assert.EqualValues(t, -1, c.Partition("orders", 0).Leader)
				c.SetDefault("observer.lease.ms", "60000") // the isolated brokers never receive this change
				electWest(t, c, "east")
				time.Sleep(999 * time.Millisecond)
				assert.NoError(t, c.ProduceNear(1, "orders", 0, record))
				time.Sleep(time.Millisecond)
				assert.Equal(t, tc.want, c.ProduceNear(1, "orders", 0, record))
				assert.NoError(t, c.Produce("orders", 0, record))
			})
		})
	}
}

func TestIsolatedBrokerCommitsNothingWithoutItsISR(t *testing.T) {
	c := newCluster(fakekafka.Spec{})
	c.Isolate(1)
	require.NoError(t, c.Produce("orders", 0, record))
	assert.ErrorIs(t, c.ProduceNear(1, "orders", 0, segment.Record{Value: "lost"}), kerr.RequestTimedOut)
	c.Heal()
	assert.Equal(t, c.Records("orders", 0, 2), c.Records("orders", 0, 1))
	assert.Empty(t, c.SavedRecords("orders", 0, 1))
}

// A client that is isolated together with east sees east's stale metadata, and cannot reach the other nodes.
func TestToolSeesItsOwnSide(t *testing.T) {
	c := newSites()
	c.Isolate(1, 2, fakekafka.Tool)
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c)
	require.NoError(t, err)
	assert.Len(t, metadata.Brokers, 4)
	assert.EqualValues(t, 1, metadata.Topics[0].Partitions[0].Leader)
	_, err = c.Request(t.Context(), kmsg.NewPtrDescribeQuorumRequest())
	assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = c.Broker(3).Request(t.Context(), kmsg.NewPtrMetadataRequest())
	assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

// A returning leader always saves its diverged record to a file. It also keeps the record in its log, but only if it
// has become an observer.
func TestOldSiteReturns(t *testing.T) {
	for observers, wantKept := range map[string]bool{"east": true, "": false} {
		c := newSites()
		c.Isolate(1, 2)
		require.NoError(t, c.ProduceNear(1, "orders", 0, record))
		electWest(t, c, observers)
		c.Heal()
		assert.Equal(t, wantKept, slices.Contains(c.Records("orders", 0, 1), record), "whether the log keeps the record")

		dirs := c.Mount(1, t.TempDir())
		file := filepath.Join(dirs[0], "10.11.0.AAAAAAAAAAEAAAAAAAAAAA.orders-0.saved.log")
		saved, err := segment.Decode(lo.Must(os.ReadFile(file)))
		require.NoError(t, err)
		assert.Equal(t, []segment.Record{record}, saved)
		require.NoError(t, os.Remove(file))
		assert.Empty(t, c.SavedRecords("orders", 0, 1))
	}
}

// A group has committed offset 15, but a failover truncates the log to offset 10. Each case then writes refill new
// records, and expects the consumer to receive want records.
func TestGroupBeyondTheLogEnd(t *testing.T) {
	for _, tc := range []struct {
		name    string
		spec    fakekafka.ConsumerSpec
		restart bool
		refill  int
		want    int
	}{
		{name: "a running consumer detects the truncation by its leader epoch", refill: 8, want: 8},
		{name: "a restarted consumer detects the truncation by its committed epoch", restart: true, refill: 8, want: 8},
		{name: "without epochs, new records are skipped", spec: fakekafka.ConsumerSpec{NoEpochs: true}, refill: 8, want: 3},
		{name: "without epochs, the consumer resets to the end", spec: fakekafka.ConsumerSpec{NoEpochs: true}, refill: 2},
		{
			name:   "without epochs and with Earliest, the consumer resets to the start",
			spec:   fakekafka.ConsumerSpec{NoEpochs: true, Earliest: true},
			refill: 2,
			want:   12,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newSites()
			tc.spec.Group = "billing"
			tc.spec.Topics = []string{"orders"}
			consumer := c.NewConsumer(tc.spec)
			consumer.Poll()
			lagOn(c, "orders")
			c.Write("orders", 5)
			require.Len(t, consumer.Poll(), 5)
			require.NoError(t, consumer.Commit())
			c.Kill(1, 2)
			electWest(t, c, "east")
			assert.EqualValues(t, 15, c.CommittedOffset("billing", "orders", 0))
			if tc.restart {
				consumer.Close()
			}
			c.Write("orders", tc.refill)
			assert.Len(t, consumer.Poll(), tc.want)
		})
	}
}

func TestLostMarkerBlocksConsumers(t *testing.T) {
	for _, tc := range []struct {
		name        string
		lagging     []string
		wantBlocked bool
	}{
		{name: "the coordinator never resends a completed marker", lagging: []string{"orders"}, wantBlocked: true},
		{name: "the coordinator aborts after the timeout", lagging: []string{"orders", fakekafka.TransactionsTopic}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSites()
				producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
				require.NoError(t, producer.Send("orders", 0, record))
				for _, topic := range tc.lagging {
					lagOn(c, topic)
				}
				require.NoError(t, producer.Commit())
				records, _, _ := c.ReadCommitted("orders", 0)
				require.Len(t, records, 11)
				c.Kill(1, 2)
				electWest(t, c, "east")
				time.Sleep(2 * time.Minute)
				records, blocked, err := c.ReadCommitted("orders", 0)
				require.NoError(t, err)
				assert.Len(t, records, 10)
				assert.Equal(t, tc.wantBlocked, blocked)
			})
		})
	}
}

// This test checks the model's wire formats by reading them with franz-go's consumer and admin client.
func TestGroupsAndTransactionsOverTCP(t *testing.T) {
	ctx := t.Context()
	c := newSites()
	producer := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments", V2: true})
	require.NoError(t, producer.Send("orders", 0, segment.Record{Value: "aborted"}))
	require.NoError(t, producer.Abort())
	require.NoError(t, producer.Send("orders", 0, record))
	c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}}).Poll()
	client := lo.Must(kgo.NewClient(
		kgo.SeedBrokers(strings.Split(lo.Must(c.Listen(ctx)), ",")...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	))
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	orders := kadm.TopicsSet{"orders": {0: {}}}

	open := lo.Must(admin.DescribeProducers(ctx, orders)).SortedProducers()[0]
	assert.EqualValues(t, 12, open.CurrentTxnStartOffset)
	for epoch, want := range []error{kerr.InvalidProducerEpoch, nil} {
		marker := kadm.TxnMarkers{ProducerID: open.ProducerID, ProducerEpoch: int16(epoch), Commit: true, Topics: orders}
		assert.Equal(t, want, lo.Must(admin.WriteTxnMarkers(ctx, marker)).SortedPartitions()[0].Err)
	}
	client.AddConsumeTopics("orders")
	records := client.PollFetches(ctx).Records()
	require.Len(t, records, 11)
	assert.Equal(t, record.Value, string(records[10].Value))

	assert.Equal(t, []string{"billing"}, lo.Must(admin.ListGroups(ctx)).Groups())
	offsets := kadm.Offsets{"orders": {0: {Topic: "orders", At: 7, LeaderEpoch: -1}}}
	assert.ErrorIs(t, admin.CommitAllOffsets(ctx, "billing", offsets), kerr.UnknownMemberID)
	member := lo.Must(admin.DescribeGroups(ctx, "billing"))["billing"].Members[0].MemberID
	leave := kmsg.LeaveGroupRequest{Group: "billing", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
	require.Zero(t, lo.Must(leave.RequestWith(ctx, client)).Members[0].ErrorCode)
	require.NoError(t, admin.CommitAllOffsets(ctx, "billing", offsets))
	assert.EqualValues(t, 7, lo.Must(admin.FetchOffsets(ctx, "billing"))["orders"][0].At)
}

// An observer fails together with its leader, after it alone has fetched a record.
func TestARestartedObserverRecognizesUncommittedRecordsAfterTheFirstEpoch(t *testing.T) {
	c := newSites()
	for _, leader := range []int32{1, 2} {
		require.NoError(t, c.ProduceNear(leader, "orders", 0, record))
		c.Kill(leader, 3)
		c.AppendUncommitted("orders", 0, 3, record)
		c.Start(leader, 3)
		assert.Len(t, c.SavedRecords("orders", 0, 3), 1, "only the record of the first epoch is reported")
	}
}
