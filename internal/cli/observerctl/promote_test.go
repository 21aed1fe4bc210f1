package observerctl_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/tier"
)

// Each case runs one command on a cluster whose observers are defined only in the brokers' observer.ids files.
func TestObserversOfTextFile(t *testing.T) {
	for name, test := range map[string]func(ctltest.Console){
		"promote": func(c ctltest.Console) {
			c.RunReadOnly(exit.Failed, "promote 4", "controllers: 5", "timed out")
			time.AfterFunc(time.Minute, func() { c.WriteObserverFile([]int32{5}, 101, 102, 103, 1, 2, 3, 4, 5) })
			c.RunReadOnly(exit.Done, "promote 4")
			require.Contains(c.T, c.Partition("orders", 0).ISR, int32(4))
		},
		"protect": func(c ctltest.Console) {
			c.Run(exit.Done, "protect --all --observer 4", "observer.ids")
			require.Equal(c.T, "4,5", c.Defaults()["observer.broker.ids"])
		},
		"status": func(c ctltest.Console) { c.Run(exit.Done, "status") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				spec := fakekafka.Spec{Racks: make([]string, 5), ObserverFile: []int32{4, 5}}
				c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
				c.CreateTopic("orders", 1, ctltest.TwoObservers)
				c.Write("orders", 5)
				test(c)
			})
		})
	}
}

func TestConfigChangesResumeAfterAnyRequest(t *testing.T) {
	tier.Slow(t)
	const (
		ids    = "observer.broker.ids"
		policy = "observer.topic.orders.promotion"
	)
	tests := []struct {
		name string
		line string
		want map[string]string
	}{
		{name: "promote", line: "promote 4", want: map[string]string{ids: "5", policy: "none"}},
		{name: "auto", line: "policy on --topic orders", want: map[string]string{ids: "4,5", policy: "under-min-isr"}},
		{name: "reset", line: "policy reset --topic orders", want: map[string]string{ids: "4,5"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for last, killed := 0, true; killed; last++ {
				ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
					c.SetDefault(policy, "none")
					killed = c.KillAfter(test.line, last)
					c.Run(exit.Done, test.line)
					require.Equal(c.T, test.want, c.Defaults())
				})
			}
		})
	}
}

// If the topics or their configuration cannot be read, promote and demote must not claim that writes work.
func TestPromoteUnknownAvailability(t *testing.T) {
	empty, err := kfake.NewCluster(kfake.NumBrokers(2))
	require.NoError(t, err)
	defer empty.Close()
	reportGeneration(empty)
	result := clitest.RunProcess(t, "demote", "1", "--yes", "--bootstrap-server", empty.ListenAddrs()[0])
	require.Equal(t, exit.Done, result.Code, result.Output())
	assert.Contains(t, result.Stdout, "there are no topics")
	assert.NotContains(t, result.Stdout, "writes work")

	c, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
	reportGeneration(c)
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
	result = clitest.RunProcess(t, "promote", "1", "--yes", "--bootstrap-server", c.ListenAddrs()[0])
	assert.Equal(t, exit.Failed, result.Code, result.Output())
	assert.Contains(t, result.Stderr, "it is not known whether writes work on 1 partition: min.insync.replicas: "+
		"TOPIC_AUTHORIZATION_FAILED: you need DESCRIBE_CONFIGS")
}

// An unresponsive broker stays in the ISR for a while, and blocks acks=all.
func TestPromoteUnresponsiveBroker(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	defer c.Close()
	reportGeneration(c)
	c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		broken := c.CurrentNode() == 2 &&
			req.(*kmsg.DescribeConfigsRequest).Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker
		return nil, io.EOF, broken
	})
	result := clitest.RunProcess(t, "promote", "1", "--yes", "--bootstrap-server", c.ListenAddrs()[0])
	assert.Equal(t, exit.Failed, result.Code, result.Output())
	assert.Contains(t, result.Stdout, "writes still fail on 1 partition;")
}

func TestPromoteAdvisesItsUndo(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Follow(c.Advised(exit.Done, "promote 4 --topic orders"), advice.Undo)
		c.RequireEachOnce(nil)

		c.Kill(1, 2)
		failover := c.Advised(exit.Done, "promote 4")
		c.Start(1, 2)
		c.Follow(failover, advice.UndoAfterOutage)
		c.RequireEachOnce(nil)
	})
}

func TestPromoteRejectsItsArguments(t *testing.T) {
	tests := []struct {
		name       string
		line, want string
	}{
		{name: "no broker", line: "promote", want: "specify a broker ID"},
		{name: "two scopes", line: "promote 4 --topic orders --default-only", want: "cannot be combined"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.RunReadOnly(exit.Usage, test.line, test.want)
			})
		})
	}
}
