package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/fakekafka"
)

// Demoting broker 3 alone would leave the partition without a spare full replica.
func TestStatusSuggestsProtectForFirstObserver(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *incident) {
		c.SetDefault("observer.broker.ids", "")
		c.CreateTopic("clicks", 1, 3, 4, 5)
		require.Contains(c.t, c.run(exit.Failed, "status --ignore-topic clicks"),
			"protect --all --ignore-topic clicks --observer ID")
		c.run(exit.Done, "protect --all --ignore-topic clicks --observer 3")
		require.Len(c.t, c.Partition("orders", 0).ISR, 3)
	})
}

func TestRefusalRetractsPrintedPlan(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.forbidChanges()
		require.Regexp(c.t, `(?s)observers: .* -> .*this plan was not applied`, c.run(exit.Refused, "promote 4"))
	})
}

// A write before the replay would be overwritten by an older value on a compacted topic.
func TestOriginalOffsetsAdviceCoversCompactedTopics(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.SetTopicConfig("orders", "cleanup.policy", "compact")
		c.diverge()
		advice := c.run(exit.Done, "elect --export-dir x")
		require.Contains(c.t, advice, "stop the producers first, until after the replay")
		c.follow(advice, originalOffsets)
		c.requireRecovered()
		require.Contains(c.t, c.run(exit.Done, "salvage replay x --dry-run"), "after 'elect --exported'")
	})
}

func TestLastReplicaDoesNotProtectItself(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.run(exit.Done, "elect")
		out := c.run(exit.Failed, "status")
		require.Contains(c.t, out, "Protection    0 of 2 partitions")
		require.NotContains(c.t, out, "your RPO")
	})
}
