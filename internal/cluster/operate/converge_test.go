package operate_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
)

// staleCluster has a broker 1 that reports no leaders until it has caught up. Snapshots are read from that broker.
type staleCluster struct {
	*fakekafka.Cluster
	caughtUp time.Time
}

func (c staleCluster) Broker(id int32) kmsg.Requestor {
	if id == 1 && time.Now().Before(c.caughtUp) {
		return staleBroker{Requestor: c.Cluster.Broker(id)}
	}
	return c.Cluster.Broker(id)
}

type staleBroker struct{ kmsg.Requestor }

func (b staleBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.Requestor.Request(ctx, req)
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok {
		for _, topic := range metadata.Topics {
			topic.Partitions[0].Leader = kafka.None
		}
	}
	return resp, err
}

func TestSnapshotAfterChangeOutlastsStaleMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c"}})
		c.CreateTopic("orders", 1, []int32{2, 1, 3})
		caughtUp := time.Now().Add(2 * time.Second)
		client := kafka.NewClient(staleCluster{Cluster: c, caughtUp: caughtUp})
		s, err := client.Snapshot(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, kafka.None, s.Partition("orders", 0).Leader, "a plain snapshot is stale")

		s, err = operate.SnapshotAfterChange(t.Context(), client)
		require.NoError(t, err)
		require.EqualValues(t, 2, s.Partition("orders", 0).Leader)
		require.WithinDuration(t, caughtUp, time.Now(), time.Second, "the wait ends when the brokers agree")
	})
}

func TestSnapshotAfterChangeAwaitsNoBrokerIfWritesWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c"}})
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		var requests atomic.Int32
		count := func(resp *kmsg.MetadataResponse) {
			if len(resp.Topics) > 0 {
				requests.Add(1)
			}
		}
		client := kafka.NewClient(kafkatest.EditResponses(c, kafkatest.On(count)))
		_, err := client.Snapshot(t.Context())
		require.NoError(t, err)
		synctest.Wait()
		ofOneSnapshot := requests.Swap(0)

		_, err = operate.SnapshotAfterChange(t.Context(), client)

		require.NoError(t, err)
		require.LessOrEqual(t, requests.Load(), ofOneSnapshot)
	})
}
