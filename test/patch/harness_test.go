// Package patch_test runs the Java tests of the broker patch. It compiles the patched classes with upstream's
// compiler options, drives them with controller requests, and compares them with a model. Fixtures come from
// upstream's published test jars.
package patch_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
)

// withTestJars lists the Kafka versions whose test jars are pinned.
var withTestJars = []string{"3.7.1", "3.9.2", "4.1.0", "4.3.1", "4.4.0"}

const metadataSources = "metadata/src/main/java/"

// sharedCases contains test cases for which replicas are observers. Both the Java and the Go tests use it.
const sharedCases = "../../internal/cluster/kafka/testdata/observers.json"

// sharedIDsFiles contains test cases for parsing observer.ids. The tests of the patch and of 'doctor' both use it.
const sharedIDsFiles = "../../internal/deploy/host/testdata/ids-files.json"

// build is one profile of the patch on one Kafka version.
type build struct {
	version string
	profile versions.Profile
}

func minimal(version string) build { return build{version, versions.Minimal} }

func full(version string) build { return build{version, versions.Full} }

func (b build) target(t testing.TB) versions.Target {
	target := maventest.Target(t, b.version)
	target.Profile = b.profile
	return target
}

// forEachProfile runs a subtest for each profile.
func forEachProfile(t *testing.T, version string, test func(*testing.T, build)) {
	t.Run("minimal", func(t *testing.T) { test(t, minimal(version)) })
	t.Run("full", func(t *testing.T) { test(t, full(version)) })
}

// harness runs Java tests against the patched classes of one build.
type harness struct {
	build
	jdk toolchain.JDK
	dir string
	// classPath begins with the patched classes.
	classPath []string
	// env and jvm are extra environment variables and JVM options.
	env []string
	jvm []string
}

// newMetadataHarness compiles the patched metadata module with warnings as errors. It omits the hook named by
// without, if any.
func newMetadataHarness(t testing.TB, b build, without string) *harness {
	t.Helper()
	version := b.version
	jdk := maventest.JDK(t)
	h := &harness{build: b, jdk: jdk, dir: t.TempDir(), env: []string{"KAFKA_OBSERVER_BROKER_IDS=77"}}
	for _, a := range maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	testsOf := version
	if _, known := maventest.Lock(t).Releases[version].Uses["test"]; !known {
		testsOf = withTestJars[0] // this version has no pinned test jars, so borrow JUnit from another version
	}
	for _, a := range maventest.Resolve(t.Context(), t, testsOf, "test", nil) {
		if testsOf == version || strings.HasPrefix(a.Coordinates.Artifact, "junit-platform-console") {
			h.classPath = append(h.classPath, a.Path)
		}
	}

	plan, _ := planOf(t, b)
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
	h.javac(t, classes, files, "-g", "--release", fmt.Sprint(plan.Target.Release.ClassRelease), "-Xlint:all",
		"-Xlint:-serial", "-Xlint:-try", "-Xlint:-options", "-Xlint:-path", "-Werror")
	h.classPath = append([]string{classes}, h.classPath...)
	return h
}

// planOf returns the patch plan for the first controller mode of a Kafka version, and the upstream sources.
func planOf(t testing.TB, b build) (*patch.Plan, fs.FS) {
	t.Helper()
	sources, err := source.Maven(maventest.Resolve(t.Context(), t, b.version, "source", nil))
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	plan, err := patch.NewPlan(sources.FS, catalog, b.target(t))
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return plan, sources.FS
}

// evidenceDir is where the long suites store their results when they run with -update.
const evidenceDir = "../../evidence"

// beginRecording reads the stored result of a suite into stored, and returns the commit for new results. It stops the
// test if the checkout has uncommitted changes. Without -update it does nothing, so that the whole suite runs.
func beginRecording(t *testing.T, stored evidence.Suite) worktree.Commit {
	t.Helper()
	if !golden.Updating() {
		return ""
	}
	commit, err := worktree.ReadCommit("../..")
	require.NoError(t, err)
	require.NoError(t, commit.RequireClean())
	if err := evidence.LoadSuite(evidenceDir, stored); !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return commit
}

// testedPatch identifies the patch of a plan in a stored result.
func testedPatch(t *testing.T, plan *patch.Plan) evidence.Patch {
	t.Helper()
	digest, err := plan.Tree.Digest()
	require.NoError(t, err)
	return evidence.Patch{Release: plan.Target.Release.String(), Profile: plan.Target.Profile, Diff: digest}
}

func (h *harness) javac(t testing.TB, into string, files []string, options ...string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(into, 0o755))
	args := append([]string{
		"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-encoding", "UTF-8", "-proc:none", "-cp", h.path(), "-d", into,
	}, options...)
	out, err := exec.CommandContext(t.Context(), h.jdk.Tool("javac"), append(args, files...)...).CombinedOutput()
	require.NoError(t, err, "%s: %s", h.version, out)
	require.Empty(t, string(out), h.version)
}

func (h *harness) path() string { return strings.Join(h.classPath, string(os.PathListSeparator)) }

// compileTests compiles directories below testdata/java and puts them on the class path.
func (h *harness) compileTests(t testing.TB, directories ...string) {
	t.Helper()
	var files []string
	for _, dir := range directories {
		files = append(files, h.sources(t, dir)...)
	}
	tests := filepath.Join(h.dir, "tests")
	h.javac(t, tests, files)
	h.classPath = append([]string{tests}, h.classPath...)
}

// sources returns the files in testdata/java/DIR, which both profiles share, and those in testdata/java/PROFILE/DIR.
func (h *harness) sources(t testing.TB, dir string) []string {
	t.Helper()
	own := filepath.Join("testdata/java", string(h.profile), dir) + "/"
	return append(javaFiles(t, dir), lo.Filter(javaFiles(t, "."), func(name string, _ int) bool {
		return strings.HasPrefix(name, own)
	})...)
}

// testsIn returns the simple names of the test classes among [harness.sources].
func (h *harness) testsIn(t testing.TB, dir string) []string {
	t.Helper()
	return lo.FilterMap(h.sources(t, dir), func(name string, _ int) (string, bool) {
		return strings.TrimSuffix(filepath.Base(name), ".java"), strings.HasSuffix(name, "Test.java")
	})
}

// javaFiles returns the source files below a directory of testdata/java.
func javaFiles(t testing.TB, dir string) []string {
	t.Helper()
	var files []string
	root := filepath.Join("testdata/java", dir)
	require.NoError(t, filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".java" {
			files = append(files, name)
		}
		return err
	}))
	require.NotEmpty(t, files, dir)
	return files
}

// findTestClass returns the source file and the qualified name of one of our test classes.
func findTestClass(t testing.TB, simpleName string) (file, qualified string) {
	t.Helper()
	files := lo.Filter(javaFiles(t, "."), func(name string, _ int) bool {
		return filepath.Base(name) == simpleName+".java"
	})
	require.Len(t, files, 1, simpleName)
	_, inPackage, _ := strings.Cut(strings.TrimSuffix(files[0], ".java"), "/org/")
	return files[0], "org." + strings.ReplaceAll(inPackage, "/", ".")
}
