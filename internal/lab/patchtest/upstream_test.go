//go:build upstream

package patchtest_test

import (
	"context"
	"encoding/xml"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/maven/maventest"
)

var page = flag.String("page", "", "write the results to this file, in Markdown")

// upstreamClasses matches, per module, the upstream tests that cover patched code.
var upstreamClasses = map[string]*regexp.Regexp{
	"metadata": regexp.MustCompile(
		`^org/apache/kafka/(controller/(ReplicationControlManager|ClusterControlManager|` +
			`PartitionChangeBuilder|PartitionReassignment)\w*Test|metadata/placement/\w+Test)\.class$`),
	"core": regexp.MustCompile(`^kafka/(cluster|controller|server|admin)/` +
		`(Partition\w*|Replica([A-Z]\w*)?|IsrExpiration\w*|AlterPartition\w*|` +
		`ControllerIntegration\w*|AdminRackAware)Test\.class$`),
}

// Without observers, every test of upstream has the same outcome on stock and on patched jars.
func TestUpstreamSuite(t *testing.T) {
	var rows, others strings.Builder
	for _, version := range withTestJars {
		for _, module := range []string{"metadata", "core"} {
			t.Run(version+"/"+module, func(t *testing.T) {
				stock, patched := runUpstream(t, version, module, false), runUpstream(t, version, module, true)
				require.Greater(t, len(stock), 100, "upstream's tests were not found")
				same := "yes"
				if !assert.Equal(t, stock, patched) {
					same = "NO"
				}
				fmt.Fprintf(&rows, "| %s | %s | %d | %d | %s |\n", version, module, len(stock), len(patched), same)
				for _, outcome := range stock {
					if !strings.HasSuffix(outcome, " passed") {
						fmt.Fprintf(&others, "- %s %s\n", version, outcome)
					}
				}
			})
		}
	}
	if *page != "" {
		failing := "Every test passed."
		if others.Len() > 0 {
			failing = "These did not pass on stock jars:\n\n" + others.String()
		}
		text := fmt.Sprintf(`# Upstream's own tests

Written by `+"`make upstream-tests`"+
			` on %s. Upstream's tests of the classes that the patch changes run on stock jars, and again on
patched jars without observers.

| release | module | tests on stock jars | on patched jars | same outcome of every test |
| --- | --- | --- | --- | --- |
%s
%s`, time.Now().UTC().Format(time.DateOnly), rows.String(), strings.TrimSpace(failing)+"\n")
		require.NoError(t, os.WriteFile(*page, []byte(text), 0o644))
	}
}

// runUpstream runs the tests of a module, and returns each with its outcome.
func runUpstream(t *testing.T, version, module string, patched bool) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Minute)
	defer cancel()
	h, in, _ := compileInputs(ctx, t, version)
	if patched {
		result, err := compile.Direct{}.Compile(ctx, in)
		require.NoError(t, err)
		for _, m := range result.Modules {
			at := slices.Index(h.classPath, m.Jar.Path)
			require.GreaterOrEqual(t, at, 0, "%s is not on the class path", m.Jar.Path)
			h.classPath[at] = filepath.Join(h.dir, m.Name+".jar")
			_, err := jar.RewriteFile(h.classPath[at], m.Jar.Path, m.Changes)
			require.NoError(t, err)
		}
	}
	for _, a := range maventest.Resolve(ctx, t, version, "lab/2.13", isLogBackend) {
		h.classPath = append(h.classPath, a.Path)
	}
	reports := filepath.Join(h.dir, "reports")
	h.jvm = []string{"-Djava.io.tmpdir=" + t.TempDir()}
	for _, opened := range []string{
		"java.io", "java.nio", "java.nio.file", "java.util", "java.util.concurrent", "java.util.regex", "java.util.stream",
		"java.text", "java.time",
	} {
		h.jvm = append(h.jvm, "--add-opens=java.base/"+opened+"=ALL-UNNAMED") // as upstream's build does
	}
	output, _ := h.launch(ctx, t, []string{
		"--details=none", "--reports-dir=" + reports,
	}, testClasses(ctx, t, version, module)...)
	outcomes := readReports(t, reports)
	require.NotEmpty(t, outcomes, output)
	return outcomes
}

// isLogBackend matches the logging backend that 3.x tests need to capture logs. The test jars do not declare one.
func isLogBackend(c maven.Coordinates) bool { return strings.HasSuffix(c.Artifact, "reload4j") }

// testClasses returns the names of a module's test classes that are run.
func testClasses(ctx context.Context, t *testing.T, version, module string) []string {
	t.Helper()
	var names []string
	for _, a := range maventest.Resolve(ctx, t, version, "test", func(c maven.Coordinates) bool {
		return c.Classifier == "test" && c.Artifact == compile.ArtifactOf(module, "2.13")
	}) {
		j, err := jar.Open(a.Path)
		require.NoError(t, err)
		for _, entry := range j.Names() {
			if upstreamClasses[module].MatchString(entry) {
				names = append(names, strings.ReplaceAll(strings.TrimSuffix(entry, ".class"), "/", "."))
			}
		}
		require.NoError(t, j.Close())
	}
	require.NotEmpty(t, names)
	return names
}

// readReports returns "class test outcome" of every test in JUnit's reports, sorted.
func readReports(t *testing.T, dir string) (outcomes []string) {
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
				Skipped *struct{} `xml:"skipped"`
			} `xml:"testcase"`
		}
		require.NoError(t, xml.Unmarshal(text, &suite), file)
		for _, c := range suite.Cases {
			outcome := "passed"
			switch {
			case c.Failure != nil || c.Error != nil:
				outcome = "failed"
			case c.Skipped != nil:
				outcome = "skipped"
			}
			outcomes = append(outcomes, c.Class+" "+c.Name+" "+outcome)
		}
	}
	slices.Sort(outcomes)
	return outcomes
}
