package patch_test

import (
	"flag"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/inventory"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

var everyRelease = flag.Bool("every-release", false, "run upstream's tests of all versions with pinned test jars")

// Kafka's own tests must pass on the jars of both profiles when no observers are configured. With -update, this test
// runs all Kafka versions that a release of this project requires, stores the result of each module in evidence/, and
// skips the modules that have already passed.
func TestUpstreamSuite(t *testing.T) {
	tier.Shard(t, "upstream")
	t.Parallel()
	var record evidence.UpstreamTests
	commit := beginRecording(t, &record)
	var present []evidence.Patch
	for _, b := range inBothProfiles(lo.Map(record.Patches, func(p evidence.Patch, _ int) string { return p.Release })) {
		plan, _ := planOf(t, b)
		present = append(present, testedPatch(t, plan))
	}
	record = record.Reusable(present)

	store := func(t *testing.T) {
		if golden.Updating() {
			require.NoError(t, evidence.StoreSuite(evidenceDir, record))
		}
	}
	store(t) // removes outdated results, even those of a version that does not run below

	versions := []string{brokerVersion}
	switch {
	case *everyRelease:
		versions = withTestJars
	case golden.Updating():
		versions = inventory.UpstreamVersions
	}
	for _, b := range inBothProfiles(versions) {
		t.Run(b.version+"-"+string(b.profile), func(t *testing.T) {
			stock, in, plan := compileInputs(t, b)
			patched := withPatchedJars(t, *stock, in)
			for _, module := range in.Modules() {
				run := evidence.UpstreamRun{Release: b.version, Profile: b.profile, Module: module}
				if record.Passed(run) {
					t.Logf("%s is already recorded", run)
					continue
				}
				t.Run(module, func(t *testing.T) {
					result := runModule(t, *stock, patched, plan, run)
					result.Origin = evidence.NewOrigin(commit)
					record.Put(testedPatch(t, plan), result)
					store(t)
				})
			}
		})
	}
}

func inBothProfiles(versions []string) (builds []build) {
	for _, version := range lo.Uniq(versions) {
		builds = append(builds, minimal(version), full(version))
	}
	return builds
}

// runModule runs upstream's tests of the files that a plan changes in one module.
func runModule(
	t *testing.T, stock, patched harness, plan *patch.Plan, run evidence.UpstreamRun,
) evidence.UpstreamModule {
	classes := testClasses(t, plan, run.Release, run.Module)
	outcomes := runUpstream(t, patched, classes)
	notPassed := lo.Reject(outcomes, func(o outcome, _ int) bool { return o.Result == "passed" })
	t.Logf("%d of %d tests passed in %v", len(outcomes)-len(notPassed), len(outcomes), classes)

	compareWithStock(t, stock, classes, outcomes)
	return evidence.UpstreamModule{
		UpstreamRun: run,
		Classes:     len(classes),
		Tests:       len(outcomes),
		NotPassed:   notPassed,
		Broken:      t.Failed(),
	}
}

type outcome = evidence.UpstreamOutcome

// compareWithStock requires at least one passing test in each class. Tests that failed or were aborted must have the
// same outcome on the unpatched jars.
func compareWithStock(t *testing.T, stock harness, classes []string, patched []outcome) {
	t.Helper()
	for _, class := range classes {
		var own []outcome
		results := map[string]bool{}
		for _, o := range patched {
			if outer, _, _ := strings.Cut(o.Class, "$"); outer == class {
				own = append(own, o)
				results[o.Result] = true
			}
		}
		assert.True(t, results["passed"], "no test of %s passed", class)
		if results["failed"] || results["aborted"] {
			assert.ElementsMatch(t, runUpstream(t, stock, []string{class}), own, "A: stock jars, B: patched jars")
		}
	}
}

// withPatchedJars returns a copy of h whose class path has patched jars in place of the stock ones.
func withPatchedJars(t *testing.T, h harness, in compile.Inputs) harness {
	t.Helper()
	result, err := compile.Direct{}.Compile(t.Context(), in)
	require.NoError(t, err)
	h.classPath = slices.Clone(h.classPath)
	for _, m := range result.Modules {
		at := slices.Index(h.classPath, m.Jar.Path)
		require.GreaterOrEqual(t, at, 0, "%s is not on the class path", m.Jar.Path)
		h.classPath[at] = filepath.Join(h.dir, m.Name+".jar")
		_, err := jar.RewriteFile(h.classPath[at], m.Jar.Path, m.Changes)
		require.NoError(t, err)
	}
	return h
}

// runUpstream runs test classes in one JVM.
func runUpstream(t *testing.T, h harness, classes []string) []outcome {
	t.Helper()
	h.jvm = []string{"-Djava.io.tmpdir=" + t.TempDir()}
	for _, opened := range []string{
		"java.io", "java.nio", "java.nio.file", "java.util", "java.util.concurrent", "java.util.regex", "java.util.stream",
		"java.text", "java.time",
	} {
		h.jvm = append(h.jvm, "--add-opens=java.base/"+opened+"=ALL-UNNAMED") // as upstream's build does
	}
	result := h.junit(t, classes...)
	if !result.passed {
		t.Log(result.output)
	}
	require.NotEmpty(t, result.cases, result.output)
	// A missing class makes a test fail on the unpatched jars too, which would hide that the test never ran.
	for _, c := range result.failures() {
		assert.NotEqual(t, "java.lang.NoClassDefFoundError", c.exception().Type,
			"%s %s: %s; add its jar to this version's test class path", c.Class, c.Name, c.exception().Message)
	}
	return lo.Map(result.cases, func(c testCase, _ int) outcome {
		return outcome{Class: c.Class, Test: c.Name, Result: resultOf(c)}
	})
}

func resultOf(c testCase) string {
	switch {
	case c.exception() != nil:
		return "failed"
	case c.Skipped == nil:
		return "passed"
	case strings.Contains(*c.Skipped, "TestAbortedException"):
		return "aborted"
	default:
		return "skipped"
	}
}

// testClasses returns upstream's test classes for the patched files of a module. Each file must have one.
func testClasses(t *testing.T, plan *patch.Plan, version, module string) []string {
	t.Helper()
	var entries, names []string
	for _, a := range maventest.Resolve(t.Context(), t, version, "test", func(c maven.Coordinates) bool {
		// The tests of a class that has moved to storage can stay in core for some versions.
		isFormerModule := module == "storage" && c.Artifact == compile.ArtifactOf("core", "2.13")
		return c.Classifier == "test" && (c.Artifact == compile.ArtifactOf(module, "2.13") || isFormerModule)
	}) {
		j, err := jar.Open(a.Path)
		require.NoError(t, err)
		entries = append(entries, j.Names()...)
		require.NoError(t, j.Close())
	}
	for _, f := range plan.Tree.Files {
		if f.Before == nil || !strings.HasPrefix(f.Path, module+"/") {
			continue
		}
		pattern := regexp.MustCompile(`/(` + upstreamTests[path.Base(f.Path)] + `)Test\.class$`)
		require.True(t, slices.ContainsFunc(entries, pattern.MatchString), "upstreamTests selects no test for %s", f.Path)
		for _, entry := range entries {
			if pattern.MatchString(entry) {
				names = append(names, strings.ReplaceAll(strings.TrimSuffix(entry, ".class"), "/", "."))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
