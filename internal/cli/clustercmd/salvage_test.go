package clustercmd_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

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
		c.run(exit.Done, "salvage show x", `"value":"saved"`)
	})
}

func TestTheAdviceOfAnExportWritesNoKeptRecord(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.diverge()
		exported := c.advised(exit.Done, "salvage export --export-dir x")
		c.run(exit.Done, "salvage --keep orders")
		kept := c.Records("orders", 0, 1)

		c.follow(exported, advice.Continue)
		require.Equal(c.t, kept, c.Records("orders", 0, 1))
	})
}

func TestADecisionFitsOneScreen(t *testing.T) {
	for _, topics := range []int{12, 1000} {
		t.Run(fmt.Sprint(topics, " topics"), func(t *testing.T) {
			if topics > 100 {
				tier.Full(t)
			}

			withGuide(t, "east east west west", func(g guide) {
				g.SetDefault("observer.racks", "west")
				g.Pause(3, 4)
				for i := range topics {
					name := fmt.Sprint("payments.eu-", i)
					g.CreateTopic(name, 1, 1, 2, 3, 4)
					g.Write(name, 2)
				}
				g.Kill(1, 2)
				g.Resume(3, 4)
				g.run(exit.Done, "failover --to west --fenced")
				g.Start(1, 2)

				for _, line := range []string{"salvage report", "salvage", "salvage report", "salvage --keep * --dry-run"} {
					screen := g.expect(exit.Done, strings.Fields(line)).Stdout
					height := 0
					for printed := range strings.Lines(screen) {
						height += 1 + utf8.RuneCountInString(printed)/82
					}
					require.LessOrEqual(g.t, height, 24, screen)
				}
			})
		})
	}
}
