//go:build upstream

package patchtest_test

import (
	"cmp"
	"context"
	"encoding/xml"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
)

var page = flag.String("page", "", "write the results to this file, in Markdown")

const pageFormat = `# Upstream's own tests

Written by %s on %s. Upstream's tests of every file that the patch changes run on patched jars
without observers. A class with a failure also runs on stock jars, where each of its tests must have the same outcome.
The releases share most of their tests, so the rows do not add up to a number of distinct tests.

| release | module | classes | tests | passed on patched jars | the patch breaks none |
| --- | --- | --- | --- | --- | --- |
%s
%s
The patches, as in outputs.lock:

%s`

// outcome is the result of one test: passed, failed, aborted (by an assumption) or skipped (disabled).
type outcome struct{ class, test, result string }

// Without observers, the patch breaks none of upstream's tests.
func TestUpstreamSuite(t *testing.T) {
	var rows, others, patches strings.Builder
	modules := []string{"metadata", "core"}
	for _, version := range withTestJars {
		t.Run(version, func(t *testing.T) {
			stock, in, plan := compileInputs(t.Context(), t, version)
			patched := withPatchedJars(t, *stock, in)
			patches.WriteString(describePatch(t, version, plan))
			for _, module := range modules {
				t.Run(module, func(t *testing.T) {
					classes := testClasses(t, plan, version, module)
					outcomes := runUpstream(t, patched, classes)
					passed := 0
					for _, o := range outcomes {
						if o.result == "passed" {
							passed++
						} else {
							fmt.Fprintf(&others, "- %s %s %s %s\n", version, o.class, o.test, o.result)
						}
					}
					t.Logf("%d of %d tests passed in %v", passed, len(outcomes), classes)
					compareWithStock(t, *stock, classes, outcomes)
					verdict := "yes"
					if t.Failed() {
						verdict = "NO"
					}
					fmt.Fprintf(&rows, "| %s | %s | %d | %d | %d | %s |\n",
						version, module, len(classes), len(outcomes), passed, verdict)
				})
			}
		})
	}
	if *page != "" {
		summary := ""
		if t.Failed() || strings.Count(rows.String(), "\n") < len(withTestJars)*len(modules) {
			summary = "**The run failed, or covers only some releases or modules.**\n\n"
		}
		if others.Len() > 0 {
			summary += "These did not pass:\n\n" + others.String()
		}
		summary = cmp.Or(summary, "Every test passed.\n")
		today := time.Now().UTC().Format(time.DateOnly)
		text := fmt.Sprintf(pageFormat, "`make upstream-tests`", today, &rows, summary, &patches)
		require.NoError(t, os.WriteFile(*page, []byte(text), 0o644))
	}
}

// compareWithStock requires a passing test in each class, and the same outcomes on stock jars where one failed or
// was aborted.
func compareWithStock(t *testing.T, stock harness, classes []string, patched []outcome) {
	t.Helper()
	for _, class := range classes {
		var own []outcome
		results := map[string]bool{}
		for _, o := range patched {
			if outer, _, _ := strings.Cut(o.class, "$"); outer == class {
				own = append(own, o)
				results[o.result] = true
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
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	reports := t.TempDir()
	h.jvm = []string{"-Djava.io.tmpdir=" + t.TempDir()}
	for _, opened := range []string{
		"java.io", "java.nio", "java.nio.file", "java.util", "java.util.concurrent", "java.util.regex", "java.util.stream",
		"java.text", "java.time",
	} {
		h.jvm = append(h.jvm, "--add-opens=java.base/"+opened+"=ALL-UNNAMED") // as upstream's build does
	}
	output, passed := h.launch(ctx, t, []string{"--details=none", "--reports-dir=" + reports}, classes...)
	if !passed {
		t.Log(output)
	}
	outcomes := readReports(t, reports)
	require.NotEmpty(t, outcomes, output)
	return outcomes
}

// testClasses returns upstream's test classes for the patched files of a module. Each file must have one.
func testClasses(t *testing.T, plan *patch.Plan, version, module string) []string {
	t.Helper()
	var entries, names []string
	for _, a := range maventest.Resolve(t.Context(), t, version, "test", func(c maven.Coordinates) bool {
		return c.Classifier == "test" && c.Artifact == compile.ArtifactOf(module, "2.13")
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

// readReports returns the outcomes in JUnit's XML reports.
func readReports(t *testing.T, dir string) (outcomes []outcome) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "TEST-*.xml"))
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var suite struct {
			Cases []struct {
				Name    string    `xml:"name,attr"`
				Class   string    `xml:"classname,attr"`
				Failure *struct{} `xml:"failure"`
				Error   *struct{} `xml:"error"`
				Skipped *string   `xml:"skipped"`
			} `xml:"testcase"`
		}
		require.NoError(t, xml.Unmarshal(text, &suite), file)
		for _, c := range suite.Cases {
			result := "passed"
			switch {
			case c.Failure != nil || c.Error != nil:
				result = "failed"
			case c.Skipped != nil && strings.Contains(*c.Skipped, "TestAbortedException"):
				result = "aborted"
			case c.Skipped != nil:
				result = "skipped"
			}
			outcomes = append(outcomes, outcome{c.Class, c.Name, result})
		}
	}
	return outcomes
}
