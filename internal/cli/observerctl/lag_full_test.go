package observerctl_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// Unreadable or diverged logs must not be reported as healthy.
func TestLagReportsProblems(t *testing.T) {
	tier.Slow(t)
	empty, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer empty.Close()
	reportGeneration(empty)
	for _, command := range []string{"lag", "elect"} {
		result := clitest.RunProcess(t, append(strings.Fields(command), "--bootstrap-server", empty.ListenAddrs()[0])...)
		assert.Equal(t, exit.Failed, result.Code, result.Output())
		assert.Contains(t, result.Stderr, "there are no topics")
	}

	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
	reportGeneration(c)
	leader := c.LeaderFor("orders", 0)
	c.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		rt := kmsg.NewListOffsetsResponseTopic()
		rp := kmsg.NewListOffsetsResponseTopicPartition()
		rt.Topic = "orders"
		rp.Offset = 100
		if c.CurrentNode() == leader {
			rp.Offset = 50
		}
		rt.Partitions = append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp, nil, true
	})
	result := clitest.RunProcess(t, "lag", "--bootstrap-server", c.ListenAddrs()[0])
	require.Equal(t, exit.Done, result.Code, result.Output())
	assert.Regexp(t, `(?m)^orders-0 .* 100 `, result.Stdout)
	assert.Contains(t, result.Stdout, "has records that the leader lost")

	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	require.NoError(t, err)
	defer client.Close()
	observer := kmsg.StringPtr(fmt.Sprint((leader + 1) % 3))
	_, err = kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "observer.broker.ids", Value: observer},
	})
	require.NoError(t, err)
	c.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.TopicAuthorizationFailed.Code
		return resp, nil, true
	})
	result = clitest.RunProcess(t, "salvage", "--dry-run", "--bootstrap-server", c.ListenAddrs()[0])
	require.Equal(t, exit.Failed, result.Code, result.Output())
	assert.Contains(t, result.Stdout,
		"TOPIC_AUTHORIZATION_FAILED: you need READ on the topics")
}
