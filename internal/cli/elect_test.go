package cli_test

import (
	"context"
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

const newOffsets, originalOffsets = "To recover them", "Or, to restore"

func TestElectAdviceKeepsBothSides(t *testing.T) {
	for name, test := range map[string]struct {
		way        string
		partitions int32
		replicas   []int32
	}{
		"new offsets":                     {newOffsets, 2, oneObserver},
		"original offsets":                {originalOffsets, 2, oneObserver},
		"new offsets, two observers":      {newOffsets, 2, twoObservers},
		"original offsets, two observers": {originalOffsets, 2, twoObservers},
		"many partitions":                 {originalOffsets, 1200, oneObserver},
	} {
		t.Run(name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{}, test.partitions, test.replicas, func(c *incident) {
				c.diverge()
				c.run(exit.Refused, "promote 4")
				advice := c.run(exit.Done, "elect --export-dir incident")
				require.Less(c.t, len(advice), 3000)
				c.follow(advice, test.way)
				c.requireRecovered()
			})
		})
	}
}

// The leader's side then holds copies of the observer's records.
func TestRestoreOffsetsAfterReplay(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.follow(c.run(exit.Done, "salvage export"), "Next")
		c.follow(c.run(exit.Done, "elect"), originalOffsets)
		c.requireRecovered()
	})
}

func TestElectLastObserver(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.forbidChanges()
		require.Contains(c.t, c.run(exit.Refused, "promote 4"), "lift its truncation guard")
		c.answer = strings.NewReader("y\n")
		require.Regexp(c.t, `(?m)^orders-0 +4 +5 +2000-01-01 00:00:00 +1 2 3 +records held only by offline replicas$`,
			c.run(exit.Refused, "elect"))

		ctx, interrupt := context.WithCancel(c.t.Context())
		c.answer = atPrompt(interrupt)
		_, out := c.try(ctx, "elect")
		require.Contains(c.t, out, "observer-patch: interrupted")

		c.Intercept(nil)
		out = c.run(exit.Done, "elect --yes")
		require.Contains(c.t, out, "writes still fail on 2 partitions")
		c.follow(out, "Next")
		c.requireRecovered()
	})
}

// atPrompt is an event that happens before the operator confirms.
type atPrompt func()

func (event atPrompt) Read(p []byte) (int, error) {
	event()
	return copy(p, "yes\n"), nil
}

func TestElectChecksAgainAfterPrompt(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.ReplaceDisk(1, 2, 3)
		c.answer = atPrompt(func() { c.Start(1, 2, 3) })
		require.Contains(c.t, c.run(exit.Refused, "elect"), "the cluster has changed")
		require.Equal(c.t, c.acknowledged, c.Records("orders", 0, 4))
	})
}

func TestElectLeavesOtherPartitionsGuarded(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.diverge()
		kept := c.Records("orders", 1, 4)
		c.Stop(1, 2, 3)
		c.run(exit.Done, "elect orders-0 --export-dir x")
		c.Start(1, 2, 3)
		require.Equal(c.t, kept, c.Records("orders", 1, 4))
		require.Contains(c.t, c.run(exit.Done, "salvage show x/precaution"), kept[4].Value)
	})
}

// crossLogs leaves observer 4 ahead on partition 0, and observer 5 on partition 1.
func crossLogs(c *incident) {
	c.Kill(1, 2, 3, 4, 5)
	c.Truncate("orders", 0, 5, 2)
	c.Truncate("orders", 1, 4, 2)
	c.Start(4, 5)
}

func TestElectExportsLogOfLowerEpoch(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.Kill(1, 2, 3)
		c.Start(1)
		c.follow(c.run(exit.Done, "elect"), "Next")
		require.ElementsMatch(c.t, c.acknowledged, c.Records("orders", 0, 1))
	})
}

func TestElectExpiredLog(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Expire("orders")
		c.Kill(1, 2, 3)
		c.run(exit.Done, "elect")
		require.EqualValues(c.t, 4, c.Partition("orders", 0).Leader)
	})
}

func TestElectStatesConditionOfNoLoss(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.Start(1, 2)
		require.Contains(c.t, c.run(exit.Done, "elect --dry-run"), "unless a live replica lost its tail")
	})
}

func TestElectNeverStopsQuorum(t *testing.T) {
	withIncident(t, fakekafka.Spec{Controllers: []int32{1, 2, 3}}, 1, oneObserver, func(c *incident) {
		c.diverge()
		require.NotContains(c.t, c.run(exit.Done, "elect"), "stop broker")
	})
}

func TestDiscardWithOfflineBroker(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.diverge()
		c.answer = atPrompt(func() { c.Kill(3) })
		require.Contains(c.t, c.run(exit.Failed, "elect --discard-diverged 4"), "broker 4 to delete its log")
		require.Empty(c.t, c.Partition("orders", 0).Removing)

		c.answer = nil
		require.Contains(c.t, c.run(exit.Refused, "elect --discard-diverged 4"), "start or replace broker 3")
		c.follow(c.run(exit.Done, "elect"), newOffsets)
		c.requireRecovered()
	})
}

func TestDiscardNeedsExport(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.forbidChanges()
		require.NoError(c.t, os.WriteFile("meta.properties", nil, 0o600))
		require.Contains(c.t, c.run(exit.Refused, "elect --discard-diverged 4"), "would be in a log directory")
	})
}

func TestExportDetectsProducers(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.Intercept(func(int, int32, kmsg.Request) error { c.Write("orders", 1); return nil })
		require.Contains(c.t, c.run(exit.Refused, "salvage export --both-sides"), "producers still write to orders-0")
	})
}

func TestRecoveryDryRuns(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		c.SetTopicConfig("orders", "cleanup.policy", "compact")
		c.SetDefault("observer.topic.orders.promotion", "none")
		c.forbidChanges()
		c.run(exit.Done, "salvage export --export-dir x")
		for _, line := range []string{
			"promote 5", "demote 3", "auto on", "reset --topic orders", "elect --discard-diverged 4", "salvage export",
			"salvage replay x",
		} {
			require.Contains(c.t, c.run(exit.Done, line+" --dry-run"), "dry run: nothing was changed")
		}
		c.answer = strings.NewReader("no\n")
		require.Contains(c.t, c.run(exit.Refused, "salvage replay x"), "overwrites any newer value")
		entries, err := os.ReadDir(".")
		require.NoError(c.t, err)
		require.Len(c.t, entries, 1)
	})
}

func TestElectRollsBackOnInterrupt(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, twoObservers, func(c *incident) {
		crossLogs(c)
		ctx, interrupt := context.WithCancel(c.t.Context())
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() != kmsg.ElectLeaders.Int16() {
				return nil
			}
			interrupt()
			return ctx.Err()
		})
		_, out := c.try(ctx, "elect")
		require.Contains(c.t, out, "interrupted")
		c.Start(1, 2, 3)
		c.requireRecovered()
	})
}

// A killed command sends no further request. Running it again must finish its work.
func TestRecoveryResumesAfterAnyRequest(t *testing.T) {
	then := func(line string) func(*incident) { return func(c *incident) { c.run(exit.Done, line) } }
	const discard = "elect --discard-diverged 4,5 --export-dir x"
	for line, test := range map[string]struct{ before, after func(*incident) }{
		"elect":            {crossLogs, func(c *incident) { c.Start(1, 2, 3) }},
		discard:            {(*incident).diverge, then("salvage replay x")},
		"salvage replay x": {func(c *incident) { c.diverge(); c.run(exit.Done, discard) }, then("status")},
		"demote 4":         {then("promote 4"), then("status")},
	} {
		t.Run(line, func(t *testing.T) {
			for last, killed := 0, true; killed; last++ {
				withIncident(t, fakekafka.Spec{}, 2, twoObservers, func(c *incident) {
					test.before(c)
					killed = c.kill(line, last)
					c.run(exit.Done, line)
					test.after(c)
					c.requireRecovered()
				})
			}
		})
	}
}

func TestSalvageSavedFiles(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		const file = "data/0.1.0.none.orders-0.saved.log"
		require.NoError(c.t, os.Mkdir("data", 0o700))
		c.run(exit.Usage, "salvage list --log-dir data")
		require.NoError(c.t, os.WriteFile(file, segment.Encode(time.Now(), segment.Record{Value: "saved"}), 0o600))
		require.Contains(c.t, c.run(exit.Done, "salvage list --log-dir data -o json"), `"records": 1`)
		c.run(exit.Refused, "salvage delete --log-dir data --yes")
		c.run(exit.Done, "salvage delete --log-dir data --force --dry-run")
		c.run(exit.Done, "salvage export --log-dir data --export-dir x")
		c.answer = strings.NewReader("")
		c.run(exit.Refused, "salvage delete --log-dir data --export-dir x")
		require.FileExists(c.t, file)
		c.run(exit.Done, "salvage delete --log-dir data --export-dir x --yes")
		require.NoFileExists(c.t, file)
		require.Contains(c.t, c.run(exit.Refused, "salvage replay x"), "has been re-created")
		c.run(exit.Done, "salvage replay x --ignore-ids")
		require.Contains(c.t, c.Records("orders", 0, 1), segment.Record{Value: "saved"})
	})
}
