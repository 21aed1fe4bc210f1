package observerctl_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/tier"
)

// TestMain lets tests run observerctl as a subprocess with long timeouts. Tests against kfake need that, because they
// use the real clock.
func TestMain(m *testing.M) {
	run := func(ctx context.Context, env *cli.Env, args []string) int {
		return observerctl.RunWith(ctx, cmdutil.Options{Timeouts: kafkatest.Patient}, env, args)
	}
	clitest.Main(m, clitest.Programs{cli.Observerctl: func() { os.Exit(cli.Main(run, "test")) }})
}

func TestScripts(t *testing.T) {
	tier.Slow(t)
	clitest.Scripts(t, clitest.ScriptCommands{"kafka": fakeKafka, "kraft": fakeKRaft})
}

// fakeKafka implements the script command "kafka". It starts three brokers with the topic orders, and sets $KAFKA to
// their address.
func fakeKafka(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: kafka")
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(2, "orders"), kfake.ClusterID("fake"))
	ts.Check(err)
	ts.Defer(c.Close)
	reportGeneration(c)
	answerAsFollower(c)
	ts.Setenv("KAFKA", strings.Join(c.ListenAddrs(), ","))
}

// reportGeneration makes the brokers answer observer.state like patched ones.
func reportGeneration(c *kfake.Cluster) {
	c.ControlKey(kmsg.DescribeConfigs.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.DescribeConfigsRequest)
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "observer.state.generation", Value: new("4")}},
		}}
		return resp, nil, len(req.Resources) == 1 && slices.Contains(req.Resources[0].ConfigNames, "observer.state")
	})
}

// answerAsFollower makes followers report the offsets of their empty logs, as Kafka's do. kfake has no replicas.
func answerAsFollower(c *kfake.Cluster) {
	c.ControlKey(kmsg.ListOffsets.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.ListOffsetsRequest)
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		for _, topic := range req.Topics {
			answer := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
			for _, p := range topic.Partitions {
				answer.Partitions = append(answer.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition})
			}
			resp.Topics = append(resp.Topics, answer)
		}
		return resp, nil, true
	})
}

// fakeKRaft implements the script command "kraft [KEY=VALUE]...". It is like fakeKafka, but adds racks, a controller
// quorum and the given cluster defaults.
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
	reportGeneration(c)
	answerAsFollower(c)
	ts.Check(errors.Join(c.MoveTopicPartition("orders", 0, 0), c.MoveTopicPartition("orders.racks", 0, 0)))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	ts.Check(err)
	defer client.Close()
	allTopics := &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}
	metadata, err := allTopics.RequestWith(context.Background(), client)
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
			if asked, ok := req.(*kmsg.MetadataRequest); ok && len(asked.Topics) > 0 && asked.IncludeTopicAuthorizedOperations {
				return nil, nil, false
			}
			return resp, nil, req.GetVersion() == resp.GetVersion()
		})
	}
	ts.Setenv("KAFKA", strings.Join(c.ListenAddrs(), ","))
}
