package compile

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

func javaUnit(texts ...string) Unit {
	u := Unit{Module: "metadata", Options: Options{JavaFlags: []string{"-g", "-Xlint:all", "--release", "17"}}}
	for i, text := range texts {
		u.Files = append(u.Files, Source{
			Path: "metadata/src/main/java/a/" + string(rune('A'+i)) + ".java",
			Text: []byte(text),
		})
	}
	return u
}

func TestCompileIsDeterministic(t *testing.T) {
	tier.CI(t)
	u := javaUnit("package a; class A { int b = B.x; }", "package a; class B { static int x = 1; class In {} }")
	first, err := Compile(context.Background(), maventest.JDK(t), u)
	require.NoError(t, err)
	assert.Len(t, first.Classes, 3)
	temp := t.TempDir()
	for name, value := range map[string]string{
		"TMPDIR":            temp,
		"HOME":              "/nowhere",
		"TZ":                "Asia/Tokyo",
		"LC_ALL":            "tr_TR.UTF-8",
		"JAVA_TOOL_OPTIONS": "-Dfoo",
	} {
		t.Setenv(name, value)
	}
	second, err := Compile(context.Background(), maventest.JDK(t), u)
	require.NoError(t, err)
	assert.Equal(t, first, second)
	left, err := os.ReadDir(temp)
	require.NoError(t, err)
	assert.Empty(t, left, "the compiler's temporary directories must be removed")
}

func TestCacheIsKeyedByUnit(t *testing.T) {
	tier.CI(t)
	server, err := Start(t.Context(), maventest.JDK(t), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = server.Stop() })
	dir := t.TempDir()
	t.Setenv(cache.Variable, dir)
	compile := func(u Unit) Output {
		out, err := server.compileCached(t.Context(), u)
		require.NoError(t, err)
		return out
	}
	files := func() (paths []string) {
		paths, err := filepath.Glob(dir + "/records/*")
		require.NoError(t, err)
		return paths
	}
	job := javaUnit("package a; class A { }")
	want := compile(job)
	require.Len(t, files(), 1)
	kept := files()[0]

	changed := job
	changed.Options.JavaFlags = []string{"-g:none", "--release", "17"}
	assert.NotEqual(t, want, compile(changed))
	other := compile(javaUnit("package a; class A { int b; }"))
	assert.NotEqual(t, want, other)
	require.Len(t, files(), 3)

	content, err := os.ReadFile(kept)
	require.NoError(t, err)
	for _, damaged := range []string{"", "short", string(content[:len(content)-1]), string(content) + "x"} {
		require.NoError(t, os.WriteFile(kept, []byte(damaged), 0o644))
		assert.Equal(t, want, compile(job))
	}
	after, err := os.ReadFile(kept)
	require.NoError(t, err)
	assert.Equal(t, content, after, "a damaged file is written again")

	t.Setenv(cache.Variable, filepath.Join(kept, "no directory"))
	out, err := server.compileCached(t.Context(), job)
	require.NoError(t, err, "an unwritable cache must not fail the compilation")
	assert.Equal(t, want, out)

	// After the compiler has stopped, a result can only come from the cache.
	_, err = server.Stop()
	require.NoError(t, err)
	t.Setenv(cache.Variable, dir)
	assert.Equal(t, want, compile(job))
}

// Under root, the compilers run as another user, who must be able to read the inputs despite root's umask.
func TestCompileWithStrictUmask(t *testing.T) {
	old := syscall.Umask(0o077)
	t.Cleanup(func() { syscall.Umask(old) })
	server, err := Start(t.Context(), maventest.JDK(t), nil)
	require.NoError(t, err)
	_, err = server.Compile(t.Context(), javaUnit("package a; class A { }"))
	require.NoError(t, err)
	unconfined, err := server.Stop()
	require.NoError(t, err)
	assert.Empty(t, unconfined)
}

func TestCompileErrorPosition(t *testing.T) {
	_, err := Compile(context.Background(), maventest.JDK(t), javaUnit("package a;\nclass A { int b = nothing; }"))
	var failed *Error
	require.ErrorAs(t, err, &failed)
	require.Len(t, failed.Diagnostics, 1)
	d := failed.Diagnostics[0]
	assert.Equal(t, "metadata/src/main/java/a/A.java", d.Path)
	assert.Equal(t, 2, d.Line)
	assert.Contains(t, d.Message, "cannot find symbol")
}

func TestPrecompiledClassesShadowClasspath(t *testing.T) {
	tier.CI(t)
	base, err := Compile(context.Background(), maventest.JDK(t),
		javaUnit("package a; public class A { public static int old() { return 1; } }"))
	require.NoError(t, err)
	u := javaUnit("package a; class B { int x = A.old(); }")
	u.Files[0].Path = "metadata/src/main/java/a/B.java"
	_, err = Compile(context.Background(), maventest.JDK(t), u)
	assert.Error(t, err, "without A there is nothing to compile against")
	u.Precompiled = base.Classes
	out, err := Compile(context.Background(), maventest.JDK(t), u)
	require.NoError(t, err)
	assert.Contains(t, out.Classes, "a/B.class")
	assert.NotContains(t, out.Classes, "a/A.class")
}

func TestCompileRejectsPathTraversal(t *testing.T) {
	u := javaUnit("class A {}")
	u.Files[0].Path = "../../A.java"
	_, err := Compile(context.Background(), maventest.JDK(t), u)
	assert.ErrorContains(t, err, "escapes the source root")
}

func TestRemovedEntries(t *testing.T) {
	names := []string{"a/A.class", "a/A$1.class", "a/A$B.class", "a/AB.class", "b/A.class", "META-INF/MANIFEST.MF"}
	out := &Output{Classes: map[string][]byte{"a/A.class": nil}}
	assert.Equal(t, []string{"a/A$1.class", "a/A$B.class", "a/A.class"}, OwnEntries(names, out, nil))
}

func TestModuleOrder(t *testing.T) {
	tree := patch.Tree{
		Files: []patch.File{
			{Path: "core/src/main/scala/A.scala"},
			{Path: "metadata/src/main/java/B.java"},
			{Path: "README.md"},
		},
	}
	assert.Equal(t, []string{"metadata", "core"}, Inputs{Tree: tree}.Modules())
}
