//go:build mutation

package patchtest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/maven/maventest"
)

// TestReleasesHaveTheUpstreamDefectsThatAreDocumented also fails when a new release fixes one, or brings it back.
func TestReleasesHaveTheUpstreamDefectsThatAreDocumented(t *testing.T) {
	newest := stock(t.Context(), t, "4.3.1")
	newest.compileHistories(t.Context(), t) // the classes fit all releases
	for version := range maventest.Lock(t).Releases {
		t.Run(version, func(t *testing.T) {
			k := stock(t.Context(), t, version)
			k.classPath = append(newest.classPath[:1:1], k.classPath...)
			require.Equal(t, upstreamDefects(version), k.defects(t.Context(), t))
		})
	}
}

// defects returns the defects of Kafka itself that the histories find.
func (k *kernel) defects(ctx context.Context, t *testing.T) []string {
	t.Helper()
	report, _ := k.playHistories(ctx, t, "defects")
	t.Log(report)
	var found []string
	for line := range strings.Lines(report) {
		if !strings.HasPrefix(line, " ") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

// stock returns the release without the patch.
func stock(ctx context.Context, t *testing.T, version string) *kernel {
	t.Helper()
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: maventest.OldestScalac})
	require.NoError(t, err)
	k := &kernel{version: version, jdk: jdk, dir: t.TempDir()}
	for _, a := range maventest.Resolve(ctx, t, version, "classpath/2.13", nil) {
		k.classPath = append(k.classPath, a.Path)
	}
	return k
}

// TestControllersHaveTheUpstreamDefects shows two of the defects by requests to the controller itself, so that nobody has
// to trust the model.
func TestControllersHaveTheUpstreamDefects(t *testing.T) {
	for version, failing := range map[string][]string{
		"4.1.0": {"formerReplicaIsNotElected"},
		"4.3.1": {"changedReassignmentCompletes", "formerLeaderDoesNotStopTheController", "formerReplicaIsNotElected"},
	} {
		t.Run(version, func(t *testing.T) {
			k := stock(t.Context(), t, version)
			for _, a := range maventest.Resolve(t.Context(), t, version, "test", nil) {
				k.classPath = append(k.classPath, a.Path)
			}
			classes := filepath.Join(k.dir, "tests")
			const dir = "testdata/java/%s/org/apache/kafka/controller/%s.java"
			k.javac(t.Context(), t, classes, []string{
				fmt.Sprintf(dir, "rules", "Reflect"), fmt.Sprintf(dir, "controller", "Controller"), fmt.Sprintf(dir, "defects", "UpstreamDefectsTest"),
			})
			k.classPath = append([]string{classes}, k.classPath...)
			report, _ := k.junit(t.Context(), t, "UpstreamDefectsTest")
			t.Log(report)
			require.Equal(t, failing, failures(report), report)
		})
	}
}
