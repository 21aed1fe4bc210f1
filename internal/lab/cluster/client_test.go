package cluster

import (
	"net/netip"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAdminAvoidsPausedBrokers(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(3))
	require.NoError(t, err)
	defer fake.Close()
	c := &Cluster{byID: map[int32]*Node{}}
	for id, addr := range fake.ListenAddrs() {
		port := int(netip.MustParseAddrPort(addr).Port())
		n := &Node{ID: int32(id), role: roleBroker, host: "127.0.0.1", Port: port, cmd: new(exec.Cmd), paused: id == 1}
		c.Nodes, c.byID[n.ID] = append(c.Nodes, n), n
	}
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		assert.NotEqualValues(t, 1, fake.CurrentNode(), kmsg.NameForKey(req.Key()))
		return nil, nil, false
	})
	admin, err := c.Admin()
	require.NoError(t, err)
	defer admin.Close()
	for range 2 * len(c.Nodes) { // the client rotates through the brokers
		require.NoError(t, c.Configure(t.Context(), nil))
	}
}
