package patch_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"
)

var (
	seed  = flag.Int("seed", 1, "seed of the first random history")
	count = flag.Int("histories", 100_000, "number of random histories for each build in TestControllerVariants")
)

// shortRun is the number of random histories in 'make test'. A history is a sequence of failures and requests that a
// Java simulator applies to the real controller and to modeled brokers, while it checks invariants.
const shortRun = 4_000

// compileHistories compiles the simulator and adds it to the class path. Compiling requires the patched classes, but
// the result also runs on unpatched Kafka.
func (h *harness) compileHistories(t testing.TB) {
	t.Helper()
	classes := filepath.Join(h.dir, "histories")
	h.javac(t, classes, h.sources(t, "histories"))
	h.classPath = append([]string{classes}, h.classPath...)
}

// historiesResult is what histories.Main prints.
type historiesResult struct {
	// Defects lists the known defects of this Kafka version, which the random histories avoid.
	Defects []string
	// Violated lists the names of the invariants that were violated.
	Violated []string
}

// runHistories runs the simulator, and logs the shortest history for each finding.
func (h *harness) runHistories(t *testing.T, args ...string) historiesResult {
	t.Helper()
	java := []string{"-XX:+UseSerialGC", "-Dobserver.profile=" + string(h.profile), "-cp", h.path()}
	java = append(java, h.jvm...)
	cmd := exec.CommandContext(t.Context(), h.jdk.Tool("java"), slices.Concat(java, []string{"histories.Main"}, args)...)
	cmd.Env = []string{"KAFKA_OBSERVER_IDS_FILE=" + filepath.Join(h.dir, "observer.ids")} // no such file
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err, "%s: the histories stopped", h.version)
	var result historiesResult
	require.NoError(t, json.Unmarshal(out, &result), "%s", out)
	return result
}

func randomHistories(t *testing.T, h harness, count int) {
	if count <= shortRun { // too short to benefit from the C2 compiler
		h.jvm = []string{"-XX:TieredStopAtLevel=1"}
	}
	result := h.runHistories(t, "random", fmt.Sprint(*seed), fmt.Sprint(count))
	require.Empty(t, result.Violated)
	require.Subset(t, upstreamDefects(t, h.version), result.Defects,
		"the patch has a defect that unpatched Kafka does not have")
}

// upstreamDefects returns the defects that docs/maintain/patch.md documents for a Kafka version.
func upstreamDefects(t *testing.T, version string) []string {
	var defects []string
	for name, releases := range map[string]string{
		"ELR_KEEPS_FORMER_REPLICAS":      ">=4.0",
		"DIRECTORY_CLEARS_ELR":           ">=4.0 <4.3",
		"LAST_LEADER_DOWN":               "~4.0",
		"FORMER_LEADER_STOPS_CONTROLLER": ">=4.1",
		"CHANGED_REASSIGNMENT_HANGS":     "<3.8 || >=4.3",
		"STALE_FOLLOWER_OFFSET":          "*",
	} {
		affected, err := semver.NewConstraint(releases)
		require.NoError(t, err)
		if affected.Check(semver.MustParse(version)) {
			defects = append(defects, name)
		}
	}
	return defects
}
