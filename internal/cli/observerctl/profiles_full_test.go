package observerctl_test

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

const recoverQuorum = "quorum recover --config controller.properties --fenced"

// needAnyPatch lists the command lines that must refuse to run if a broker has stock jars.
var needAnyPatch = []string{
	"demote 3", "protect --all", "protect --all --dry-run", "drain 4", "drain 4 --cancel", "reassign move.json",
	"reassign --cancel", "salvage forget layout", "demote 3 --ignore-file", "policy", "policy on",
	"policy reset --invalid", "elect --fenced", "accept-loss",
}

// needFullPatch lists the command lines that must also refuse to run if a broker has only the minimal patch.
var needFullPatch = []string{
	"demote 4 --topic orders", "policy on --topic orders", "policy on --rack d",
	"policy on --max-lag 9s", "policy --lease 9s",
	"policy reset --topic orders", "protect orders --count 0", "switchover --to d --all",
	"failover --to d --fenced", "failover --to d --rehearse",
	"salvage", "salvage copy x orders --to orders", "salvage export", "salvage report",
}

func TestEveryClusterCommandIsTriedWithoutTheFullPatch(t *testing.T) {
	// watch needs a real clock for its listener, so package watch has its test.
	haveOwnTests := []string{"lag", "status", "watch", "promote", recoverQuorum}
	handleOnlyFiles := []string{
		"quorum", "context", "context add", "context use", "context list", "context delete", "salvage show", "salvage delete",
	}
	assert.Empty(t, clusterCommandsWithout(t, slices.Concat(needAnyPatch, needFullPatch, haveOwnTests, handleOnlyFiles)))
}

// Even if no broker reports its state, readable observer.* settings show that the brokers run the full patch.
func TestVisibleSettingsProveTheFullPatch(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.Intercept(dropStateRequests)

		assert.NotEmpty(c.T, c.Status(exit.Failed).Advice)
		c.Run(exit.Failed, "failover --to d --fenced") // nothing shows that clients were held
		assert.EqualValues(c.T, 4, c.Partition("orders", 0).Leader)
	})
}

// Controllers without the full patch accept unknown keys such as observer.ids, and these keys survive an upgrade. Such
// a key must not make observerctl conclude that the full patch is missing.
func TestAForeignKeyDoesNotHideTheFullPatch(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.ids", "4")
		c.Kill(1, 2, 3)

		c.Run(exit.Done, "failover --to d --fenced")
		assert.EqualValues(c.T, 4, c.Partition("orders", 0).Leader)
	})
}

func TestAMixedClusterStillExportsDivergedRecords(t *testing.T) {
	ctltest.WithIncident(t, oneMinimalBroker, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()

		c.RunReadOnly(exit.Refused, "salvage export --export-dir export", runbook)
		c.Run(exit.Done, "salvage show export", c.Acknowledged[4].Key)
	})
}

func TestCommandsWithoutTheFullPatch(t *testing.T) {
	stock := func(ids ...int32) fakekafka.Spec { return fakekafka.Spec{Stock: ids} }
	minimal := func(ids ...int32) fakekafka.Spec { return fakekafka.Spec{Minimal: ids} }
	tests := []struct {
		name string
		spec fakekafka.Spec
		// stored is a setting that gets the value 4.
		stored  string
		advice  []advice.Kind
		verdict status.Severity
	}{
		{name: "minimal", spec: minimal(allBrokers...), verdict: status.OK},
		{
			name: "downgraded", spec: minimal(allBrokers...), stored: "count",
			verdict: status.Degraded, advice: []advice.Kind{advice.ResetInvalid},
		},
		{name: "both profiles read the stored list", spec: minimal(1), stored: "broker.ids", verdict: status.OK},
		{name: "the observer is not upgraded", spec: minimal(4), verdict: status.OK},
		{name: "the leader ignores a topic's list", spec: minimal(1), stored: "topic.x.broker.ids", verdict: status.Unknown},
		{name: "stock jars", spec: stock(allBrokers...), verdict: status.Unknown},
		{name: "stock jars on the leader", spec: stock(1), stored: "broker.ids", verdict: status.Degraded},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withFile(t, test.spec, func(c *ctltest.Incident) {
				if test.stored != "" {
					c.SetDefault("observer."+test.stored, "4")
				}
				writeMove(c)
				writeSavedFile(c)
				export := c.T.TempDir()
				c.Run(exit.Done, "salvage export --log-dir . --export-dir "+export)
				require.NoError(c.T, os.Rename(export, "export"))

				c.ForbidChanges()
				reason, code := "minimal profile", exit.Done
				if test.spec.Stock != nil {
					reason = "stock jars"
				}
				if test.verdict != status.OK {
					code = exit.Failed
				}
				// Settings that every broker ignores deserve a warning, but block nothing.
				isUsable := test.verdict == status.OK || len(test.spec.Minimal) == len(allBrokers)
				for _, line := range needFullPatch {
					c.Run(exit.Refused, line, reason)
				}
				for _, line := range needAnyPatch {
					if !isUsable {
						c.Run(exit.Refused, line, reason)
					}
				}
				if isUsable {
					c.Run(exit.Done, "status --can-restart 2")
				} else {
					c.Run(exit.Failed, "status --can-restart 2")
				}

				report := c.Status(code)
				assert.Equal(c.T, test.verdict, report.Verdict)
				assert.Equal(c.T, isUsable, report.Protection.Protected == 1)
				assert.Equal(c.T, isUsable, report.ObserverLag.MaxRecords.Known)
				assert.ElementsMatch(c.T, test.advice, advisedKinds(report.Advice))

				var lags []status.ReplicaLag
				require.NoError(c.T, json.Unmarshal([]byte(c.Run(exit.Done, "lag orders -o json")), &lags))
				assert.Equal(c.T, kafka.Known[int64](5), lags[3].LogEnd)
			})
		})
	}
}

func TestQuorumRecoverWithoutTheFullPatch(t *testing.T) {
	withMinimal(t, allBrokers, func(c *ctltest.Incident) {
		loseQuorum(c)
		c.Start(4)
		c.Kill(101, 102, 103)

		c.RunReadOnly(exit.Refused, recoverQuorum, runbook)
		_, err := os.Stat("metadata.log")
		require.NoError(c.T, err)
	})
}

func TestElectRefusesAFlagOfTheFullProfile(t *testing.T) {
	onMinimalClusters(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.ForbidChanges()
		runElect(c, exit.Refused, "--fenced --skip-export")
	})
}
