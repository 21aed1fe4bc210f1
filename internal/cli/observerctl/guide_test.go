package observerctl_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/golden"
)

// [withConsole] simulates one broker for each rack name in its argument, numbered from 1.

// exportLocation matches the host and the temporary directory of an export, which differ from run to run.
var exportLocation = regexp.MustCompile(`/\S*/incident on \S+\.`)

func hideExportLocation(text string) string {
	return exportLocation.ReplaceAllString(text, "…/incident on HOST.")
}

// guide follows a how-to guide on a simulated cluster. The documentation quotes its transcripts; see test/docs.
type guide struct {
	console
	transcripts string
}

// withGuide runs test in an empty directory, on a cluster with one broker for each word of racks.
func withGuide(t *testing.T, racks string, test func(guide)) {
	transcripts, err := filepath.Abs("testdata/guide")
	require.NoError(t, err)

	t.Chdir(t.TempDir())
	withConsole(t, racks, func(c console) { test(guide{console: c, transcripts: transcripts}) })
}

// record runs a command line, and compares what a terminal would show with the named transcript.
func (g guide) record(name string, code int, line string) {
	g.t.Helper()

	var screen strings.Builder
	env := clitest.Env(&screen, &screen)
	got := observerctl.Options{Transport: g.console}.Run(g.t.Context(), env, strings.Fields(line))

	require.Equal(g.t, code, got, "%s\n%s", line, screen.String())

	text := hideExportLocation(screen.String())
	golden.Assert(g.t, filepath.Join(g.transcripts, name+".txt"), "$ observerctl "+line+"\n"+text)
}

func TestGuideToARemoteObserver(t *testing.T) {
	withGuide(t, "a b c d d", func(g guide) {
		g.CreateTopic("orders", 2, []int32{1, 2, 3})
		g.Write("orders", 100)

		g.record("protect", exit.Done, "protect --all --observer 4 --yes")
		g.record("policy", exit.Done, "policy on --yes")
		g.record("can-restart", exit.Done, "status --can-restart 2")
		g.record("drain", exit.Done, "drain 4 --to 5 --yes")
	})
}

func TestGuideToALostSite(t *testing.T) {
	withGuide(t, "east east west west", func(g guide) {
		g.SetDefault("observer.racks", "west")
		g.CreateTopic("orders", 2, []int32{1, 2, 3, 4})
		g.Write("orders", 100)
		g.record("rehearse", exit.Done, "failover --to west --rehearse --accept quorum,fencing")

		// East acknowledges records that west never receives.
		g.Pause(3, 4)
		require.NotEmpty(g.t, g.Write("orders", 5))
		g.Kill(1, 2)
		g.Resume(3, 4)
		g.record("failover", exit.Done, "failover --to west --fenced --yes")

		g.Write("orders", 10)
		g.Start(1, 2)
		g.record("salvage", exit.Done, "salvage --export-dir incident --yes")
		g.record("switchover", exit.Done, "switchover --failback --yes")
		g.record("report", exit.Done, "salvage report")
		g.record("copy", exit.Done, "salvage copy incident orders --to orders --yes")
	})
}
