package patch_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/report"
)

// jmh pins the artifacts of JMH, the Java benchmark harness, and a dependency that Kafka's class path lacks.
var jmh = []versions.LockedArtifact{
	pinned("org.openjdk.jmh", "jmh-core", "1.37",
		"dc0eaf2bbf0036a70b60798c785d6e03a9daf06b68b8edb0f1ba9eb3421baeb3", 552986),
	pinned("org.openjdk.jmh", "jmh-generator-annprocess", "1.37",
		"6a5604b5b804e0daca1145df1077609321687734a8b49387e49f10557c186c77", 30881),
	pinned("org.apache.commons", "commons-math3", "3.6.1",
		"1e56d7b058d28b65abd256b8458e3885b674c1d588fa43cd7d1cbb9c7ef2b308", 2213560),
}

func pinned(group, artifact, version, sha256 string, size int64) versions.LockedArtifact {
	return versions.LockedArtifact{
		Coordinates: versions.Coordinates{Group: group, Artifact: artifact, Version: version, Extension: "jar"},
		Digest:      versions.Digest{SHA256: sha256, Size: size},
	}
}

// jmhResult is one result in JMH's output. Times are in nanoseconds.
type jmhResult struct {
	Benchmark        string
	Params           map[string]string
	PrimaryMetric    struct{ Score, ScoreError float64 }
	SecondaryMetrics map[string]struct{ Score float64 }
}

// newJMHHarness compiles a class in testdata/java/bench against the full profile.
func newJMHHarness(t *testing.B, class string) *harness {
	h := newCoreHarness(t, full(brokerVersion))
	for _, a := range maventest.Fetch(t.Context(), t, jmh) {
		h.classPath = append(h.classPath, a.Path)
	}
	classes := t.TempDir()
	h.classPath = append(h.classPath, classes)
	h.runTool(t, "javac", "-processor", "org.openjdk.jmh.generators.BenchmarkProcessor", "-d", classes,
		"testdata/java/bench/"+class+".java")
	return h
}

// runTool runs a tool of the JDK on the class path.
func (h *harness) runTool(t *testing.B, tool string, args ...string) {
	args = append([]string{"-cp", h.path()}, args...)
	out, err := exec.CommandContext(t.Context(), h.jdk.Tool(tool), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func (h *harness) runJMH(t *testing.B, args ...string) (results []jmhResult) {
	file := filepath.Join(t.TempDir(), "jmh.json")
	h.runTool(t, "java", append([]string{"org.openjdk.jmh.Main", "-foe", "true", "-rf", "json", "-rff", file}, args...)...)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &results))
	return results
}

// bounded formats a measurement, and says if it is above its bound.
func bounded(format string, value, bound float64) string {
	if value > bound {
		format += ", MISSED"
	}
	return fmt.Sprintf(format, value)
}

// BenchmarkObserverCheck runs JMH once, and prints its results.
func BenchmarkObserverCheck(t *testing.B) {
	results := newJMHHarness(t, "ObserverCheck").runJMH(t)
	require.Len(t, results, 15)
	table := report.NewTable("check (JMH)", "topics with an override", "time; the bound is 50 ns", "error",
		"relative to no override; the bound is 2")
	baseline := map[string]float64{}
	for _, r := range results {
		name, overrides := strings.TrimPrefix(r.Benchmark, "bench.ObserverCheck."), r.Params["overrides"]
		nanos := r.PrimaryMetric.Score
		if overrides == "0" {
			baseline[name] = nanos
		}
		table.Row(name, overrides, bounded("%.1f ns", nanos, 50), fmt.Sprintf("%.1f ns", r.PrimaryMetric.ScoreError),
			bounded("%.2f", nanos/baseline[name], 2))
	}
	fmt.Print(table)
}

// BenchmarkIdleFetch prints what a follower's fetch of an idle partition costs on stock jars and in the full profile,
// and whether it takes the lock of any class of the patch.
func BenchmarkIdleFetch(t *testing.B) {
	patched := newJMHHarness(t, "IdleFetch")
	jars := framework.Patched(t, brokerVersion).PatchedJars()
	stock := *patched
	stock.classPath = lo.Without(patched.classPath, jars...)

	allocated := func(r jmhResult) float64 { return math.Round(r.SecondaryMetrics["gc.alloc.rate.norm"].Score) }
	table := report.NewTable("fetch of an idle partition (JMH)", "time", "allocation; the bound is that of stock jars")
	baseline := stock.runJMH(t, "-prof", "gc", "-p", "hasList=false")[0]
	row := func(name string, r jmhResult) {
		table.Row(name, fmt.Sprintf("%.0f ± %.0f ns", r.PrimaryMetric.Score, r.PrimaryMetric.ScoreError),
			bounded("%.0f bytes", allocated(r), allocated(baseline)))
	}
	row("stock", baseline)
	for _, r := range patched.runJMH(t, "-prof", "gc") {
		row(map[string]string{"false": "full, without a list", "true": "full, with a list"}[r.Params["hasList"]], r)
	}
	fmt.Print(table)

	answer := filepath.Join(t.TempDir(), "waits")
	var classes []string
	plan, _ := planOf(t, full(brokerVersion))
	for _, f := range plan.Tree.Files {
		if path.Base(path.Dir(f.Path)) == "observer" {
			classes = append(classes, strings.TrimSuffix(path.Base(f.Path), ".java"))
		}
	}
	require.NotEmpty(t, classes)
	patched.runTool(t, "java", append([]string{"bench.IdleFetch", answer}, classes...)...)
	waits, err := strconv.ParseBool(clitest.ReadFile(t, answer))
	require.NoError(t, err)
	verdict := "The fetch waits for none of"
	if waits {
		verdict = "MISSED: the fetch waits for"
	}
	fmt.Println(verdict,
		"the locks of the patch's", len(classes), "classes.")
}

// BenchmarkFencing fences a broker that is in 100,000 ISRs, on the stock and on the patched controller, and prints what
// that costs.
func BenchmarkFencing(t *testing.B) {
	type cost struct{ CPUNanos, Bytes float64 }
	patched := newMetadataHarness(t, full(brokerVersion), "")
	patched.compileTests(t, "rules", "controller", "fencing")
	stock := *patched
	stock.classPath = slices.Delete(slices.Clone(patched.classPath), 1, 2) // entry 1 holds the patched classes
	measure := func(h *harness) (c cost) {
		cmd := exec.CommandContext(t.Context(), h.jdk.Tool("java"), "-Xms2g", "-Xmx2g", "-XX:+UseSerialGC",
			"-cp", h.path(), "org.apache.kafka.controller.Fencing")
		out, err := cmd.Output()
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(out, &c), "%s", out)
		return c
	}
	// Measure in several JVMs, because results vary more between JVMs than between the rounds in one JVM.
	var stockRuns, patchedRuns []cost
	for range 5 {
		stockRuns = append(stockRuns, measure(&stock))
		patchedRuns = append(patchedRuns, measure(patched))
	}
	t.Log("stock:", stockRuns, "patched:", patchedRuns)
	median := func(runs []cost) cost {
		slices.SortFunc(runs, func(a, b cost) int { return cmp.Compare(a.CPUNanos, b.CPUNanos) })
		return runs[len(runs)/2]
	}
	before := median(stockRuns)
	after := median(patchedRuns)
	table := report.NewTable("fencing a broker in 100,000 ISRs", "stock", "patched", "ratio; the bound is 1.3")
	row := func(name, unit string, before, after float64) {
		table.Row(name, fmt.Sprintf("%.0f %s", before/1e6, unit), fmt.Sprintf("%.0f %s", after/1e6, unit),
			bounded("%.2f", after/before, 1.3))
	}
	row("CPU", "ms", before.CPUNanos, after.CPUNanos)
	row("allocation", "MB", before.Bytes, after.Bytes)
	fmt.Print(table)
}
