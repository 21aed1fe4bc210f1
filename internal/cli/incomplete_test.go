package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
)

// An observer whose log has expired resumes at its old end offset, although the leader has reused the earlier ones.
func TestIncompleteObserver(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, 1, 2, 3, 4)
		c.Write("orders", 5)
		c.Expire("orders")
		c.Kill(1, 2, 3, 4)
		c.ReplaceDisk(1, 2, 3)
		c.Start(1, 2, 3)
		c.Write("orders", 8)
		c.Start(4)
		require.Len(t, c.Records("orders", 0, 4), 3)

		c.SetTopicConfig("orders", "retention.ms", "1000")
		c.run(0, "status") // retention explains the gap
		c.SetTopicConfig("orders", "retention.ms", "-1")
		c.run(exit.Failed, "status", "skipped the leader's first records", "elect --discard-diverged 4")
		c.run(0, "elect --discard-diverged 4 --yes --export-dir "+t.TempDir())
		require.Len(t, c.Records("orders", 0, 4), 8)
		c.run(0, "status")
	})
}
