package classfile

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// source is a class template. Its verbs take an annotation, a field, a method signature and a method body.
const source = `
import java.util.*;
import java.util.function.*;
public class T {
    @interface Note { int value() default 1; }
    %s
    %s
    static int call(int a, int b) { return a - b; }
    %s {
        %s
    }
    void closes(AutoCloseable c) throws Exception { try (AutoCloseable d = c) { call(1, 2); } }
    static Runnable k(List<String> l) { return () -> l.remove("k"); }
    int chooses(String s) { switch (s) { case "a": return 1; case "b": return 2; default: return 3; } }
}
`

// variant holds the four values for the template source: the annotation, the field, the method signature and its body.
type variant struct {
	note  string
	field string
	head  string
	body  string
}

func original() variant {
	return variant{
		note:  "@Note(2)",
		field: "private final int f = 7;",
		head:  "public int m(List<String> l, Map<String, Integer> k, int x)",
		body: "int n = call(x, 3); Runnable r = () -> l.add(\"x\"); r.run(); try { n += l.size(); " +
			"} catch (IllegalStateException e) { n = 400; } if (n > 5) { Objects.requireNonNull(l); } " +
			"n += 7; n += 1000; if (x == 100) { n = new int[x].length; } switch (x) { case 11: n = 0; break; " +
			"case 5000: n = 1; } return n + 100000;",
	}
}

// compiler compiles T.java in each directory given, all in one JVM.
const compiler = `
import java.nio.file.*;
import javax.tools.*;
class Compile {
    public static void main(String[] args) {
        JavaCompiler javac = ToolProvider.getSystemJavaCompiler();
        for (String dir : args) {
            String file = Path.of(dir, "T.java").toString();
            if (javac.run(null, null, null, "-g", "-nowarn", "--release", "8", "-d", dir, file) != 0) System.exit(1);
        }
    }
}
`

// compileAll returns class T of every variant.
func compileAll(t testing.TB, variants []variant) [][]byte {
	t.Helper()
	tier.Full(t)
	dir := t.TempDir()
	program := filepath.Join(dir, "Compile.java")
	require.NoError(t, os.WriteFile(program, []byte(compiler), 0o600))
	var directories []string
	for i, v := range variants {
		directory := filepath.Join(dir, fmt.Sprint(i))
		require.NoError(t, os.Mkdir(directory, 0o755))
		require.NoError(t,
			os.WriteFile(filepath.Join(directory, "T.java"), fmt.Appendf(nil, source, v.note, v.field, v.head, v.body), 0o600))
		directories = append(directories, directory)
	}
	args := append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", program}, directories...)
	out, err := exec.CommandContext(t.Context(), "java", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	var classes [][]byte
	for _, directory := range directories {
		class, err := os.ReadFile(filepath.Join(directory, "T.class"))
		require.NoError(t, err)
		classes = append(classes, class)
	}
	return classes
}

func TestCompareDetectsSemanticChanges(t *testing.T) {
	changes := []struct {
		name string
		edit func(*variant)
	}{
		{name: "swapped arguments", edit: replace("call(x, 3)", "call(3, x)")},
		{name: "changed constant", edit: replace("100000", "100001")},
		{name: "changed small constant", edit: replace("call(x, 3)", "call(x, 4)")},
		{name: "changed immediate value", edit: replace("n = 400", "n = 401")},
		{name: "negated immediate value", edit: replace("n = 400", "n = -400")},
		{name: "changed byte in the code", edit: replace("x == 100", "x == 101")},
		{name: "changed increment", edit: replace("n += 7", "n += 8")},
		{name: "negated increment", edit: replace("n += 7", "n -= 7")},
		{name: "increment of another variable", edit: replace("n += 7", "x += 7")},
		{name: "changed wide increment", edit: replace("n += 1000", "n += 1001")},
		{name: "changed element type of an array", edit: replace("new int[x]", "new char[x]")},
		{name: "changed case", edit: replace("case 5000", "case 5001")},
		{name: "removed call to requireNonNull", edit: replace("Objects.requireNonNull(l);", "")},
		{
			name: "getClass for requireNonNull in the source",
			edit: replace("Objects.requireNonNull(l);", "l.getClass();"),
		},
		{name: "changed branch", edit: replace("n > 5", "n >= 5")},
		{name: "changed exception type", edit: replace("IllegalStateException", "IllegalArgumentException")},
		{name: "changed lambda body", edit: replace(`l.add("x")`, `l.add("y")`)},
		{name: "lambda for another method", edit: replace("() -> l.add(\"x\")", "l::clear")},
		{name: "changed access flag", edit: func(v *variant) { v.head = "protected" + v.head[len("public"):] }},
		{name: "final method", edit: func(v *variant) { v.head = "final " + v.head }},
		{
			name: "changed signature only",
			edit: func(v *variant) {
				v.head = "public int m(List<String> l, Map<String, Long> k, int x)"
			},
		},
		{name: "changed annotation", edit: func(v *variant) { v.field = "@Deprecated " + v.field }},
		{name: "changed constant of a field", edit: func(v *variant) { v.field = "private final int f = 8;" }},
		{name: "dropped field", edit: func(v *variant) { v.field = "" }},
		{name: "added method", edit: func(v *variant) { v.field += " void more() { }" }},
		{
			name: "code moved out of the try block",
			edit: replace("try { n += l.size(); }", "n += l.size(); try { call(1, 2); }"),
		},
		{name: "cast of a local variable", edit: replace("call(x, 3)", "call((byte) x, 3)")},
		{name: "narrower cast", edit: replace("n += l.size();", "n += ((ArrayList<String>) l).size();")},
		{name: "return another variable", edit: replace("return n +", "return x +")},
	}
	variants := []variant{original()}
	for _, c := range changes {
		v := original()
		c.edit(&v)
		require.NotEqual(t, original(), v, c.name)
		variants = append(variants, v)
	}
	classes := compileAll(t, variants)
	for i, c := range changes {
		requireDifferent(t, c.name, classes[0], classes[i+1])
	}
	// No compiler emits this: each method calls a lambda that is named after the other method. The bodies match, but the
	// classes must count as different, because a lambda is attributed to a source method by its name.
	requireDifferent(t, "names of two methods' lambdas swapped", classes[0],
		swapNames(t, classes[0], "lambda$m$0", "lambda$k$1"))
}

// requireDifferent requires that two classes compare as different in both argument orders.
func requireDifferent(t *testing.T, name string, a, b []byte) {
	t.Helper()
	assert.NotEqual(t, Fingerprint(a), Fingerprint(b), name)
	result, err := Compare(a, b)
	require.NoError(t, err, name)
	assert.Equal(t, Different, result.Level, name)
	assert.NotEmpty(t, result.Diff, name)
	back, err := Compare(b, a)
	require.NoError(t, err, name)
	assert.Equal(t, Different, back.Level, "%s, the other way", name)
}

// swapNames swaps two names of the same length in a class's constant pool.
func swapNames(t *testing.T, class []byte, x, y string) []byte {
	t.Helper()
	require.Len(t, y, len(x))
	for _, name := range []string{x, y} {
		require.Equal(t, 1, bytes.Count(class, []byte(name)), name)
	}
	swapped := bytes.Replace(class, []byte(x), []byte(y), 1)
	at := bytes.Index(class, []byte(y))
	copy(swapped[at:], x)
	return swapped
}

func replace(old, text string) func(*variant) {
	return func(v *variant) { v.body = strings.Replace(v.body, old, text, 1) }
}

func TestCompareDebugAttributes(t *testing.T) {
	moved := original()
	moved.note = "\n\n" + moved.note
	classes := compileAll(t, []variant{original(), moved})
	result, err := Compare(classes[0], classes[1])
	require.NoError(t, err)
	assert.Equal(t, Result{Level: Equivalent, Idioms: map[string]int{}, DebugDiffers: true}, result)

	same, err := Compare(classes[0], classes[0])
	require.NoError(t, err)
	assert.Equal(t, Result{Level: Identical}, same)
}

func TestCompareDetectsReorderedLambdas(t *testing.T) {
	with := func(body string) variant {
		v := original()
		v.head = "public Object m(boolean x)"
		v.body = body
		return v
	}
	first := with("Runnable a = () -> call(1, 2); Runnable b = () -> call(3, 4); return x ? a : b;")
	other := with("Runnable a = () -> call(3, 4); Runnable b = () -> call(1, 2); return x ? b : a;")
	classes := compileAll(t, []variant{first, other})
	result, err := Compare(classes[0], classes[1])
	require.NoError(t, err)
	assert.Equal(t, Different, result.Level, "the order of evaluation changed, whatever the lambdas are called")
}

func TestOutlineDigests(t *testing.T) {
	changed := original()
	replace(`l.add("x")`, `l.add("y")`)(&changed)
	moved := original()
	moved.note = "\n" + moved.note
	classes := compileAll(t, []variant{original(), changed, moved})
	var outlines []Outline
	for _, class := range classes {
		o, err := ParseOutline(class)
		require.NoError(t, err)
		outlines = append(outlines, o)
	}
	differ := func(a, b Outline) []string {
		var names []string
		require.Len(t, b.Methods, len(a.Methods))
		for i, m := range a.Methods {
			if m.Digest != b.Methods[i].Digest {
				names = append(names, m.Name)
			}
		}
		return names
	}
	assert.Equal(t, []string{"m", "lambda$m$0"}, differ(outlines[0], outlines[1]))
	assert.Equal(t, outlines[0].Parts, outlines[1].Parts)
	assert.Empty(t, differ(outlines[0], outlines[2]), "lines moved")
	for _, m := range outlines[0].Methods {
		if m.Name == "lambda$m$0" {
			assert.Equal(t, "m", m.Enclosing)
			assert.Equal(t, []string{"m(Ljava/util/List;Ljava/util/Map;I)I"}, m.Callers)
		}
	}
}

func TestSourceMethod(t *testing.T) {
	for name, want := range map[string]string{
		"lambda$foo$3":           "foo",
		"$anonfun$foo$3":         "foo",
		"$anonfun$foo$3$adapted": "foo",
		"lambda$null$3":          "",
		"$anonfun$new$1":         "new",
		"lambda$foo$bar$12":      "foo$bar",
		"foo":                    "",
		"lambda$":                "",
	} {
		assert.Equal(t, want, sourceMethod(name), name)
	}
}

func FuzzCompare(f *testing.F) {
	classes := compileAll(f, []variant{original()})
	f.Add(classes[0], classes[0])
	for _, seed := range []string{"", "\xca\xfe\xba\xbe", "\xca\xfe\xba\xbe\x00\x00\x00\x34\xff\xff"} {
		f.Add([]byte(seed), classes[0])
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		forth, errForth := compareParsed(a, b)
		back, errBack := compareParsed(b, a)
		require.Equal(t, errForth == nil, errBack == nil)
		require.Equal(t, forth.Level, back.Level, "comparing is symmetric")
		if _, err := ParseOutline(a); err == nil {
			self, err := compareParsed(a, a)
			require.NoError(t, err)
			require.Equal(t, Equivalent, self.Level, "a class equals itself: %v", self.Diff)
		}
	})
}
