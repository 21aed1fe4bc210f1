package patchtest_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven/maventest"
)

// newCore patches and compiles every module of a release and puts the classes ahead of the release's
// own jars. The hook without is left out, if it is not empty.
func newCore(ctx context.Context, t *testing.T, version, without string) *kernel {
	t.Helper()
	k, modules := overlay(ctx, t, version, without)
	classes := filepath.Join(k.dir, "classes")
	for _, m := range modules {
		for entry, class := range m.Patched.Classes {
			name := filepath.Join(classes, entry)
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name, class, 0o644))
		}
	}
	k.classPath = append([]string{classes}, k.classPath...)
	return k
}

// The leader's code has the same form in every release; the test jar of this one has the set-up.
func TestTheLeaderFollowsTheRules(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	k := newCore(ctx, t, "4.1.0", "")
	k.compileTests(ctx, t, "partition")
	report, passed := k.junit(ctx, t, "PartitionTest", "NodeTest")
	require.True(t, passed, report)
}

// overlay patches and compiles every module of a release, with the pinned compilers. The class
// path is the release's own, with the tests behind it.
func overlay(ctx context.Context, t *testing.T, version, without string) (*kernel, []compile.Module) {
	t.Helper()
	k, in, plan := recipe(ctx, t, version)
	leaveOut(t, plan, without)
	in.Tree = plan.Tree
	modules, _, err := compile.Overlay(ctx, in)
	require.NoError(t, err)
	return k, modules
}

// recipe returns what the patched classes of a release are compiled from.
func recipe(ctx context.Context, t *testing.T, version string) (*kernel, compile.Inputs, *patch.Plan) {
	t.Helper()
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: maventest.OldestScalac})
	require.NoError(t, err)
	plan, sources := planOf(ctx, t, version)
	k := &kernel{version: version, jdk: jdk, dir: t.TempDir()}
	in := compile.Inputs{
		Target: plan.Target, Tree: plan.Tree, Upstream: sources, SkipUnpatched: true,
		Scala: maventest.Lock(t).Releases[version].Scalac["2.13"], JDK: jdk,
	}
	for _, a := range maventest.Resolve(ctx, t, version, "classpath/2.13", nil) {
		in.Classpath = append(in.Classpath, a)
		k.classPath = append(k.classPath, a.Path)
	}
	in.Scalac = maventest.Resolve(ctx, t, version, "scalac/2.13", nil)
	for _, a := range maventest.Resolve(ctx, t, version, "test", nil) {
		k.classPath = append(k.classPath, a.Path)
	}
	return k, in, plan
}

// leaveOut takes every change of a hook out of a plan.
func leaveOut(t *testing.T, plan *patch.Plan, hook string) {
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
