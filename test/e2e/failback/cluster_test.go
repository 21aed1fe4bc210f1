package failback

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// A producer keeps writing to the topic orders. The topic idle gets its records before the incident.
const (
	orders      = "orders"
	idle        = "idle"
	idleRecords = 5
)

var brokers = []int32{1, 2, 3, 4}

type cluster struct {
	framework.Fixture
	full    []int32
	traffic *framework.Traffic
	before  map[string]*string
}

// start returns a protected cluster with one broker in each of the four given racks.
func start(t *testing.T, spec localtest.Spec, racks string, observers ...int32) *cluster {
	spec.Brokers, spec.KafkaDefaults, spec.Racks = len(brokers), true, map[int32]string{}
	spec.Properties = map[string]string{"min.insync.replicas": "2"}
	for i, rack := range strings.Fields(racks) {
		spec.Racks[brokers[i]] = rack
	}
	c := &cluster{full: lo.Without(brokers, observers...)}
	c.Fixture = framework.StartVersion(t, framework.VersionFor(spec.Mode), spec)
	t.Chdir(t.TempDir()) // for exports

	ids := lo.Map(observers, func(id int32, _ int) string { return fmt.Sprint(id) })
	c.Set("observer.broker.ids", strings.Join(ids, ","))
	c.Create(orders, brokers)
	c.Create(idle, brokers)
	c.writeSequence(idle, idleRecords)
	c.Command(exit.Done, "protect", "--all", "--yes")
	c.AwaitCommitted(4, idle, idleRecords)
	c.before = c.settings()
	c.traffic = c.StartTraffic(orders, 100)
	c.AwaitWrites(c.traffic, 5)
	return c
}

// writeSequence writes the keys that [framework.Fixture.RequireSequence] expects.
func (c *cluster) writeSequence(topic string, count int) {
	client := c.Client()
	defer client.Close()
	for key := range count {
		require.NoError(c, c.Produce(client, topic, fmt.Sprint(key), 100))
	}
}

// settings returns the cluster defaults, without the tool's notes.
func (c *cluster) settings() map[string]*string {
	return lo.PickBy(c.Defaults(c, 4), func(key string, _ *string) bool {
		return !strings.HasPrefix(key, kafka.NotePrefix)
	})
}

func (c *cluster) status(t require.TestingT) (report status.Report) {
	c.CommandJSON(t, &report, "status")
	c.Log("status:", report.Headline, report.Findings.WithoutRisks().Details())
	return report
}

// followAdvice performs what status advises first, until the cluster is healthy and no advice is left. It waits while
// replicas catch up. Each command must succeed at its first attempt.
func (c *cluster) followAdvice() {
	for range 8 {
		var steps []advice.Step
		c.Await("status is healthy, or has something to do", func(t *assert.CollectT) {
			report := c.status(t)
			steps = nil
			if len(report.Advice) > 0 {
				steps = slices.DeleteFunc(report.Advice[0].Steps, isOptional)
			}
			isRestored := report.Verdict == status.OK && !slices.Contains(report.Findings.IDs(), "standby-site-leads")
			require.True(t, isRestored || len(steps) > 0)
		})
		if len(steps) == 0 {
			return
		}
		c.perform(steps)
	}
	c.Fatal("the advice does not end")
}

// isOptional reports whether a step only informs, or applies only if a problem lasts.
func isOptional(s advice.Step) bool {
	informs := slices.Contains([]advice.Kind{advice.Status, advice.Lag, advice.CheckServerLog}, s.Kind)
	return informs || s.Forecast.Condition == advice.IfStillStalled || s.Forecast.Condition == advice.IfDisksLost
}

func (c *cluster) perform(steps []advice.Step) {
	for _, step := range steps {
		c.Log("$", step.Instruction(advice.Connection{}))
		nodes := slices.Concat(step.Targets.Brokers, step.Targets.Controllers)
		running, stopped := lo.FilterReject(nodes, func(id int32, _ int) bool { return c.Cluster.Node(id).Running() })
		switch step.Kind {
		case advice.StartBrokers, advice.StartControllers:
			c.Restart(stopped...)
			c.Converge()
		case advice.StopBrokers:
			c.Stop(running...)
		default:
			result := c.TryCommand(append(step.Args(advice.Connection{}), "--yes")...)
			c.Log(result.Output())
			require.Equal(c, exit.Done, result.Code)
		}
	}
}

// requireAsBefore requires the original settings and roles, in the existing topics and in one that Kafka places now.
func (c *cluster) requireAsBefore() {
	require.Equal(c, c.before, c.settings())
	_, err := c.Admin.CreateTopic(c.Context(), 2, int16(len(brokers)), nil, "new")
	require.NoError(c, err)
	for _, topic := range []string{orders, idle, "new"} {
		c.AwaitISR(topic, c.full...)
		configs := lo.Must(c.Admin.DescribeTopicConfigs(c.Context(), topic))
		for _, entry := range configs[0].Configs {
			require.NotEqual(c, kmsg.ConfigSourceDynamicTopicConfig, entry.Source, "%s of %s", entry.Key, topic)
		}
	}
	c.AwaitWrites(c.traffic, 5)
}
