package patch_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// Each unpatched Kafka version must have exactly the documented defects, so this test fails when a new version fixes or
// reintroduces one.
func TestDocumentedUpstreamDefects(t *testing.T) {
	tier.Shard(t, "patch")
	t.Parallel()
	newest := newMetadataHarness(t, minimal("4.3.1"), "")
	newest.compileHistories(t) // these classes work with all Kafka versions
	for version := range maventest.Lock(t).Releases {
		t.Run(version, func(t *testing.T) {
			h := newStockHarness(t, version)
			h.classPath = append(newest.classPath[:1:1], h.classPath...)
			require.ElementsMatch(t, upstreamDefects(t, version), h.runHistories(t, "defects").Defects)
		})
	}
}

// newStockHarness returns a harness for the unpatched jars of a Kafka version.
func newStockHarness(t testing.TB, version string) *harness {
	t.Helper()
	jdk := maventest.JDK(t)
	h := &harness{build: build{version: version}, jdk: jdk, dir: t.TempDir()}
	for _, a := range maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	return h
}

// This test reproduces two of the defects directly on Kafka's controller, without the simulator.
func TestUpstreamDefectsOnController(t *testing.T) {
	tier.Shard(t, "patch")
	for version, failing := range map[string][]string{
		"4.1.0": {"formerReplicaIsNotElected"},
		"4.3.1": {"changedReassignmentCompletes", "formerLeaderDoesNotStopTheController", "formerReplicaIsNotElected"},
	} {
		t.Run(version, func(t *testing.T) {
			h := newStockHarness(t, version)
			for _, a := range maventest.Resolve(t.Context(), t, version, "test", nil) {
				h.classPath = append(h.classPath, a.Path)
			}
			// The fixture uses a class that the patch adds. The patch comes last, so it replaces none of Kafka's classes.
			h.classPath = append(h.classPath, newMetadataHarness(t, minimal(version), "").classPath[0])

			classes := filepath.Join(h.dir, "tests")
			const dir = "testdata/java/%s/org/apache/kafka/controller/%s.java"
			h.javac(t, classes, []string{
				fmt.Sprintf(dir, "rules", "Reflect"), fmt.Sprintf(dir, "controller", "Controller"),
				fmt.Sprintf(dir, "defects", "UpstreamDefectsTest"),
			})
			h.classPath = append([]string{classes}, h.classPath...)
			result := h.junit(t, "UpstreamDefectsTest")
			failed := lo.Map(result.failures(), func(c testCase, _ int) string { return strings.TrimSuffix(c.Name, "()") })
			require.ElementsMatch(t, failing, failed, result.output)
		})
	}
}
