package patch_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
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

// BenchmarkObserverCheck runs JMH once, and prints its results.
func BenchmarkObserverCheck(t *testing.B) {
	h := newCoreHarness(t, brokerVersion)
	for _, a := range maventest.Fetch(t.Context(), t, jmh) {
		h.classPath = append(h.classPath, a.Path)
	}
	classes := t.TempDir()
	resultFile := filepath.Join(h.dir, "jmh.json")
	h.classPath = append(h.classPath, classes)
	run := func(tool string, args ...string) {
		args = append([]string{"-cp", h.path()}, args...)
		out, err := exec.CommandContext(t.Context(), h.jdk.Tool(tool), args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	run("javac", "-processor", "org.openjdk.jmh.generators.BenchmarkProcessor", "-d", classes,
		"testdata/java/bench/ObserverCheck.java")
	run("java", "org.openjdk.jmh.Main", "-foe", "true", "-rf", "json", "-rff", resultFile)

	var results []struct {
		Benchmark     string
		Params        struct{ Overrides string }
		PrimaryMetric struct{ Score, ScoreError float64 }
	}
	text, err := os.ReadFile(resultFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &results))
	require.Len(t, results, 15)
	table := report.NewTable("check (JMH)", "topics with an override", "time; the bound is 50 ns",
		"relative to no override; the bound is 2")
	baseline := map[string]float64{}
	for _, r := range results {
		name := strings.TrimPrefix(r.Benchmark, "bench.ObserverCheck.")
		nanos := r.PrimaryMetric.Score
		if r.Params.Overrides == "0" {
			baseline[name] = nanos
		}
		table.Row(name, r.Params.Overrides, fmt.Sprintf("%.1f ± %.1f ns", nanos, r.PrimaryMetric.ScoreError),
			fmt.Sprintf("%.2f", nanos/baseline[name]))
	}
	fmt.Print(table)
}

// BenchmarkFencing fences a broker that is in 100,000 ISRs, on the stock and on the patched controller, and prints what
// that costs.
func BenchmarkFencing(t *testing.B) {
	type cost struct{ CPUNanos, Bytes float64 }
	patched := newMetadataHarness(t, brokerVersion, "")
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
			fmt.Sprintf("%.2f", after/before))
	}
	row("CPU", "ms", before.CPUNanos, after.CPUNanos)
	row("allocation", "MB", before.Bytes, after.Bytes)
	fmt.Print(table)
}
