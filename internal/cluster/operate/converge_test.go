package operate_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

func TestSnapshotAfterChangeOutlastsStaleMetadata(t *testing.T) {
	c, client := fakeCluster(t, kfake.SeedTopics(1, "orders"))
	_, err := client.Snapshot(t.Context())
	require.NoError(t, err)
	resp, err := client.Ask(t.Context(), 0, kmsg.NewPtrMetadataRequest())
	require.NoError(t, err)
	stale := resp.(*kmsg.MetadataResponse)
	stale.Topics[0].Partitions[0].Leader = kafka.None

	// Broker 2 lags for three polls. Until then, snapshots get its view, too.
	polls := 0
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		poll := len(req.(*kmsg.MetadataRequest).Topics) > 0
		if polls == 3 || poll && c.CurrentNode() != 2 {
			return nil, nil, false
		}
		if poll {
			polls++
		}
		return stale, nil, true
	})
	s, err := operate.SnapshotAfterChange(t.Context(), client)
	require.NoError(t, err)
	p := s.Partition("orders", 0)
	require.True(t, slices.Contains(p.Replicas, p.Leader), "leader %d", p.Leader)
}
