package operate

import (
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestFinalizedUpgrade finalizes an upgrade although status has warned, and repairs the result as status advises.
func TestFinalizedUpgrade(t *testing.T) {
	tier.Shard(t, "operate")
	o := operator{framework.StartVersion(t, "4.1.0", localtest.Spec{
		Brokers:        3,
		FormatArgs:     []string{"--release-version", "3.9"},
		NodeProperties: map[int32]map[string]string{localkafka.FirstController: {"min.insync.replicas": "1"}},
	})}
	o.Command(exit.Done, "demote", "3", "--yes")
	o.Command(exit.Done, "policy", "on", "--yes")
	o.Create("orders", []int32{1, 2, 3})
	o.AwaitISR("orders", 1, 2)
	require.Contains(t, o.awaitVerdict(status.OK, 1).Findings.IDs(), status.ID("min-isr-not-stored"))

	o.runTool("org.apache.kafka.tools.FeatureCommand",
		"--bootstrap-server", o.Bootstrap(), "upgrade", "--release-version", "4.1")
	report := o.awaitStatus("the lower default", func(t *assert.CollectT, r status.Report) {
		require.Contains(t, r.Findings.IDs(), status.ID("min-isr-overridden"))
	})
	require.Equal(t, status.Degraded, report.Verdict)

	printed := strings.Fields(o.advisedStep(report, advice.StoreMinISR).Instruction(advice.Connection{}))
	require.Equal(t, "kafka-configs.sh", printed[0])
	o.runTool("kafka.admin.ConfigCommand", printed[1:]...)
	o.awaitVerdict(status.OK, 1)
	o.lose(2)
	o.AwaitISR("orders", 1, 3)
}

// TestOnlyAPromotedObserverIsLeft loses the full replicas one after another, so that the observer is elected cleanly.
func TestOnlyAPromotedObserverIsLeft(t *testing.T) {
	tier.Shard(t, "operate")
	o := operator{framework.Start(t, localtest.Spec{Brokers: 4})}
	t.Chdir(t.TempDir())
	o.Command(exit.Done, "demote", "4", "--yes")
	o.Command(exit.Done, "policy", "on", "--yes")
	o.CreatePartitions("orders", [][]int32{{1, 2, 3, 4}, {2, 1, 3, 4}})
	o.AwaitISR("orders", 1, 2, 3)
	o.lose(1, 2)
	o.AwaitISR("orders", 3, 4)
	o.produce(1)
	o.lose(3)
	o.AwaitISR("orders", 4)

	step := o.advisedStep(o.awaitOutage(advice.Failover, 1, 2, 3), advice.Failover)
	require.True(t, step.Forecast.Lossless)
	o.Command(exit.Done, append(step.Args(advice.Connection{}), "--yes")...)
	o.produce(1)

	var report diagnosis.Report
	o.CommandJSON(t, &report, "status")
	require.Equal(t, status.Degraded, report.Verdict)
	require.False(t, report.Recovery.MissesRecords(), report.Headline)
	require.EqualValues(t, 2, o.lagOf(isLeader).LogEnd.Value)
}

func (o operator) advisedStep(r status.Report, kind advice.Kind) advice.Step {
	o.Helper()
	steps := lo.FlatMap(r.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
	step, found := lo.Find(steps, func(s advice.Step) bool { return s.Kind == kind })
	require.True(o, found, "%+v", steps)
	return step
}

// runTool runs the main class behind one of Kafka's scripts.
func (o operator) runTool(class string, args ...string) {
	o.Helper()
	_, err := o.Cluster.Node(1).RunTool(o.Context(), class, args...)
	require.NoError(o, err)
}
