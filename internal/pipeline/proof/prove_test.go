package proof

import (
	"archive/zip"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// Prove verifies that every difference between a published jar and its patched jar is caused by a hook, which is a
// named change in the patch. That hook is called the owner of the difference.

const (
	properties = "META-INF/observer-patch.properties"
	javaPath   = "metadata/src/main/java/a/A.java"
)

// upstream has the constructs that are hard to attribute: nested and anonymous classes, lambdas, initializers and
// synthetic accessors.
const upstream = `package a;
import java.util.function.IntPredicate;
public class A {
    private int limit = Limit.MAX;
    private final IntPredicate small = i -> i < limit;
    static class Inner {
        boolean test(int id) {
            return id > 0;
        }
    }
    public int first(int x) {
        Runnable r = new Runnable() {
            public void run() {
                limit = x;
            }
        };
        r.run();
        return limit;
    }
    public boolean second(int x) {
        IntPredicate p = i -> i == x;
        return p.test(limit) || small.test(x);
    }
}
`

const limit = "package a; public class Limit { public static final int MAX = 7; }"

// insert returns a file with lines put in after the first line that contains at.
func insert(t *testing.T, owner, at, text string) patch.File {
	t.Helper()
	lines := strings.SplitAfter(upstream, "\n")
	i := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, at) })
	require.GreaterOrEqual(t, i, 0, at)
	added := strings.SplitAfter(text, "\n")
	after := slices.Concat(lines[:i+1], added, lines[i+1:])
	return patch.File{
		Path:   javaPath,
		Before: []byte(upstream),
		After:  []byte(strings.Join(after, "")),
		Edits: []patch.Edit{
			{
				Owner:    owner,
				OldLines: patch.Lines{First: i + 2},
				NewLines: patch.Lines{First: i + 2, Count: len(added) - 1},
			}},
	}
}

// fixture compiles with a JVM that its tests share.
type fixture struct {
	t         *testing.T
	compilers *compile.Server
	dir       string
}

// at returns the fixture for a subtest, with a directory of its own.
func (b fixture) at(t *testing.T) fixture {
	b.t = t
	b.dir = t.TempDir()
	return b
}

func newFixture(t *testing.T) fixture {
	scalac := maventest.Resolve(t.Context(), t, "4.1.0", "scalac/2.13", nil)
	c, err := compile.Start(context.Background(), maventest.JDK(t), scalac)
	require.NoError(t, err)
	t.Cleanup(func() {
		_, err := c.Stop()
		require.NoError(t, err)
	})
	return fixture{t: t, compilers: c, dir: t.TempDir()}
}

func (b fixture) compile(limitText string, texts map[string]string, flags ...string) compile.Output {
	u := compile.Unit{
		Module:  "metadata",
		Options: compile.Options{JavaFlags: append([]string{"--release", "17"}, flags...)},
	}
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		u.Files = append(u.Files, compile.Source{Path: path, Text: []byte(texts[path])})
	}
	if limitText != "" {
		lib, err := b.compilers.Compile(b.t.Context(), compile.Unit{
			Module:  "lib",
			Files:   []compile.Source{{Path: "lib/Limit.java", Text: []byte(limitText)}},
			Options: compile.Options{JavaFlags: []string{"--release", "17"}},
		})
		require.NoError(b.t, err)
		u.Precompiled = lib.Classes
	}
	out, err := b.compilers.Compile(b.t.Context(), u)
	require.NoError(b.t, err)
	return out
}

func (b fixture) jar(name string, entries map[string][]byte) string {
	path := filepath.Join(b.dir, name)
	f, err := os.Create(path)
	require.NoError(b.t, err)
	z := zip.NewWriter(f)
	for _, entry := range slices.Sorted(maps.Keys(entries)) {
		w, err := z.Create(entry)
		require.NoError(b.t, err)
		_, err = w.Write(entries[entry])
		require.NoError(b.t, err)
	}
	require.NoError(b.t, z.Close())
	require.NoError(b.t, f.Close())
	return path
}

// module compiles the files with and without the patch, and returns the module and the path of its patched jar. The
// unpatched classes serve as the published jar.
func (b fixture) module(files ...patch.File) (compile.Module, string) {
	before := map[string]string{}
	after := map[string]string{}
	for _, f := range files {
		if f.Before != nil {
			before[f.Path] = string(f.Before)
		}
		after[f.Path] = string(f.After)
	}
	released := b.compile(limit, before, "-g")
	entries := maps.Clone(released.Classes)
	entries["META-INF/MANIFEST.MF"] = []byte("Manifest-Version: 1.0\n")
	entries["b/Other.class"] = []byte("another class of the release")
	unpatched := b.compile(limit, before, "-g")
	patched := b.compile(limit, after, "-g")
	m := compile.Module{
		Name:      "metadata",
		Jar:       maven.Artifact{Path: b.jar("release.jar", entries)},
		Files:     files,
		Unpatched: &unpatched,
		Patched:   patched,
	}
	m.Changes.Put = patched.Classes
	for name := range unpatched.Classes {
		if _, stays := patched.Classes[name]; !stays {
			m.Removed = append(m.Removed, name)
		}
	}
	m.Changes.Remove = m.Removed
	return m, b.patchedJar(m, nil)
}

// patchedJar writes the patched jar after applying tamper.
func (b fixture) patchedJar(m compile.Module, tamper func(*jar.Changes)) string {
	changes := jar.Changes{Put: maps.Clone(m.Patched.Classes), Remove: slices.Clone(m.Removed)}
	changes.Put[properties] = []byte("set=base\n")
	if tamper != nil {
		tamper(&changes)
	}
	path := filepath.Join(b.dir, "patched.jar")
	_, err := jar.RewriteFile(path, m.Jar.Path, changes)
	require.NoError(b.t, err)
	return path
}

func (b fixture) prove(m compile.Module, path string) (*Verdict, error) {
	return Prove([]compile.Module{m}, map[string]string{"metadata": path}, properties)
}

func TestProveAttributesMethods(t *testing.T) {
	shared := newFixture(t)
	tests := []struct {
		name string
		at   string
		text string
		want map[string]string // method -> change
	}{
		{
			name: "statement in a nested class",
			at:   "boolean test(",
			text: "            if (id == 9) { return false; }\n",
			want: map[string]string{"a/A$Inner.class test": "changed"},
		},
		{
			name: "statement",
			at:   "public int first(",
			text: "        limit++;\n",
			want: map[string]string{"a/A.class first": "changed"},
		},
		{
			name: "in an anonymous class",
			at:   "public void run(",
			text: "                limit++;\n",
			want: map[string]string{"a/A$1.class run": "changed"},
		},
		{
			name: "a new lambda that renumbers later lambdas",
			at:   "public int first(",
			text: "        IntPredicate q = i -> i == 3;\n",
			want: map[string]string{
				"a/A.class first":          "changed",
				"a/A.class lambda$first$1": "added",
			},
		},
		{
			name: "a new method",
			at:   "private int limit",
			text: "    public int third() {\n        return limit;\n    }\n",
			want: map[string]string{"a/A.class third": "added"},
		},
		{
			name: "a new field with a value",
			at:   "private int limit",
			text: "    int extra = limit + 1;\n",
			want: map[string]string{"a/A.class <init>": "changed"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := shared.at(t)
			m, path := b.module(insert(t, "hook", test.at, test.text))
			v, err := b.prove(m, path)
			require.NoError(t, err)
			assert.Equal(t, classfile.Identical, v.Level)
			got := map[string]string{}
			for _, method := range v.Modules[0].Methods {
				got[method.Entry+" "+method.Name] = method.Change
				assert.Equal(t, []string{"hook"}, method.Owners, method.Name)
			}
			assert.Equal(t, test.want, got)
			for _, r := range v.Modules[0].Entries.Replaced {
				assert.Contains(t, m.Unpatched.Classes, r.Entry, "only classes of the file are replaced")
			}
		})
	}
}

func TestProveAttributesNewFiles(t *testing.T) {
	b := newFixture(t)
	text := "package a; class New { int x = 1; class In {} }"
	added := patch.File{
		Path:  "metadata/src/main/java/a/New.java",
		After: []byte(text),
		Edits: []patch.Edit{{Owner: "ids", OldLines: patch.Lines{First: 1}, NewLines: patch.Lines{First: 1, Count: 1}}},
	}
	m, path := b.module(insert(t, "hook", "public int first(", "        new New();\n"), added)
	v, err := b.prove(m, path)
	require.NoError(t, err)
	want := []Change{
		{Entry: properties},
		{
			Entry:  "a/New$In.class",
			Owners: []string{"ids"},
		},
		{Entry: "a/New.class", Owners: []string{"ids"}},
	}
	assert.ElementsMatch(t, want, v.Modules[0].Entries.Added)
}

// Each case adds something to the jar that no hook explains.
func TestProveDetectsTampering(t *testing.T) {
	shared := newFixture(t)
	hook := func(t *testing.T) patch.File { return insert(t, "hook", "public int first(", "        limit++;\n") }
	tests := []struct {
		name string
		make func(b fixture) (compile.Module, string)
		want string
	}{
		{
			name: "a text that was edited outside the hooks",
			make: func(b fixture) (compile.Module, string) {
				f := hook(b.t)
				f.After = []byte(strings.Replace(string(f.After), "i == x", "i >= x", 1))
				return b.module(f)
			},
			want: "outside every hook",
		},
		{
			name: "a method that changed without a hook",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				edited := strings.Replace(string(m.Files[0].After), "return id > 0", "return id > 1", 1)
				m.Patched = b.compile(limit, map[string]string{javaPath: edited}, "-g")
				return m, b.patchedJar(m, nil)
			},
			want: "a/A$Inner.class: method test(I)Z is changed, but no hook is in its source",
		},
		{
			name: "a field that changed without a hook",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				edited := strings.Replace(string(m.Files[0].After), "private int limit", "public int limit", 1)
				m.Patched = b.compile(limit, map[string]string{javaPath: edited}, "-g")
				return m, b.patchedJar(m, nil)
			},
			want: "field limit I differs, but no hook accounts for it",
		},
		{
			name: "a swapped dependency",
			make: func(b fixture) (compile.Module, string) {
				m, path := b.module(hook(b.t))
				other := b.compile(strings.Replace(limit, "7", "8", 1), map[string]string{javaPath: upstream}, "-g")
				m.Unpatched = &other
				return m, path
			},
			want: "without the patch, a/A.class is different from the jar's",
		},
		{
			name: "a changed constant that other classes may have inlined",
			make: func(b fixture) (compile.Module, string) {
				line := patch.Lines{First: 1, Count: 1}
				return b.module(patch.File{
					Path:   "metadata/src/main/java/a/K.java",
					Before: []byte("package a; public class K { public static final int MAX = 7; }"),
					After:  []byte("package a; public class K { public static final int MAX = 8; }"),
					Edits:  []patch.Edit{{Owner: "fix.diff#1", OldLines: line, NewLines: line}},
				})
			},
			want: "a/K.class: the constant MAX changes, but its value is inlined into other classes",
		},
		{
			name: "a class left from another build",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				return m, b.patchedJar(m, func(c *jar.Changes) { c.Put["a/A$2.class"] = m.Patched.Classes["a/A.class"] })
			},
			want: "entry a/A$2.class is added, but is not a compiler output",
		},
		{
			name: "another build's class in place of ours",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				return m, b.patchedJar(m, func(c *jar.Changes) { c.Put["a/A.class"] = m.Unpatched.Classes["a/A.class"] })
			},
			want: "entry a/A.class differs from the compiler output",
		},
		{
			name: "an unrelated entry of the published jar is changed",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				return m, b.patchedJar(m, func(c *jar.Changes) { c.Put["b/Other.class"] = []byte("changed") })
			},
			want: "entry b/Other.class is replaced, but is not a compiler output",
		},
		{
			name: "an entry of the published jar is removed",
			make: func(b fixture) (compile.Module, string) {
				m, _ := b.module(hook(b.t))
				return m, b.patchedJar(m, func(c *jar.Changes) { c.Remove = append(c.Remove, "b/Other.class") })
			},
			want: "entry b/Other.class was removed unexpectedly",
		},
		{
			name: "a published class that the sources do not produce",
			make: func(b fixture) (compile.Module, string) {
				m, path := b.module(hook(b.t))
				without := *m.Unpatched
				without.Classes = maps.Clone(without.Classes)
				delete(without.Classes, "a/A$1.class")
				m.Unpatched = &without
				return m, path
			},
			want: "without the patch, a/A$1.class is in the jar, but the compiler does not write it",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := shared.at(t)
			m, path := test.make(b)
			_, err := b.prove(m, path)
			require.ErrorContains(t, err, test.want)
			assert.Equal(t, errkind.Integrity, errkind.Of(err))
		})
	}
}

func TestProofNeedsTheUnpatchedClasses(t *testing.T) {
	_, err := Prove([]compile.Module{{Name: "core"}}, nil, properties)
	assert.ErrorContains(t, err, "cannot be verified")
}

// If an unpatched source file does not compile to the published class, verification normally fails. It passes at the
// weaker level SameCompiler if only a user's extra patch changes that file.
func TestSameCompilerLevelIsOnlyForExtraPatches(t *testing.T) {
	tier.CI(t)
	b := newFixture(t)
	m, patched := b.module(insert(t, "fix.diff#1", "public int first", "        Thread.yield();\n"))
	*m.Unpatched = b.compile(strings.Replace(limit, "7", "8", 1), map[string]string{javaPath: upstream}, "-g")
	prove := func() (*Verdict, error) {
		return Prove([]compile.Module{m}, map[string]string{m.Name: patched}, properties)
	}
	_, err := prove()
	require.ErrorContains(t, err, "without the patch, a/A.class", "a custom patch")

	m.Extra = map[string][]string{javaPath: {"fix.diff"}}
	v, err := prove()
	require.NoError(t, err)
	require.Equal(t, SameCompiler, v.LevelName())
	require.Equal(t, []string{"a.A"}, v.Unreproduced())

	m.Files[0].Edits[0].Owner = "hook"
	_, err = prove()
	require.ErrorContains(t, err, "without the patch, a/A.class", "a file that also has a hook")
}
