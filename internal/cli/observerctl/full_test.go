package observerctl_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/kafkatest"
)

// Each golden file has a snapshot and, after a line of dashes, the expected output. A first line "-v" sets that flag.
func TestStatusScreens(t *testing.T) {
	const separator = "---\n"
	files, err := filepath.Glob("testdata/status/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			situation, _, found := strings.Cut(string(text), separator)
			require.True(t, found)
			snapshot, verbose := strings.CutPrefix(situation, "-v\n")
			report := status.NewReport(kafkatest.Snapshot(t, snapshot), status.Options{Extend: recoverycmd.Profile().Status})
			var screen strings.Builder
			require.NoError(t, observerctl.WriteStatus(&screen, report, advice.Connection{}, verbose))
			golden.Assert(t, file, situation+separator+screen.String())
		})
	}
}

func TestDebugLogHasNoRecords(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()

		log := c.Run(exit.Done, "salvage --export-dir x --log-level debug", "api=Fetch")
		log += c.Run(exit.Done, "salvage copy x orders --to orders --log-level debug", "api=Produce")
		require.NotRegexp(c.T, `api=(Produce|Fetch) .*body=`, log)
		c.Run(exit.Done, "policy --lease off --log-level debug", "api=IncrementalAlterConfigs body=")
	})
}

// A failover compares the timestamps of different brokers to find the outcome of a transaction.
func TestCommandsNameBrokersWhoseClocksDiffer(t *testing.T) {
	const warning = "clock of broker 5 is about 1.5s ahead of broker 4's"
	ahead := map[int32]time.Duration{4: -500 * time.Millisecond, 5: time.Second}
	ctltest.WithIncident(t, fakekafka.Spec{ReportedClockAhead: ahead}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.RunReadOnly(exit.Done, "status", warning)
		c.RunReadOnly(exit.Done, "failover --to d,e --rehearse --fenced --accept quorum", warning)
		c.Kill(1, 2, 3)
		c.RunReadOnly(exit.Done, "failover --to d,e --fenced --dry-run", warning)
	})
}

func TestSalvageCopiesAFullReplicaThatStartsLate(t *testing.T) {
	t.Chdir(t.TempDir())
	withOneObserver(t, func(c ctltest.Console) {
		c.ExpireOn("orders", 3, 2)
		c.Run(exit.Done, "salvage orders")
		assert.Len(c.T, c.Records("orders", 0, 2), 5)
		c.Status(exit.Done)
	})
}

func TestRecoveryCommandsNameAMissingFlag(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.RunReadOnly(exit.Invalid, "failover", "specify the racks with --to")
		c.RunReadOnly(exit.Invalid, "salvage --skip-export", "needs --write-off")
	})
}
