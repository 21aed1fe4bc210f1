package patchtest_test

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"
)

var (
	seed  = flag.Int("seed", 1, "seed of the first random history")
	count = flag.Int("histories", shortRun, "number of random histories for each release")
)

const shortRun = 4_000

// compileHistories compiles the simulator and adds it to the class path.
func (h *harness) compileHistories(ctx context.Context, t *testing.T) {
	t.Helper()
	var files []string
	for _, dir := range []string{"histories", "org/apache/kafka/controller"} {
		found, err := filepath.Glob(filepath.Join("testdata/java/histories", dir, "*.java"))
		require.NoError(t, err)
		require.NotEmpty(t, found)
		files = append(files, found...)
	}
	classes := filepath.Join(h.dir, "histories")
	h.javac(ctx, t, classes, files)
	h.classPath = append([]string{classes}, h.classPath...)
}

// runHistories runs the simulator, and returns its report and whether all invariants held.
func (h *harness) runHistories(ctx context.Context, t *testing.T, args ...string) (report string, passed bool) {
	t.Helper()
	java := []string{"-XX:+UseSerialGC", "-cp", h.path()}
	if *count <= shortRun { // too short to benefit from the C2 compiler
		java = append(java, "-XX:TieredStopAtLevel=1")
	}
	cmd := exec.CommandContext(ctx, h.jdk.Tool("java"), append(append(java, "histories.Main"), args...)...)
	cmd.Env = []string{"KAFKA_OBSERVER_IDS_FILE=" + filepath.Join(h.dir, "observer.ids")} // no such file
	out, err := cmd.Output()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != 1 { // 1: invariant violated
		require.NoError(t, err, "%s: the histories stopped: %s", h.version, out)
	}
	return string(out), err == nil
}

func randomHistories(t *testing.T, h harness) {
	report, passed := h.runHistories(t.Context(), t, "random", fmt.Sprint(*seed), fmt.Sprint(*count))
	require.True(t, passed, report)
	t.Log(report)
	avoided := avoidedDefects.FindStringSubmatch(report)
	require.NotNil(t, avoided, report)
	require.Subset(t, upstreamDefects(h.version), strings.Fields(strings.ReplaceAll(avoided[1], ",", " ")),
		"the patch has a defect that the release does not have")
}

// avoidedDefects matches the upstream defects that the simulator reports as excluded.
var avoidedDefects = regexp.MustCompile(`(?m), avoiding \[(.*)\]$`)

// upstreamDefects returns the defects of a release that docs/internals/upstream-defects.md describes.
func upstreamDefects(version string) []string {
	var defects []string
	for _, d := range []struct{ name, releases string }{
		{"ELR_KEEPS_FORMER_REPLICAS", ">=4.0"},
		{"DIRECTORY_CLEARS_ELR", ">=4.0 <4.3"},
		{"LAST_LEADER_DOWN", "~4.0"},
		{"FORMER_LEADER_STOPS_CONTROLLER", ">=4.1"},
		{"CHANGED_REASSIGNMENT_HANGS", "<3.8 || >=4.3"},
		{"STALE_FOLLOWER_OFFSET", "*"},
	} {
		if in, err := semver.NewConstraint(d.releases); err != nil {
			panic(err)
		} else if in.Check(semver.MustParse(version)) {
			defects = append(defects, d.name)
		}
	}
	return defects
}
