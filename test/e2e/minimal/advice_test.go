package minimal

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestAfterAPromotion checks what observerctl does and advises in the states that a promotion can leave behind.
func TestAfterAPromotion(t *testing.T) {
	tier.Shard(t, "by-hand")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		f := framework.StartMinimal(t, localtest.Spec{Mode: mode, Brokers: 4})
		f.Create("orders", []int32{1, 2, 3}, "min.insync.replicas=2")
		f.Write("orders", 5)
		f.Command(exit.Done, "protect", "--all", "--observer", "4", "--yes")
		loseStateOfWatch(f)
		demoteDuringReassignment(f)
		electStaleObserver(f)
		electWithScripts(f)
	})
}

// awaitAdvice waits until status has the finding, and its first step passes the check.
func awaitAdvice(f framework.Fixture, id status.ID, check func(advice.Step) bool) {
	f.Await("status advises on "+string(id), func(t *assert.CollectT) {
		var report status.Report
		f.CommandJSON(t, &report, "status")
		require.Contains(t, report.Findings.IDs(), id)
		require.NotEmpty(t, report.Advice)
		require.True(t, check(report.Advice[0].Steps[0]), report.Advice)
	})
}

// loseStateOfWatch follows the advice for a policy that nobody turns off again.
func loseStateOfWatch(f framework.Fixture) {
	watch := framework.StartDaemon(f, framework.Observerctl(f), "watch", "--promote", "--state-dir", f.TempDir(),
		"--listen", "127.0.0.1:0", "--bootstrap-server", f.Bootstrap())
	f.Stop(2, 3)
	f.AwaitISR("orders", 1, 4)
	watch.Kill()
	f.Restart(2, 3)
	f.AwaitISR("orders", 1, 2, 3)
	awaitAdvice(f, "promotion-open", func(s advice.Step) bool {
		return s.Kind == advice.SetPolicy && s.Targets.Policy == "off"
	})
	f.Command(exit.Done, "policy", "off", "--yes")
}

// demoteDuringReassignment leaves broker 4 stopped, and an observer.
func demoteDuringReassignment(f framework.Fixture) {
	f.Command(exit.Done, "promote", "4", "--yes")
	target := []int32{1, 3, 4}
	f.Create("moved", []int32{1, 2, 4}, "min.insync.replicas=2")
	f.Stop(4)
	f.AwaitISR("moved", 1, 2)

	admin := kadm.NewClient(f.Client())
	moved, err := admin.AlterPartitionAssignments(f.Context(), kadm.AlterPartitionAssignmentsReq{"moved": {0: target}})
	require.NoError(f, err)
	require.NoError(f, moved.Error())
	f.AwaitISR("moved", 1, 2, 3)
	ongoing, err := admin.ListPartitionReassignments(f.Context(), kadm.TopicsSet{"moved": {0: {}}})
	require.NoError(f, err)
	require.NotEmpty(f, ongoing["moved"], "the reassignment waits for broker 4")

	f.Command(exit.Done, "demote", "4", "--yes")
	f.AwaitPartitions("moved", "the target", func(p localkafka.Partition) bool { return slices.Equal(p.Replicas, target) })
}

// electStaleObserver elects broker 4, which lacks the records that were written while it was stopped.
func electStaleObserver(f framework.Fixture) {
	copiesFirst := func(s advice.Step) bool {
		return s.Kind == advice.StartBrokers && s.Forecast.Condition == advice.AfterCopyingOwnLogs
	}
	f.Write("orders", 5)
	f.Kill(1, 2, 3)
	f.Restart(4)
	f.AwaitLeader("orders", -1)
	f.Command(exit.Refused, "promote", "4", "--yes")
	f.Command(exit.Done, "elect", "--fenced", "--yes")
	f.AwaitLeader("orders", 4)
	awaitAdvice(f, "election-suspect", copiesFirst)

	f.Restart(1)
	f.AwaitISR("orders", 1, 4)
	require.NoError(f, f.ElectPreferred("orders"))
	f.AwaitLeader("orders", 1)
	awaitAdvice(f, "election-suspect", copiesFirst)
}

// electWithScripts undoes the election, loses the full replicas again, and does without observerctl.
func electWithScripts(f framework.Fixture) {
	f.Restart(2, 3)
	f.AwaitISR("orders", 1, 2, 3, 4)
	f.AwaitISR("moved", 1, 3, 4)
	f.Command(exit.Done, "elect", "--restore", "--yes")
	f.AwaitISR("orders", 1, 2, 3)
	f.Kill(1, 2, 3)
	f.AwaitLeader("orders", -1)

	newOperator(f).follow(runbook, "Elect with Kafka's scripts")

	f.AwaitLeader("orders", 4)
	f.Write("orders", 5)
}
