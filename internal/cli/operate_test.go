package cli_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
)

// fakeKafka starts a cluster of three brokers with the topic orders: kafka. It sets KAFKA to its address.
func fakeKafka(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: kafka")
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(2, "orders"), kfake.ClusterID("fake"))
	ts.Check(err)
	ts.Defer(c.Close)
	ts.Setenv("KAFKA", strings.Join(c.ListenAddrs(), ","))
}

// fakeKRaft is like fakeKafka, but with racks, a controller quorum and cluster defaults: kraft [KEY=VALUE]...
func fakeKRaft(ts *testscript.TestScript, _ bool, args []string) {
	configs := map[string]string{}
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		configs[key] = value
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders", "orders.racks"),
		kfake.ClusterID("fake"), kfake.BrokerConfigs(configs))
	ts.Check(err)
	ts.Defer(c.Close)
	ts.Check(errors.Join(c.MoveTopicPartition("orders", 0, 0), c.MoveTopicPartition("orders.racks", 0, 0)))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	ts.Check(err)
	defer client.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), client)
	ts.Check(err)
	for i, b := range metadata.Brokers {
		metadata.Brokers[i].Rack = &[]string{"east", "west", "west"}[b.NodeID]
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(context.Background(), client)
	ts.Check(err)
	versions.ApiKeys = append(versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(kmsg.DescribeQuorum)})
	quorum := &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{
		{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{}}},
	}}
	for _, resp := range []kmsg.Response{metadata, versions, quorum} {
		c.ControlKey(resp.Key(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			return resp, nil, req.GetVersion() == resp.GetVersion()
		})
	}
	ts.Setenv("KAFKA", strings.Join(c.ListenAddrs(), ","))
}

// observerPatch returns a command that re-executes the test binary; TestMain dispatches on its name.
func observerPatch(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Args = append([]string{"observer-patch"}, args...)
	return cmd
}

// Unreadable or diverged logs must not be reported as healthy.
func TestLagReportsProblems(t *testing.T) {
	empty, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer empty.Close()
	for _, command := range []string{"lag", "elect"} {
		code, out, errs := runCLI(t, t.Context(), command, "--bootstrap-server", empty.ListenAddrs()[0])
		assert.Equal(t, exit.Failed, code, out)
		assert.Contains(t, errs, "there are no topics, or you need DESCRIBE on them")
	}

	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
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
	code, out, errs := runCLI(t, t.Context(), "lag", "--bootstrap-server", c.ListenAddrs()[0])
	require.Equal(t, exit.Done, code, errs)
	assert.Regexp(t, `(?m)^orders-0 .* 100 .* has records that the leader lost$`, out)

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
	code, out, errs = runCLI(t, t.Context(), "elect", "--bootstrap-server", c.ListenAddrs()[0])
	require.Equal(t, exit.Done, code, errs)
	assert.Contains(t, out, "The number of records is not known: TOPIC_AUTHORIZATION_FAILED: you need READ on the topics")
}

func TestPromoteUnknownAvailability(t *testing.T) {
	empty, err := kfake.NewCluster(kfake.NumBrokers(2))
	require.NoError(t, err)
	defer empty.Close()
	code, out, errs := runCLI(t, t.Context(), "demote", "1", "--bootstrap-server", empty.ListenAddrs()[0])
	require.Equal(t, exit.Done, code, errs)
	assert.Contains(t, out, "there are no topics, or you need DESCRIBE on them")
	assert.NotContains(t, out, "writes work")

	c, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
	c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		asked := req.(*kmsg.DescribeConfigsRequest).Resources[0]
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType = asked.ResourceType
		r.ResourceName = asked.ResourceName
		r.ErrorCode = kerr.TopicAuthorizationFailed.Code
		resp.Resources = append(resp.Resources, r)
		return resp, nil, asked.ResourceType == kmsg.ConfigResourceTypeTopic
	})
	code, out, errs = runCLI(t, t.Context(), "promote", "1", "--bootstrap-server", c.ListenAddrs()[0])
	assert.Equal(t, exit.Failed, code, out)
	assert.Contains(t, errs, "it is not known whether writes work on 1 partition: min.insync.replicas: "+
		"TOPIC_AUTHORIZATION_FAILED: you need DESCRIBE_CONFIGS")
}

// An unresponsive broker stays in the ISR for a while, and blocks acks=all.
func TestPromoteUnresponsiveBroker(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
	c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		broken := c.CurrentNode() == 2 &&
			req.(*kmsg.DescribeConfigsRequest).Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker
		return nil, io.EOF, broken
	})
	code, out, errs := runCLI(t, t.Context(), "promote", "1", "--bootstrap-server", c.ListenAddrs()[0])
	assert.Equal(t, exit.Failed, code, errs)
	assert.Contains(t, out, "writes still fail on 1 partition;")
}

// Stock brokers accept the settings, ignore them, and hide their values.
func TestStockBrokersHaveNoObservers(t *testing.T) {
	for _, args := range [][]string{{"demote", "2"}, {"auto", "on"}} {
		c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
		require.NoError(t, err)
		defer c.Close()
		var set atomic.Pointer[string]
		c.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			set.Store(&req.(*kmsg.IncrementalAlterConfigsRequest).Resources[0].Configs[0].Name)
			return nil, nil, false
		})
		c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			asked := req.(*kmsg.DescribeConfigsRequest).Resources[0]
			name := set.Load()
			if asked.ResourceType != kmsg.ConfigResourceTypeBroker || name == nil {
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
			r := kmsg.NewDescribeConfigsResponseResource()
			entry := kmsg.NewDescribeConfigsResponseResourceConfig()
			r.ResourceType = asked.ResourceType
			entry.Name = *name
			r.Configs = append(r.Configs, entry)
			resp.Resources = append(resp.Resources, r)
			return resp, nil, true
		})
		code, out, errs := runCLI(t, t.Context(), append(args, "--bootstrap-server", c.ListenAddrs()[0])...)
		assert.Equal(t, exit.Failed, code, out)
		assert.Contains(t, errs, "there are no observers on brokers 0, 1 and 2: the patch is missing there")
	}
}

func TestStatusLargeCluster(t *testing.T) {
	opts := []kfake.Opt{kfake.NumBrokers(5)}
	for i := range 1000 {
		opts = append(opts, kfake.SeedTopics(100,
			"topic-"+strings.Repeat("x", 10)+string(rune('a'+i/26/26))+string(rune('a'+i/26%26))+string(rune('a'+i%26))))
	}
	c, err := kfake.NewCluster(opts...)
	require.NoError(t, err)
	defer c.Close()
	address := c.ListenAddrs()[0]
	out, err := observerPatch(t, "demote", "4", "--timeout", "1ms", "--bootstrap-server", address).CombinedOutput()
	require.Error(t, err, "its replicas never leave the ISR here")
	require.Contains(t, string(out), "observers: none -> 4")

	cmd := observerPatch(t, "status", "--bootstrap-server", address)
	text, err := cmd.Output()
	require.Error(t, err, "broker 4 has only some of the partitions")
	assert.Contains(t, string(text), "100,000 of 100,000 partitions accept writes")
	assert.Contains(t, string(text), "Observer lag  at most 0 records")
	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	t.Logf("%v of processor time, %d MB", used, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
}
