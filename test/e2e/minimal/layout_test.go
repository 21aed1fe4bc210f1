package minimal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestRetentionAndReplacement adopts broker 4, whose file has a retention of one day, and replaces it with broker 5.
func TestRetentionAndReplacement(t *testing.T) {
	tier.Shard(t, "by-hand")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		f := framework.StartMinimal(t, localtest.Spec{
			Mode:           mode,
			Brokers:        5,
			Properties:     map[string]string{"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "0"},
			NodeProperties: map[int32]map[string]string{4: {"log.retention.hours": "24"}},
		})
		f.Create("orders", []int32{1, 2, 3}, "min.insync.replicas=2")
		old := &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-48 * time.Hour)}
		require.NoError(f, f.Client().ProduceSync(f.Context(), old).FirstErr())

		adoptWithShortRetention(f)
		shortenRetention(f)
		replaceObserver(f, mode)
	})
}

const oneDay, oneWeek = "86400000", "604800000"

func awaitFindings(f framework.Fixture, verdict status.Severity, ids ...status.ID) (report status.Report) {
	f.Helper()
	f.Await("status is "+string(verdict), func(t *assert.CollectT) {
		report = status.Report{}
		f.CommandJSON(t, &report, "status")
		require.Equal(t, verdict, report.Verdict, report.Findings.Details())
		require.Subset(t, report.Findings.IDs(), ids)
	})
	return report
}

func adoptWithShortRetention(f framework.Fixture) {
	protect := []string{"protect", "--all", "--observer", "4", "--yes"}
	require.Contains(f, f.Command(exit.Refused, protect...), "log.retention.hours=24")

	f.SetOnBrokers("log.retention.ms", oneWeek, 4)
	f.Await("protect accepts the dynamic setting", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand(append(protect, "--dry-run")...).Code)
	})
	f.Command(exit.Done, protect...)

	f.Reassign("orders", 1, 4, 2, 3)
	f.AwaitPartitions("orders", "the new order", func(p localkafka.Partition) bool { return p.Replicas[1] == 4 })
	f.Converge()
	f.Command(exit.Done, "protect", "--all", "--yes")
	require.Equal(f, []int32{1, 2, 3, 4}, f.Describe(f, 1, "orders").Partitions[0].Replicas)
	awaitFindings(f, status.OK)
}

func shortenRetention(f framework.Fixture) {
	f.SetOnBrokers("log.retention.ms", oneDay, 4)
	awaitFindings(f, status.Degraded, "retention-shorter", "replica-starts-late")

	f.Command(exit.Done, "promote", "4", "--yes")
	awaitFindings(f, status.Degraded, "retention-shorter", "replica-starts-late")
	var check status.RestartCheck
	f.CommandJSON(f, &check, "status", "--can-restart", "1")
	require.Subset(f, check.Blockers.IDs(), []status.ID{"restart-loses-records", "restart-shortens-retention"})

	f.SetOnBrokers("log.retention.ms", oneWeek, 4)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	deleted, err := f.Admin.DeleteRecords(f.Context(), offsets)
	require.NoError(f, err)
	require.NoError(f, deleted.Error())
	f.Await("demote accepts the dynamic setting", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand("demote", "4", "--dry-run").Code)
	})
	f.Command(exit.Done, "demote", "4", "--yes")
	awaitFindings(f, status.OK)
}

// replaceObserver follows the advice of status after broker 4 is lost, and broker 5 has received full replicas.
func replaceObserver(f framework.Fixture, mode versions.Mode) {
	f.Create("new", []int32{5, 1, 2}, "min.insync.replicas=2")
	f.Create("protected", []int32{2, 5, 3, 4}, "min.insync.replicas=2")
	topics := []string{"orders", "new", "protected"}
	for _, topic := range topics {
		f.Write(topic, 5)
	}
	f.Kill(4)
	f.Converge()
	if mode == versions.KRaft {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = 4
		resp, err := req.RequestWith(f.Context(), f.Broker(1))
		require.NoError(f, err)
		require.Zero(f, resp.ErrorCode)
		f.Converge()
	}

	for _, kind := range []advice.Kind{advice.Drain, advice.Protect, advice.Promote} {
		var args []string
		f.Await("status advises "+string(kind), func(t *assert.CollectT) {
			var report status.Report
			f.CommandJSON(t, &report, "status")
			require.NotEmpty(t, report.Advice)
			step := report.Advice[len(report.Advice)-1].Steps[0]
			require.Equal(t, kind, step.Kind, report.Findings.Details())
			args = step.Args(advice.Connection{})
		})
		f.Command(exit.Done, append(args, "--yes")...)
	}

	report := awaitFindings(f, status.OK)
	assert.Equal(f, []int32{5}, report.Observers.Brokers)
	assert.Equal(f, 3, report.Protection.Protected)
	for _, topic := range topics {
		assert.ElementsMatch(f, []int32{1, 2, 3, 5}, f.Describe(f, 1, topic).Partitions[0].Replicas, topic)
	}
}
