package observerctl_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// A saved file (*.saved.log) contains diverged records that a broker has set aside in its log directory.
//
// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. c.run(code, line, texts...) runs observerctl, and requires
// that exit code and those texts in the output. c.diverge makes the full replicas lose records that the observers
// still have.

func TestSalvageExportDetectsProducers(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.Intercept(func(int, int32, kmsg.Request) error {
			c.Write("orders", 1)
			return nil
		})
		require.Contains(c.t, c.run(exit.Refused, "salvage export --both-sides"), "producers still write to orders-0")
	})
}

func TestSalvageSavedFiles(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		const file = "data/0.1.0.none.orders-0.saved.log"
		require.NoError(c.t, os.Mkdir("data", 0o700))
		c.run(exit.Usage, "salvage export --log-dir data")
		require.NoError(c.t, os.WriteFile(file, segment.Encode(time.Now(), segment.Record{Value: "saved"}), 0o600))
		c.run(exit.Refused, "salvage delete --log-dir data --yes")
		c.run(exit.Done, "salvage delete --log-dir data --force --dry-run", "intact")
		c.run(exit.Done, "salvage export --log-dir data --export-dir x")
		c.answer = strings.NewReader("")
		c.run(exit.Refused, "salvage delete --log-dir data --export-dir x")
		require.FileExists(c.t, file)
		c.run(exit.Done, "salvage delete --log-dir data --export-dir x --yes")
		require.NoFileExists(c.t, file)
		c.run(exit.Done, "salvage show x", `"value":"saved"`)
	})
}

func TestDeletingNoSavedFileAsksNothing(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		logDirs := c.Mount(4, c.t.TempDir())
		c.answer = strings.NewReader("")

		c.expect(exit.Done, []string{"salvage", "delete", "--log-dir", logDirs[0]}, "no saved files")
	})
}

func TestAVerboseSalvageCountsTheSavedFilesOfItsHost(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.Mount(4, c.t.TempDir())

		c.run(exit.Done, "salvage --dry-run --verbose", "1 saved file")
	})
}

func TestNoNestedExportIsSkippedSilently(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.diverge()
		c.run(exit.Done, "salvage export orders:1 --export-dir x/hosts/b")
		c.run(exit.Usage, "salvage show x", "x/hosts/b")

		c.run(exit.Done, "salvage export orders:0 --export-dir x")
		c.run(exit.Done, "salvage show x", "x/hosts/b")
		c.run(exit.Done, "salvage copy x orders --to orders --dry-run", "x/hosts/b")
	})
}

func TestCopyWarnsOfADestinationWithFewerPartitions(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		const warning = "too few partitions"
		c.diverge()
		c.CreateTopic("small", 1, []int32{1, 2, 3})
		c.run(exit.Done, "salvage export --export-dir x")

		c.run(exit.Done, "salvage copy x orders --to small --yes", warning)
		require.Len(c.t, c.Records("small", 0, 1), strings.Count(c.run(exit.Done, "salvage show x"), "\n"))
		require.NotContains(c.t, c.run(exit.Done, "salvage copy x orders:0 --to small --yes"), warning)
	})
}
