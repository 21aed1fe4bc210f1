package patchtest_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
)

// The releases that the Java tests of the core module are written for.
const brokerRelease, zooKeeperRelease = "4.1.0", "3.9.2"

// newCoreHarness compiles all patched modules with the pinned compilers, and prepends them to the stock class path.
func newCoreHarness(ctx context.Context, t *testing.T, version string) *harness {
	t.Helper()
	h, in, _ := compileInputs(ctx, t, version)
	result, err := compile.Direct{}.Compile(ctx, in)
	require.NoError(t, err)
	for _, m := range result.Modules {
		h.prependClasses(t, m.Patched.Classes)
	}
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
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	h := newCoreHarness(ctx, t, zooKeeperRelease)
	h.compileTests(ctx, t, "rules", "zookeeper")
	report, passed := h.junit(ctx, t, "ZooKeeperTest")
	require.True(t, passed, report)
}

// The leader's hooks are the same in every release; this one's test jar provides the fixtures.
func TestLeader(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	h := newCoreHarness(ctx, t, brokerRelease)
	h.compileTests(ctx, t, "rules", "controller", "partition")
	report, passed := h.junit(ctx, t, "PartitionTest", "NodeTest")
	require.True(t, passed, report)
}

// compileInputs returns the compiler inputs and patch plan of a release.
func compileInputs(ctx context.Context, t *testing.T, version string) (*harness, compile.Inputs, *patch.Plan) {
	t.Helper()
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: maventest.OldestScalac})
	require.NoError(t, err)
	plan, sources := planOf(ctx, t, version)
	h := &harness{version: version, jdk: jdk, dir: t.TempDir()}
	in := compile.Inputs{
		Target: plan.Target, Tree: plan.Tree, Upstream: sources, SkipUnpatched: true,
		Scala: maventest.Lock(t).Releases[version].Scalac["2.13"], JDK: jdk,
	}
	for _, a := range maventest.Resolve(ctx, t, version, "classpath/2.13", nil) {
		in.Classpath = append(in.Classpath, a)
		h.classPath = append(h.classPath, a.Path)
	}
	in.Scalac = maventest.Resolve(ctx, t, version, "scalac/2.13", nil)
	for _, a := range maventest.Resolve(ctx, t, version, "test", nil) {
		h.classPath = append(h.classPath, a.Path)
	}
	// Some tests capture logs. The test jars do not declare a logging backend.
	for _, a := range maventest.Resolve(ctx, t, version, "lab/2.13", func(c maven.Coordinates) bool {
		return strings.HasSuffix(c.Artifact, "reload4j") || c.Artifact == "log4j-slf4j-impl"
	}) {
		h.classPath = append(h.classPath, a.Path)
	}
	return h, in, plan
}
