package recoverycmd_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// A saved file (*.saved.log) contains diverged records that a broker has set aside in its log directory.

func TestSalvageExportDetectsProducers(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.Intercept(func(int, int32, kmsg.Request) error {
			c.Write("orders", 1)
			return nil
		})
		require.Contains(c.T, c.Run(exit.Refused, "salvage export --both-sides"), "producers still write to orders-0")
	})
}

func TestSalvageSavedFiles(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		const file = "data/0.1.0.none.orders-0.saved.log"
		require.NoError(c.T, os.Mkdir("data", 0o700))
		c.Run(exit.Usage, "salvage export --log-dir data")
		require.NoError(c.T, os.WriteFile(file, segment.Encode(time.Now(), segment.Record{Value: "saved"}), 0o600))
		c.Run(exit.Refused, "salvage delete --log-dir data --yes")
		c.Run(exit.Done, "salvage delete --log-dir data --force --dry-run", "intact")
		c.Run(exit.Done, "salvage export --log-dir data --export-dir x")
		c.Answer = strings.NewReader("")
		c.Run(exit.Refused, "salvage delete --log-dir data --export-dir x")
		require.FileExists(c.T, file)
		c.Run(exit.Done, "salvage delete --log-dir data --export-dir x --yes")
		require.NoFileExists(c.T, file)
		c.Run(exit.Done, "salvage show x", `"value":"saved"`)
	})
}

func TestDeletingNoSavedFileAsksNothing(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		logDirs := c.Mount(4, c.T.TempDir())
		c.Answer = strings.NewReader("")

		c.Expect(exit.Done, []string{"salvage", "delete", "--log-dir", logDirs[0]}, "no saved files")
	})
}

func TestAVerboseSalvageCountsTheSavedFilesOfItsHost(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.Mount(4, c.T.TempDir())

		c.Run(exit.Done, "salvage --dry-run --verbose", "1 saved file")
	})
}

func TestNoNestedExportIsSkippedSilently(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.Run(exit.Done, "salvage export orders:1 --export-dir x/hosts/b")
		c.Run(exit.Usage, "salvage show x", "x/hosts/b")

		c.Run(exit.Done, "salvage export orders:0 --export-dir x")
		c.Run(exit.Done, "salvage show x", "x/hosts/b")
		c.Run(exit.Done, "salvage copy x orders --to orders --dry-run", "x/hosts/b")
	})
}

func TestCopyWarnsOfADestinationWithFewerPartitions(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		const warning = "too few partitions"
		c.Diverge()
		c.CreateTopic("small", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "salvage export --export-dir x")

		c.Run(exit.Done, "salvage copy x orders --to small --yes", warning)
		require.Len(c.T, c.Records("small", 0, 1), strings.Count(c.Run(exit.Done, "salvage show x"), "\n"))
		require.NotContains(c.T, c.Run(exit.Done, "salvage copy x orders:0 --to small --yes"), warning)
	})
}

func TestRecoveryDryRuns(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.SetDefault("observer.topic.orders.promotion", "none")
		c.ForbidChanges()
		c.Run(exit.Done, "salvage export --export-dir x")
		for _, line := range []string{
			"promote 5", "demote 3", "policy on", "policy reset --topic orders", "salvage",
			"salvage copy x orders --to orders",
		} {
			require.Contains(c.T, c.Run(exit.Done, line+" --dry-run"), "dry run: nothing was changed")
		}
		entries, err := os.ReadDir(".")
		require.NoError(c.T, err)
		require.Len(c.T, entries, 1)
	})
}

// If an ACL hides __consumer_offsets, a failover must report the missing permission instead of skipping the topic.
func TestSalvageDoesNotCloseTheRecoveryOfAHiddenTopic(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.CreateTopic("payments", 1, ctltest.TwoObservers)
		c.Write("payments", 3)
		c.Kill(1, 2, 3)
		c.Run(exit.Done, failoverToObservers)
		c.Start(1, 2, 3)
		hidden := kafka.OnTopics([]string{kafka.Wildcard, "payments"}, kafka.OpDescribe)
		c.Deny(fakekafka.Denial(hidden[0]), fakekafka.Denial(hidden[1]))

		for _, line := range []string{"salvage orders", "salvage orders --visible-topics-only"} {
			require.Contains(c.T, c.Advised(exit.Refused, line).MissingPermissions, hidden[0])
		}

		c.Deny()
		c.DeleteTopic("payments")
		c.Run(exit.Done, "salvage orders", "The recovery is finished")
	})
}
