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
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/maven/maventest"
)

// newCoreHarness compiles all patched modules and prepends them to the stock class path. It omits the hook named by
// without, if any.
func newCoreHarness(ctx context.Context, t *testing.T, version, without string) *harness {
	t.Helper()
	h, modules := overlay(ctx, t, version, without)
	classes := filepath.Join(h.dir, "classes")
	for _, m := range modules {
		for entry, class := range m.Patched.Classes {
			name := filepath.Join(classes, entry)
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name, class, 0o644))
		}
	}
	h.classPath = append([]string{classes}, h.classPath...)
	return h
}

// The leader's hooks are the same in every release; this one's test jar provides the fixtures.
func TestLeader(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	h := newCoreHarness(ctx, t, "4.1.0", "")
	h.compileTests(ctx, t, "rules", "controller", "partition")
	report, passed := h.junit(ctx, t, "PartitionTest", "NodeTest")
	require.True(t, passed, report)
}

// overlay compiles all patched modules with the pinned compilers. The class path has the stock jars, then the test
// jars.
func overlay(ctx context.Context, t *testing.T, version, without string) (*harness, []compile.Module) {
	t.Helper()
	h, in, plan := compileInputs(ctx, t, version)
	omitHook(t, plan, without)
	in.Tree = plan.Tree
	result, err := compile.Direct{}.Compile(ctx, in)
	require.NoError(t, err)
	return h, result.Modules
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

// omitHook removes all hunks of a hook from plan.
func omitHook(t *testing.T, plan *patch.Plan, hook string) {
	t.Helper()
	if hook == "" {
		return
	}
	found := false
	for i, f := range plan.Tree.Files {
		var located []anchor.Match
		for _, l := range plan.Matches {
			if l.Path == f.Path && l.Hook == hook {
				found = true
			} else if l.Path == f.Path {
				located = append(located, l)
			}
		}
		if f.Before != nil {
			var err error
			plan.Tree.Files[i].After, plan.Tree.Files[i].Edits, err = patch.Apply(f.Before, located)
			require.NoError(t, err)
		}
	}
	require.True(t, found, "%s has no hook %s", plan.Target, hook)
}
