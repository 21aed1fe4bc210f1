// Package patchtest runs the Java tests of the broker patch. It compiles the patched classes with upstream's
// compiler options, drives them with controller requests, and compares them with a model. Fixtures come from
// upstream's published test jars.
package patchtest_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/maventest"
)

// withTestJars lists the releases whose test jars are pinned.
var withTestJars = []string{"3.7.1", "3.9.2", "4.1.0", "4.3.1"}

const metadataSources = "metadata/src/main/java/"

// sharedCases is the table that tests both the Java and the Go code that decide who is an observer.
const sharedCases = "../../internal/cluster/kafka/testdata/observers.json"

// harness runs Java tests against the patched classes of one release.
type harness struct {
	version string
	jdk     toolchain.JDK
	dir     string
	// classPath begins with the patched classes.
	classPath []string
	// env and jvm are extra environment variables and JVM options.
	env, jvm []string
}

// targetOf returns a release's target with Scala 2.13, in its first mode.
func targetOf(t *testing.T, version string) release.Target {
	t.Helper()
	text, err := fs.ReadFile(observerpatch.Data(), "versions.yaml")
	require.NoError(t, err)
	matrix, err := release.ReadMatrix(text, "versions.yaml")
	require.NoError(t, err)
	target, err := matrix.Target(version, "", "2.13")
	require.NoError(t, err)
	return target
}

// newMetadataHarness compiles the patched metadata module with warnings as errors. It omits the hook named by
// without, if any.
func newMetadataHarness(ctx context.Context, t *testing.T, version, without string) *harness {
	t.Helper()
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: maventest.OldestScalac})
	require.NoError(t, err)

	h := &harness{version: version, jdk: jdk, dir: t.TempDir(), env: []string{"KAFKA_OBSERVER_BROKER_IDS=77"}}
	for _, a := range maventest.Resolve(ctx, t, version, "classpath/2.13", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	testsOf := version
	if _, known := maventest.Lock(t).Releases[version].Uses["test"]; !known {
		testsOf = withTestJars[0] // only for JUnit
	}
	for _, a := range maventest.Resolve(ctx, t, testsOf, "test", nil) {
		if testsOf == version || strings.HasPrefix(a.Coordinates.Artifact, "junit-platform-console") {
			h.classPath = append(h.classPath, a.Path)
		}
	}

	plan, _ := planOf(ctx, t, version)
	if without != "" {
		plan.Tree.Files = mutant{hook: without}.apply(t, plan)
	}
	var files []string
	for _, f := range plan.Tree.Files {
		if name, ok := strings.CutPrefix(f.Path, metadataSources); ok {
			name = filepath.Join(h.dir, "sources", name)
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name, f.After, 0o644))
			files = append(files, name)
		}
	}
	classes := filepath.Join(h.dir, "classes")
	h.javac(ctx, t, classes, files, "-g", "--release", fmt.Sprint(plan.Target.Release.ClassRelease), "-Xlint:all",
		"-Xlint:-serial", "-Xlint:-try", "-Xlint:-options", "-Xlint:-path", "-Werror")
	h.classPath = append([]string{classes}, h.classPath...)
	return h
}

// planOf returns the patch plan for a release's first mode, and the upstream sources.
func planOf(ctx context.Context, t *testing.T, version string) (*patch.Plan, fs.FS) {
	t.Helper()
	sources, err := source.Maven(maventest.Resolve(ctx, t, version, "source", nil))
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	plan, err := patch.NewPlan(sources.FS, catalog, targetOf(t, version))
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return plan, sources.FS
}

// evidenceDir is where the long suites store their results when they run with -update.
const evidenceDir = "../../evidence"

// testedPatch identifies the patch of a plan in a stored result.
func testedPatch(t *testing.T, version string, plan *patch.Plan) evidence.Patch {
	t.Helper()
	digest, err := plan.Tree.Digest()
	require.NoError(t, err)
	return evidence.Patch{Release: version, Diff: digest}
}

func (h *harness) javac(ctx context.Context, t *testing.T, into string, files []string, options ...string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(into, 0o755))
	args := append([]string{
		"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-encoding", "UTF-8", "-proc:none", "-cp", h.path(), "-d", into,
	}, options...)
	out, err := exec.CommandContext(ctx, h.jdk.Tool("javac"), append(args, files...)...).CombinedOutput()
	require.NoError(t, err, "%s: %s", h.version, out)
	require.Empty(t, string(out), h.version)
}

func (h *harness) path() string { return strings.Join(h.classPath, string(os.PathListSeparator)) }

// compileTests compiles directories below testdata/java and puts them on the class path.
func (h *harness) compileTests(ctx context.Context, t *testing.T, directories ...string) {
	t.Helper()
	var files []string
	for _, f := range directories {
		found, err := filepath.Glob(filepath.Join("testdata/java", f, "org/apache/kafka/controller/*.java"))
		require.NoError(t, err)
		require.NotEmpty(t, found)
		files = append(files, found...)
	}
	tests := filepath.Join(h.dir, "tests")
	h.javac(ctx, t, tests, files)
	h.classPath = append([]string{tests}, h.classPath...)
}

// junit runs test classes in a new JVM without an observer ids file, and returns the report and whether all passed.
// Unqualified names are our classes; Class#method selects one test.
func (h *harness) junit(ctx context.Context, t *testing.T, classes ...string) (report string, passed bool) {
	t.Helper()
	return h.launch(ctx, t, []string{"--details=tree", "--details-theme=ascii"}, classes...)
}

// launch runs the JUnit console launcher with extra options.
func (h *harness) launch(
	ctx context.Context, t *testing.T, options []string, classes ...string,
) (output string, passed bool) {
	t.Helper()
	ids := filepath.Join(t.TempDir(), "observer.ids")
	cases, err := filepath.Abs(sharedCases)
	require.NoError(t, err)
	require.FileExists(t, cases) // also makes it an input of Go's test cache
	args := append(slices.Clone(h.jvm), "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dkafka.version="+h.version,
		"-Dobserver.cases="+cases, "-cp", h.path(),
		"org.junit.platform.console.ConsoleLauncher", "execute", "--disable-banner", "--disable-ansi-colors",
		"--fail-if-no-tests")
	args = append(args, options...)
	for _, class := range classes {
		if !strings.Contains(class, ".") {
			class = "org.apache.kafka.controller." + class
		}
		if strings.Contains(class, "#") {
			args = append(args, "-m", class)
		} else {
			args = append(args, "-c", class)
		}
	}
	cmd := exec.CommandContext(ctx, h.jdk.Tool("java"), args...)
	cmd.Dir = t.TempDir() // upstream's tests write into the working directory
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "KAFKA_OBSERVER_IDS_FILE=" + ids}
	cmd.Env = append(cmd.Env, h.env...)
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	err = cmd.Run()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != 1 { // 1: tests failed
		require.NoError(t, err, "%s: JUnit did not come to its end: %s", h.version, out.String())
	}
	return out.String(), err == nil
}

// ruleClasses lists the tests that do not need upstream's test jars.
var ruleClasses = []string{"ConfigTest", "ElectionTest", "ReassignmentTest"}

// The releases cover every variant of the upstream controller. Some also run random histories.
func TestController(t *testing.T) {
	newest := newMetadataHarness(t.Context(), t, "4.3.1", "")
	newest.compileTests(t.Context(), t, "rules", "controller")
	newest.compileHistories(t.Context(), t)
	tests := newest.classPath[:2:2] // binary compatible with all releases
	for version, histories := range map[string]bool{
		"3.6.2": false, "3.7.1": false, "3.9.2": true, "4.0.2": false, "4.1.0": true, newest.version: true,
	} {
		t.Run(version, func(t *testing.T) {
			if *count > shortRun {
				t.Parallel()
			}
			h := newest
			if version != newest.version {
				h = newMetadataHarness(t.Context(), t, version, "")
				h.classPath = append(tests, h.classPath...)
			}
			t.Run("Rules", func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				classes := ruleClasses
				if slices.Contains(withTestJars, version) {
					classes = append([]string{"ControllerTest", "OverrideTest", "PlacementTest"}, classes...)
				}
				report, passed := h.junit(ctx, t, classes...)
				require.True(t, passed, report)
			})
			if histories {
				t.Run("Histories", func(t *testing.T) { randomHistories(t, *h) })
			}
		})
	}
}

// result matches a report line: test name, duration and outcome.
var result = regexp.MustCompile(`(?m)^[ |+'-]*(.+?)(?: \d+ ms)? (\[(?:OK|X|S|A)\].*)$`)

// failures returns the test methods of a report that failed, sorted.
func failures(report string) []string {
	var out []string
	for _, m := range result.FindAllStringSubmatch(report, -1) {
		if method, ok := strings.CutSuffix(m[1], "()"); ok && strings.HasPrefix(m[2], "[X]") {
			out = append(out, method)
		}
	}
	slices.Sort(out)
	return out
}
