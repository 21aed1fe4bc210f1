package observerctl_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/tier"
)

// [withConsole] simulates one broker for each rack name in its argument, numbered from 1. [withStandby] and
// [withTwoRacks] simulate full replicas 1 and 2 in rack east, and observers 3 and 4 in rack west. c.run(code, line,
// texts...) runs observerctl, and requires that exit code and those texts in the output.

// The default size of a terminal.
const (
	screenColumns = 80
	screenLines   = 24
)

// screen is a fake terminal that records the output up to the confirmation prompt, and answers yes.
type screen struct {
	text     strings.Builder
	answered bool
}

func (s *screen) Write(text []byte) (int, error) {
	if s.answered {
		return len(text), nil
	}
	return s.text.Write(text)
}

func (s *screen) Read(answer []byte) (int, error) {
	s.answered = true
	return copy(answer, "yes\n"), nil
}

// requireOneScreen runs a command, and requires that its output up to the confirmation prompt fits in one terminal
// screen. Without a prompt, the entire output must fit.
func (c console) requireOneScreen(code int, line string) {
	c.t.Helper()
	terminal := &screen{}
	env := clitest.Env(terminal, terminal)
	env.In = terminal
	env.Width = screenColumns

	got := observerctl.Options{Transport: c}.Run(c.t.Context(), env, strings.Fields(line))
	text := strings.TrimSpace(terminal.text.String())
	c.t.Logf("$ observerctl %s\n%s", line, text)
	require.Equal(c.t, code, got)

	assert.NotContains(c.t, text, "__consumer_offsets-", "internal partitions are only counted")

	rows := strings.Split(text, "\n")
	assert.LessOrEqual(c.t, len(rows), screenLines)
	for _, row := range rows {
		hasPath := strings.Contains(row, "/incident") // a temporary directory can be of any length
		assert.True(c.t, hasPath || utf8.RuneCountInString(row) <= screenColumns, row)
	}
}

func TestEachDecisionFitsOneScreen(t *testing.T) {
	topics := tier.Choose(12, 12, 1000)
	t.Chdir(t.TempDir())
	withConsole(t, "east east west west", func(c console) {
		name := func(i int) string { return fmt.Sprintf("prod.payments.card-authorizations.settled.v%d", i) }
		writeToAll := func() {
			for i := range topics {
				require.NotEmpty(c.t, c.Write(name(i), 2))
			}
		}

		c.CreateTopic("__consumer_offsets", 50, []int32{1, 2})
		for i := range topics {
			c.CreateTopic(name(i), 1, []int32{1, 2})
			if i%2 == 1 {
				c.SetTopicConfig(name(i), "cleanup.policy", "compact")
			}
		}
		writeToAll()
		c.requireOneScreen(exit.Failed, "status")
		c.requireOneScreen(exit.Done, "protect --all --rack west --count 2")
		c.requireOneScreen(exit.Failed, "failover --to west --rehearse")

		c.Pause(3, 4)
		writeToAll()
		c.Kill(1, 2)
		c.Resume(3, 4)
		c.requireOneScreen(exit.Failed, "status")
		c.requireOneScreen(exit.Done, "failover --to west --fenced --dry-run")
		c.requireOneScreen(exit.Done, "failover --to west --fenced")
		c.requireOneScreen(exit.Failed, "status")

		writeToAll()
		c.Start(1, 2)
		c.requireOneScreen(exit.Done, "lag "+name(0))
		c.requireOneScreen(exit.Failed, "status")
		c.requireOneScreen(exit.Done, "salvage report")
		c.requireOneScreen(exit.Done, "salvage --export-dir incident")
		c.requireOneScreen(exit.Done, "salvage report")
		c.requireOneScreen(exit.Done, "salvage copy incident "+name(0)+" --to "+name(0))
	})
}

func TestADrillWithoutLossTakesThreeCommands(t *testing.T) {
	transcript := lo.Must(filepath.Abs("testdata/elect/lossless.txt"))
	withStandby(t, func(c console) {
		c.CreateTopic("unused", 1, []int32{1, 2, 3, 4})
		c.Kill(1, 2)
		log := c.run(exit.Done, "failover --to west --fenced --yes")
		c.Start(1, 2)
		log += c.run(exit.Done, "salvage --yes")
		golden.Assert(c.t, transcript, log)

		c.follow(c.advised(exit.Done, "status"), advice.Repair)
		assert.Empty(c.t, c.advised(exit.Done, "status").Advice)
	})
}
