// The patch also fixes three defects in Kafka's handling of eligible leader replicas (ELR). Each fix is a hook, which
// is a named change to Kafka's source. These tests check that each hook applies to exactly the affected versions.

package patch_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// fixedBy maps each Java test that shows a defect of stock Kafka to the hook that fixes the defect.
var fixedBy = map[string]string{
	"aFormerReplicaIsNotEligible()":                    "elr-assignment",
	"clearingTheElrUpdatesTheIndex()":                  "elr-index",
	"theElrIsClearedAfterATopicWasCreatedAndDeleted()": "elr-deleted-topic",
}

// newFixesHarness returns a patched harness with the tests of fixedBy. It also returns the class path entries that
// another harness needs to run those tests.
func newFixesHarness(t *testing.T) (h *harness, tests []string) {
	h = newMetadataHarness(t, minimal("4.1.0"), "")
	var files []string
	for _, class := range []string{"Reflect", "ImageTest", "UpstreamFixesTest"} {
		file, _ := findTestClass(t, class)
		files = append(files, file)
	}
	classes := t.TempDir()
	h.javac(t, classes, files)
	h.classPath = append(h.classPath, classes)

	junit := lo.Filter(h.classPath, func(jar string, _ int) bool { return strings.HasPrefix(filepath.Base(jar), "junit") })
	return h, append(junit, classes)
}

// neededFixes runs the tests of fixedBy, and returns the hooks that correspond to the failing tests.
func (h *harness) neededFixes(t *testing.T) []string {
	t.Helper()
	result := h.junit(t, "ImageTest", "UpstreamFixesTest")
	require.Len(t, result.cases, len(fixedBy), result.output)

	var hooks []string
	for _, c := range result.cases {
		require.Nil(t, c.Error, "%s has thrown an exception:\n%s", c.Name, result.output)
		require.Nil(t, c.Skipped, "%s has not reached the state that it examines", c.Name)
		if c.Failure != nil {
			hooks = append(hooks, fixedBy[c.Name])
		}
	}
	return hooks
}

func TestFixesForUpstreamDefects(t *testing.T) {
	tier.CI(t)
	t.Parallel()
	patched, tests := newFixesHarness(t)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)

	// By default, test the newest patch version of each minor version. A pull request that adds a Kafka version therefore
	// fails here until the version ranges of the fixes are correct.
	targets := maventest.Targets(t, ">=4")
	if !tier.All() {
		targets = newestOfEachLine(targets)
	}
	t.Run("applied only where needed", func(t *testing.T) { testRangesOfFixes(t, catalog, targets, tests) })
	t.Run("harmless if Kafka adds the same fix", func(t *testing.T) { testIndexFixIsIdempotent(t, catalog, patched) })
}

func newestOfEachLine(targets []versions.Target) []versions.Target {
	return lo.Reject(targets, func(target versions.Target, _ int) bool {
		successor := target.Release.Version.IncPatch()
		return slices.ContainsFunc(targets, func(other versions.Target) bool {
			return other.Release.Version.Equal(&successor)
		})
	})
}

func testRangesOfFixes(t *testing.T, catalog *anchor.Catalog, targets []versions.Target, tests []string) {
	require.NotEmpty(t, targets)
	for _, target := range targets {
		t.Run(target.Release.String(), func(t *testing.T) {
			var hooks []string
			for _, file := range catalog.For(target) {
				for _, hook := range file.Hooks {
					hooks = append(hooks, hook.ID)
				}
			}

			stock := newStockHarness(t, target.Release.String())
			stock.classPath = append(stock.classPath, tests...)
			assert.ElementsMatch(t, stock.neededFixes(t), lo.Intersect(lo.Values(fixedBy), lo.Uniq(hooks)),
				"this version needs the fixes in list A, but gets list B; correct 'releases' of these hooks in anchors/")
		})
	}
}

// testIndexFixIsIdempotent checks that elr-index is harmless if Kafka fixes the same defect, because the index throws
// when an entry is removed twice. The other two fixes change no state, and need no such test.
func testIndexFixIsIdempotent(t *testing.T, catalog *anchor.Catalog, patched *harness) {
	const (
		manager = metadataSources + "org/apache/kafka/controller/ReplicationControlManager.java"
		count   = "numRemoved++;"
		fix     = "brokersToElrs.update(topic.id, partitionId, partition.elr, null);"
		newLine = "\n                "
	)
	plan, sources := planOf(t, minimal(patched.version))
	stock, err := fs.ReadFile(sources, manager)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(stock), count))
	file, found := lo.Find(catalog.For(plan.Target), func(f anchor.FileHooks) bool { return f.Path == manager })
	require.True(t, found)

	for name, replacement := range map[string]string{
		"early in the loop": fix + newLine + count,
		"late in the loop":  count + newLine + fix,
	} {
		t.Run(name, func(t *testing.T) {
			fixed := []byte(strings.Replace(string(stock), count, replacement, 1))
			matches, mismatches := anchor.Locate(manager, fixed, file.Hooks, plan.Target)
			require.Empty(t, mismatches)
			text, _, err := patch.Apply(fixed, matches)
			require.NoError(t, err)

			dir := t.TempDir()
			source := filepath.Join(dir, filepath.Base(manager))
			require.NoError(t, os.WriteFile(source, text, 0o644))
			h := *patched
			h.javac(t, dir, []string{source})
			h.classPath = append([]string{dir}, h.classPath...)
			assert.NotContains(t, h.neededFixes(t), "elr-index")
		})
	}
}
