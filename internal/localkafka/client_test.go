package localkafka

import (
	"net/netip"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeCluster returns a cluster whose running brokers are served by kfake.
func fakeCluster(t *testing.T, options ...kfake.Opt) (*Cluster, *kfake.Cluster) {
	fake, err := kfake.NewCluster(options...)
	require.NoError(t, err)
	t.Cleanup(fake.Close)
	c := &Cluster{byID: map[int32]*Node{}, clients: map[int32]*kgo.Client{}}
	for id, addr := range fake.ListenAddrs() {
		port := int(netip.MustParseAddrPort(addr).Port())
		n := &Node{ID: int32(id), role: roleBroker, Host: "127.0.0.1", Port: port, cmd: new(exec.Cmd)}
		c.Nodes = append(c.Nodes, n)
		c.byID[n.ID] = n
	}
	t.Cleanup(func() {
		// The fake nodes have no processes, so Close must not try to kill them.
		c.Nodes = nil
		assert.NoError(t, c.Close())
	})
	return c, fake
}

// A CreateTopics request can time out and still take effect. CreateTopic must therefore succeed after a timeout or an
// "already exists" error if the topic exists.
func TestCreateTopicOutlastsItsRequest(t *testing.T) {
	for response, want := range map[*kerr.Error]error{
		kerr.RequestTimedOut:    nil,
		kerr.TopicAlreadyExists: nil,
		kerr.PolicyViolation:    kerr.PolicyViolation,
	} {
		c, fake := fakeCluster(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "ledger"))
		fake.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "ledger", ErrorCode: response.Code}}
			return resp, nil, true
		})
		assert.ErrorIs(t, c.CreateTopic(t.Context(), "ledger", [][]int32{{0}}), want, response.Message)
	}
}

func TestAdminAvoidsPausedBrokers(t *testing.T) {
	c, fake := fakeCluster(t, kfake.NumBrokers(3))
	c.byID[1].paused = true
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		assert.NotEqualValues(t, 1, fake.CurrentNode(), kmsg.NameForKey(req.Key()))
		return nil, nil, false
	})
	for range 2 * len(c.Nodes) { // the client rotates through the brokers
		require.NoError(t, c.Configure(t.Context(), nil))
	}
}
