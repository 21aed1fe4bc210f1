package fakekafka_test

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
)

// newCluster returns three full replicas and observer 4, with ten records in orders-0.
func newCluster(spec fakekafka.Spec) *fakekafka.Cluster {
	spec.Racks = []string{"a", "b", "c", "d", "a"}
	c := fakekafka.New(spec)
	c.SetDefault("observer.broker.ids", "4")
	c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
	c.Write("orders", 10)
	return c
}

func TestPromotionPolicies(t *testing.T) {
	for _, tc := range []struct {
		name string // the value of the promotion policy
		// The expected ISR after one and after two full replicas have been killed.
		afterOneLoss   []int32
		afterTwoLosses []int32
	}{
		{name: "none", afterOneLoss: []int32{1, 2}, afterTwoLosses: []int32{1}},
		{name: "under-min-isr", afterOneLoss: []int32{1, 2}, afterTwoLosses: []int32{1, 4}},
		{name: "under-replicated", afterOneLoss: []int32{1, 2, 4}, afterTwoLosses: []int32{1, 4}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(fakekafka.Spec{})
				c.SetDefault("observer.topic.orders.promotion", tc.name)
				c.Kill(3)
				assert.Equal(t, tc.afterOneLoss, c.Partition("orders", 0).ISR)
				c.Kill(2)
				assert.Equal(t, tc.afterTwoLosses, c.Partition("orders", 0).ISR)
				acknowledged := len(c.Write("orders", 1)) == 1
				assert.Equal(t, len(tc.afterTwoLosses) >= 2, acknowledged)
				c.Start(2, 3)
				assert.Subset(t, c.Partition("orders", 0).ISR, tc.afterTwoLosses, "a promoted observer stays for 30 s")
				time.Sleep(31 * time.Second)
				assert.Equal(t, []int32{1, 2, 3}, c.Partition("orders", 0).ISR)
			})
		})
	}
}

// TestStretchedPromotion checks which observers are promoted when the replicas span two racks.
func TestStretchedPromotion(t *testing.T) {
	newStretched := func(key, observers string) *fakekafka.Cluster {
		c := fakekafka.New(fakekafka.Spec{Racks: []string{"east", "west", "east", "west"}})
		c.SetDefault(key, observers)
		c.SetDefault("observer.promotion", "under-replicated")
		return c
	}
	c := newStretched("observer.broker.ids", "3,4")
	c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
	c.Kill(2)
	assert.Equal(t, []int32{1, 3, 4}, c.Partition("orders", 0).ISR, "observer 4 must join to cover the lost rack")

	c = newStretched("observer.racks", "west")
	c.CreateTopic("orders", 1, []int32{1, 3, 2, 4})
	c.Kill(4)
	c.Unregister(4)
	assert.Equal(t, []int32{1, 3}, c.Partition("orders", 0).ISR, "losing observer 4 must not promote observer 2")
}

// When the leader loses records, the observer stops fetching and keeps its log instead of truncating it.
func TestTruncationGuard(t *testing.T) {
	for _, elr := range []bool{false, true} {
		c := newCluster(fakekafka.Spec{ELR: elr})
		kept := c.Records("orders", 0, 4)
		c.Kill(1, 2, 3)
		c.LoseTail(4, 1, 2, 3)
		c.Start(1, 2, 3)
		require.Len(t, c.Write("orders", 5), 5)
		c.SetDefault("observer.broker.ids", "")
		assert.Equal(t, kept, c.Records("orders", 0, 4), "removal from the observer list must not truncate the log")
		c.Stop(c.Partition("orders", 0).Leader)
		assert.Equal(t, c.Records("orders", 0, 1), c.Records("orders", 0, 4), "a new leader epoch truncates the log")
	}
}

func TestUncleanElectionSkipsObservers(t *testing.T) {
	c := newCluster(fakekafka.Spec{ELR: true})
	c.Kill(1, 2, 3)
	assert.Equal(t, []int32{2, 3}, c.Partition("orders", 0).ELR)
	elect := func() int32 {
		_, err := c.Request(t.Context(), &kmsg.ElectLeadersRequest{ElectionType: 1})
		require.NoError(t, err)
		return c.Partition("orders", 0).Leader
	}
	assert.EqualValues(t, -1, elect())
	c.SetDefault("observer.broker.ids", "")
	assert.EqualValues(t, 4, elect())
}

func TestLostQuorumFreezesMetadata(t *testing.T) {
	c := newCluster(fakekafka.Spec{Controllers: []int32{1, 2, 3}})
	c.Kill(2, 3)
	assert.Equal(t, []int32{1, 2, 3}, c.Partition("orders", 0).ISR)
	assert.Empty(t, c.Write("orders", 1))
	_, err := c.Request(t.Context(), kmsg.NewPtrDescribeQuorumRequest())
	assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestThrottledReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(fakekafka.Spec{})
		c.SetTopicConfig("orders", "follower.replication.throttled.replicas", "0:05")
		c.SetBrokerConfig(5, "follower.replication.throttled.rate", "50")
		require.NoError(t, c.Reassign("orders", 0, 5, 2, 3, 4))
		assert.Equal(t, []int32{5}, c.Partition("orders", 0).Adding)
		time.Sleep(10 * time.Second)
		assert.Equal(t, []int32{5, 2, 3, 4}, c.Partition("orders", 0).Replicas)
		assert.Empty(t, c.Records("orders", 0, 1))
		assert.ErrorIs(t, c.Reassign("orders", 0), kerr.NoReassignmentInProgress)
	})
}

func TestHookFailsRequest(t *testing.T) {
	c := newCluster(fakekafka.Spec{})
	results := []error{nil, io.EOF, nil}
	c.Intercept(func(n int, _ int32, _ kmsg.Request) error { return results[n-1] })
	for _, want := range results {
		_, err := c.Request(t.Context(), kmsg.NewPtrMetadataRequest())
		assert.Equal(t, want, err)
	}
}

func TestClientOverTCP(t *testing.T) {
	for _, version := range []string{"3.6", "4.1"} {
		bootstrap, err := newCluster(fakekafka.Spec{Version: version}).Listen(t.Context())
		require.NoError(t, err)
		client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		_, err = client.Request(t.Context(), kmsg.NewPtrDescribeQuorumRequest())
		require.NoError(t, err)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("last")}).FirstErr())
		client.AddConsumeTopics("orders")
		records := client.PollFetches(t.Context()).Records()
		require.Len(t, records, 11)
		assert.Equal(t, "last", string(records[10].Value))
	}
}
