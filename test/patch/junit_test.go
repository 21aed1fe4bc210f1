package patch_test

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
)

// junitResult is the outcome of one run of JUnit's console launcher.
type junitResult struct {
	// output is the launcher's console output, for failure messages.
	output string
	passed bool
	cases  []testCase
}

// testCase is an element of JUnit's XML report.
type testCase struct {
	Name    string     `xml:"name,attr"`
	Class   string     `xml:"classname,attr"`
	Failure *exception `xml:"failure"`
	Error   *exception `xml:"error"`
	Skipped *string    `xml:"skipped"`
}

type exception struct {
	Type    string `xml:"type,attr"`
	Message string `xml:"message,attr"`
	Trace   string `xml:",chardata"`
}

// exception returns what made the case fail, or nil.
func (c testCase) exception() *exception { return cmp.Or(c.Failure, c.Error) }

func (r junitResult) failures() []testCase {
	return lo.Filter(r.cases, func(c testCase, _ int) bool { return c.exception() != nil })
}

// requirePass runs test classes, all of which must pass.
func (h *harness) requirePass(t testing.TB, classes ...string) {
	t.Helper()
	result := h.junit(t, classes...)
	require.True(t, result.passed, result.output)
}

// inputFile returns the absolute path of a file that the JVM reads.
func inputFile(t testing.TB, name string) string {
	path, err := filepath.Abs(name)
	require.NoError(t, err)
	require.FileExists(t, path) // also makes it an input of Go's test cache
	return path
}

// junit runs test classes in a new JVM without an observer ids file. Unqualified names are our classes; Class#method
// selects one test. A test that is tagged with the name of a profile runs only on that profile.
func (h *harness) junit(t testing.TB, classes ...string) junitResult {
	t.Helper()
	reports := t.TempDir()
	args := slices.Concat(h.jvm, []string{
		"-XX:+UseSerialGC",
		"-XX:TieredStopAtLevel=1",
		"-Dkafka.version=" + h.version,
		"-Dobserver.profile=" + string(h.profile),
		"-Dobserver.cases=" + inputFile(t, sharedCases),
		"-Dobserver.files=" + inputFile(t, sharedIDsFiles),
		fmt.Sprint("-Dobserver.generation=", versions.Generation),
		"-cp", h.path(),
		"org.junit.platform.console.ConsoleLauncher", "execute",
		"--disable-banner",
		"--disable-ansi-colors",
		"--details=summary",
		"--fail-if-no-tests",
		"--reports-dir=" + reports,
	})
	for _, other := range lo.Without(versions.Profiles, h.profile) {
		args = append(args, "--exclude-tag", string(other))
	}
	for _, class := range classes {
		if name, _, _ := strings.Cut(class, "#"); !strings.Contains(name, ".") {
			_, qualified := findTestClass(t, name)
			class = strings.Replace(class, name, qualified, 1)
		}
		if strings.Contains(class, "#") {
			args = append(args, "--select-method", class)
		} else {
			args = append(args, "--select-class", class)
		}
	}
	// Kill the JVM if it hangs. The timeout of 'go test' would leave it running.
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, h.jdk.Tool("java"), args...)
	cmd.Dir = t.TempDir() // upstream's tests write into the working directory
	cmd.Env = slices.Concat(h.env, []string{
		"PATH=" + os.Getenv("PATH"),
		"KAFKA_OBSERVER_IDS_FILE=" + filepath.Join(t.TempDir(), "observer.ids"),
	})
	out, err := cmd.CombinedOutput()
	const testsFailed = 1
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != testsFailed {
		require.NoError(t, err, "%s: JUnit did not come to its end: %s", h.version, out)
	}
	return junitResult{output: string(out), passed: err == nil, cases: readReports(t, reports)}
}

func readReports(t testing.TB, dir string) []testCase {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "TEST-*.xml"))
	require.NoError(t, err)
	var cases []testCase
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var suite struct {
			Cases []testCase `xml:"testcase"`
		}
		require.NoError(t, xml.Unmarshal(text, &suite), file)
		cases = append(cases, suite.Cases...)
	}
	return cases
}
