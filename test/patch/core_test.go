package patch_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// The Java tests of the core module are written for these Kafka versions.
const (
	brokerVersion    = "4.1.0"
	zooKeeperVersion = "3.9.2"
)

// newCoreHarness returns a harness for the patched jars of a build. Other test suites share these jars.
func newCoreHarness(t testing.TB, b build) *harness {
	t.Helper()
	h, _, _ := compileInputs(t, b)
	h.classPath = slices.Concat(framework.PatchedWith(t, b.version, b.profile).PatchedJars(), h.classPath)
	return h
}

// prependClasses puts classes, keyed by jar entry name, first on the class path.
func (h *harness) prependClasses(t *testing.T, classes map[string][]byte) {
	t.Helper()
	dir := t.TempDir()
	for entry, class := range classes {
		name := filepath.Join(dir, entry)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, class, 0o644))
	}
	h.classPath = append([]string{dir}, h.classPath...)
}

func TestZooKeeperController(t *testing.T) {
	tier.CI(t)
	forEachProfile(t, zooKeeperVersion, func(t *testing.T, b build) {
		h := newCoreHarness(t, b)
		h.compileTests(t, "rules", "zookeeper")
		h.requirePass(t, h.testsIn(t, "zookeeper")...)
	})
}

// TestLeader tests only one Kafka version, because the patch changes the leader in the same way in all versions.
func TestLeader(t *testing.T) {
	testLeader(t, minimal(brokerVersion))
}

func TestLeaderOnTheFullProfile(t *testing.T) {
	tier.CI(t)
	testLeader(t, full(brokerVersion))
}

func testLeader(t *testing.T, b build) {
	h := newCoreHarness(t, b)
	h.compileTests(t, "rules", "controller", "partition", "channel")
	h.requirePass(t, append(h.testsIn(t, "partition"), "ControllerSwitchTest")...)
}

// compileInputs returns the compiler inputs and patch plan of a Kafka version.
func compileInputs(t testing.TB, b build) (*harness, compile.Inputs, *patch.Plan) {
	t.Helper()
	jdk := maventest.JDK(t)
	version := b.version
	plan, sources := planOf(t, b)
	h := &harness{build: b, jdk: jdk, dir: t.TempDir()}
	in := compile.Inputs{
		Target:        plan.Target,
		Tree:          plan.Tree,
		Upstream:      sources,
		SkipUnpatched: true,
		Scala:         maventest.Lock(t).Releases[version].Scalac["2.13"],
		JDK:           jdk,
	}
	for _, a := range maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil) {
		in.Classpath = append(in.Classpath, a)
		h.classPath = append(h.classPath, a.Path)
	}
	in.Scalac = maventest.Resolve(t.Context(), t, version, "scalac/2.13", nil)
	for _, a := range maventest.Resolve(t.Context(), t, version, "test", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	// Add a logging backend, because some tests capture logs and Kafka's test jars do not declare one.
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", func(c maven.Coordinates) bool {
		return strings.HasSuffix(c.Artifact, "reload4j") || c.Artifact == "log4j-slf4j-impl"
	}) {
		h.classPath = append(h.classPath, a.Path)
	}
	return h, in, plan
}
