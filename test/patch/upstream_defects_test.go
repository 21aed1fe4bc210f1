package patchtest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/test/framework/maventest"
)

// Also fails when a new release fixes or reintroduces a defect.
func TestDocumentedUpstreamDefects(t *testing.T) {
	newest := newStockHarness(t.Context(), t, "4.3.1")
	newest.compileHistories(t.Context(), t) // binary compatible with all releases
	for version := range maventest.Lock(t).Releases {
		t.Run(version, func(t *testing.T) {
			h := newStockHarness(t.Context(), t, version)
			h.classPath = append(newest.classPath[:1:1], h.classPath...)
			require.Equal(t, upstreamDefects(version), h.defects(t.Context(), t))
		})
	}
}

// defects returns the upstream defects that the simulator detects.
func (h *harness) defects(ctx context.Context, t *testing.T) []string {
	t.Helper()
	report, _ := h.runHistories(ctx, t, "defects")
	t.Log(report)
	var found []string
	for line := range strings.Lines(report) {
		if !strings.HasPrefix(line, " ") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// newStockHarness returns a harness for the unpatched release.
func newStockHarness(ctx context.Context, t *testing.T, version string) *harness {
	t.Helper()
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: maventest.OldestScalac})
	require.NoError(t, err)
	h := &harness{version: version, jdk: jdk, dir: t.TempDir()}
	for _, a := range maventest.Resolve(ctx, t, version, "classpath/2.13", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	return h
}

// Reproduces two of the defects on the real controller, independently of the model.
func TestUpstreamDefectsOnController(t *testing.T) {
	for version, failing := range map[string][]string{
		"4.1.0": {"formerReplicaIsNotElected"},
		"4.3.1": {"changedReassignmentCompletes", "formerLeaderDoesNotStopTheController", "formerReplicaIsNotElected"},
	} {
		t.Run(version, func(t *testing.T) {
			h := newStockHarness(t.Context(), t, version)
			for _, a := range maventest.Resolve(t.Context(), t, version, "test", nil) {
				h.classPath = append(h.classPath, a.Path)
			}
			classes := filepath.Join(h.dir, "tests")
			const dir = "testdata/java/%s/org/apache/kafka/controller/%s.java"
			h.javac(t.Context(), t, classes, []string{
				fmt.Sprintf(dir, "rules", "Reflect"), fmt.Sprintf(dir, "controller", "Controller"),
				fmt.Sprintf(dir, "defects", "UpstreamDefectsTest"),
			})
			h.classPath = append([]string{classes}, h.classPath...)
			report, _ := h.junit(t.Context(), t, "UpstreamDefectsTest")
			t.Log(report)
			require.Equal(t, failing, failures(report), report)
		})
	}
}
