package broker

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestGuardWithFrozenLeader checks that an unresponsive leader cannot block an observer. When a fetch response shows
// that their logs have diverged, the observer's truncation guard asks the leader about an earlier epoch. The test
// pauses the leader just before that request. The observer must still apply metadata, which needs the fetcher's lock.
func TestGuardWithFrozenLeader(t *testing.T) {
	tier.Shard(t, "guard")
	f := start(t, localtest.Spec{Brokers: 2, Properties: map[string]string{"request.timeout.ms": framework.Never}})
	f.Set("observer.broker.ids", "2")
	l := divergeAcrossEpochs(f, "cleanup.policy=compact")
	leader := f.Cluster.Node(1)

	f.Stop(2) // the observer checks its log again when it restarts
	f.FreezeAfterOneFetch(1, 2)

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = append(create.Topics, localkafka.Topic("later", [][]int32{{2}}))
	resp, err := create.RequestWith(f.Context(), f.Broker(2))
	require.NoError(f, err)
	require.Zero(f, resp.Topics[0].ErrorCode)
	f.Await("the observer leads a new partition", func(t *assert.CollectT) { require.DirExists(t, f.Path(2, "later-0")) })
	require.NotContains(f, f.ObserverState(2), "diverged."+l.Topic+"-0", "the guard still waits for the leader")

	require.NoError(f, leader.Resume())
	awaitDiverged(f, l, kafka.TailCompacted)
}
