package observerctl_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/clitest"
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

func TestTheAdviceExportsWhatAPromotedObserverHasLost(t *testing.T) {
	obeyStatusAfterAPromotedLoss(t, fakekafka.Spec{}, func(c *ctltest.Incident) {
		for _, broker := range c.Replicas {
			require.Subset(c.T, append(c.Records("orders", 0, broker), c.Exported()...), c.Acknowledged)
		}
	})
}

// Package advice cannot import the commands, so this test checks that the flags it suggests really exist.
func TestSuggestedCommandLinesAreValid(t *testing.T) {
	topics := []string{"orders", "payments"}
	roleChange := advice.Targets{Brokers: []int32{4}, Racks: []string{"d"}, Topics: topics, IgnoreFile: true}
	recovery := advice.Targets{Brokers: []int32{4, 5}, Partitions: []string{"orders:0"}, Path: "incident"}
	steps := []advice.Step{
		{Kind: advice.Status},
		{Kind: advice.StatusDetails},
		{Kind: advice.Lag},
		{Kind: advice.Promote, Targets: roleChange},
		{Kind: advice.Promote, Targets: advice.Targets{Brokers: []int32{4}, DefaultOnly: true}},
		{Kind: advice.Demote, Targets: roleChange},
		{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on", Topics: topics}},
		{Kind: advice.ResetTopics, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.ResetLists, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.ResetInvalid},
		{Kind: advice.Protect, Targets: advice.Targets{Brokers: []int32{4}, IgnoredTopics: topics, Observers: 2}},
		{Kind: advice.Reassign, Targets: advice.Targets{Path: "before.json"}},
		{Kind: advice.CancelReassignment, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.Switchover, Targets: advice.Targets{Racks: []string{"a", "b"}, Topics: topics}},
		{Kind: advice.Elect, Targets: recovery},
		{Kind: advice.Salvage, Targets: recovery},
		{Kind: advice.WriteOff},
		{Kind: advice.Failover, Targets: advice.Targets{Racks: []string{"a", "b"}, Topics: []string{"orders"}}},
		{Kind: advice.Export, Targets: recovery},
		{Kind: advice.ExportBothSides, Targets: recovery},
	}
	connection := advice.Connection{Bootstrap: []string{"a:9092"}, CommandConfig: "client.properties", Context: "prod"}
	for _, step := range steps {
		t.Run(string(step.Kind), func(t *testing.T) {
			cmd, args, err := observerctl.Commands(clitest.Env(io.Discard, io.Discard)).Find(step.Args(connection))
			require.NoError(t, err)
			require.NoError(t, cmd.ParseFlags(args))
			assert.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()))
		})
	}
}

// An observer that has become the only online replica does not count as protection for its partition.
func TestLastCopyIsNotProtected(t *testing.T) {
	ctltest.OnEachCluster(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "elect --fenced")
		c.Run(exit.Failed, "protect --all")
		c.Run(exit.Failed, "status", "Protection    0 of 2")
	})
}

func TestARecoveryReturnsToTheTextFile(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec := fakekafka.Spec{Racks: make([]string, 5), ObserverFile: []int32{4, 5}}
		c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		c.CreateTopic("orders", 1, ctltest.TwoObservers)
		c.Write("orders", 5)
		c.Kill(1, 2, 3)
		c.Follow(c.Advised(exit.Done, "elect --fenced --yes"), advice.Continue)
		require.Len(c.T, c.Records("orders", 0, 1), 5)
		require.Empty(c.T, c.Settings())
	})
}
