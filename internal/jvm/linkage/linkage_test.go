package linkage_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/linkage"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/maventest"
)

// oracle is a Java program that compiles a client against the old library, runs it against the new library, and prints
// whether it links.
const oracle = `
import java.net.*;
import java.nio.file.*;
import java.util.*;
class Oracle {
    public static void main(String[] dirs) throws Exception {
        for (String dir : dirs) {
            for (String part : List.of("old", "new", "user")) {
                var args = new ArrayList<>(List.of("-proc:none", "-cp", dir + "/old", "-d", dir + "/" + part));
                Files.list(Path.of(dir, part)).forEach(file -> args.add(file.toString()));
                var javac = javax.tools.ToolProvider.getSystemJavaCompiler();
                if (javac.run(null, null, null, args.toArray(String[]::new)) != 0) System.exit(1);
            }
            URL[] path = {Path.of(dir, "user").toUri().toURL(), Path.of(dir, "new").toUri().toURL()};
            try {
                Class.forName("user.U", true, new URLClassLoader(path));
                System.out.println("links");
            } catch (LinkageError e) {
                System.out.println(e instanceof ExceptionInInitializerError ? "broken-test" : "fails");
            }
        }
    }
}
`

func TestCheckAgreesWithTheJVM(t *testing.T) {
	const (
		withMethod = "public class L { public void m() {} }"
		empty      = "public class L {}"
		calls      = "public class U { static { new L().m(); } }"
		stream     = "public class L extends java.io.FilterInputStream { public L() { super(null); } %s }"
	)
	tests := []struct {
		name string
		// old and now are the library's source before and after the upgrade, and user is the source of its client. Each line
		// holds one public class.
		old  string
		now  string
		user string
		want linkage.Kind
	}{
		{name: "a removed method", old: withMethod, now: empty, user: calls, want: linkage.Missing},
		{name: "a removed method that nobody calls", old: withMethod, now: empty, user: "public class U extends L {}"},
		{name: "a removed class", old: withMethod, now: "public class M {}", user: calls, want: linkage.Missing},
		{
			name: "another return type",
			old:  withMethod,
			now:  "public class L { public int m() { return 0; } }",
			user: calls,
			want: linkage.Missing,
		},
		{
			name: "a method that moved to a superclass",
			old:  withMethod,
			now:  "public class L extends M {}\npublic class M { public void m() {} }",
			user: calls,
		},
		{
			name: "a removed method that is called through a subclass",
			old:  withMethod,
			now:  empty,
			user: "public class U { static { new V().m(); } }\npublic class V extends L {}",
			want: linkage.Missing,
		},
		{
			name: "a method that became static",
			old:  withMethod,
			now:  "public class L { public static void m() {} }",
			user: calls,
			want: linkage.Changed,
		},
		{
			name: "a method that became protected",
			old:  withMethod,
			now:  "public class L { protected void m() {} }",
			user: calls,
			want: linkage.Inaccessible,
		},
		{
			name: "a class that became final",
			old:  empty,
			now:  "public final class L {}",
			user: "public class U extends L {}",
			want: linkage.BadSupertype,
		},
		{
			name: "a method that became final",
			old:  withMethod,
			now:  "public class L { public final void m() {} }",
			user: "public class U extends L { public void m() {} }",
			want: linkage.OverridesFinal,
		},
		{
			name: "a new abstract method",
			old:  "public interface L { default void m() {} }",
			now:  "public interface L { void n(); default void m() { n(); } }",
			user: "public class U implements L { static { new U().m(); } }",
			want: linkage.Unimplemented,
		},
		{
			name: "a method removed from a class that extends a JDK class",
			old:  fmt.Sprintf(stream, "public void m() {}"),
			now:  fmt.Sprintf(stream, ""),
			user: calls,
			want: linkage.Missing,
		},
		{
			name: "a removed override of the JDK's method",
			old:  fmt.Sprintf(stream, "public boolean markSupported() { return false; }"),
			now:  fmt.Sprintf(stream, "{ in = System.in; }"),
			user: "public class U { static { new L().markSupported(); ((java.io.InputStream) new L()).markSupported(); } }",
		},
	}
	java := maventest.JDK(t).Tool("java")
	root := t.TempDir()
	program := filepath.Join(root, "Oracle.java")
	require.NoError(t, os.WriteFile(program, []byte(oracle), 0o600))
	var dirs []string
	for i, test := range tests {
		dir := filepath.Join(root, fmt.Sprint(i))
		writeSources(t, filepath.Join(dir, "old"), "package lib;", test.old)
		writeSources(t, filepath.Join(dir, "new"), "package lib;", test.now)
		writeSources(t, filepath.Join(dir, "user"), "package user; import lib.*;", test.user)
		dirs = append(dirs, dir)
	}
	args := append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", program}, dirs...)
	out, err := exec.CommandContext(t.Context(), java, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	verdicts := strings.Fields(string(out))
	require.Len(t, verdicts, len(tests), "%s", out)
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			verdict := "fails"
			if test.want == "" {
				verdict = "links"
			}
			require.Equal(t, verdict, verdicts[i], "the JVM must agree with the expected result")
			report, err := linkage.Check(t.Context(), linkage.Exchange{
				Kept:    pack(t, dirs[i], "user"),
				Removed: pack(t, dirs[i], "old"),
				Added:   pack(t, dirs[i], "new"),
			})
			require.NoError(t, err)
			kinds := lo.Uniq(lo.Map(report.Problems, func(p linkage.Problem, _ int) linkage.Kind { return p.Kind }))
			assert.Equal(t, lo.Without([]linkage.Kind{test.want}, ""), kinds, report.Problems)
		})
	}
}

// Check must find a broken reference wherever it occurs. kept is a jar that is not replaced, and now is the new version
// of the class lib/L.
func TestCheckSeesEveryUser(t *testing.T) {
	class := hosttest.Class
	user := class("user/U", "lib/L.m")
	old := hosttest.Contents{"lib/L.class": class("lib/L", "m")}
	tests := []struct {
		name string
		kept hosttest.Contents
		now  string
		want classfile.Use
	}{
		{
			name: "a class for a later Java release",
			kept: hosttest.Contents{"META-INF/versions/11/user/U.class": user},
			now:  class("lib/L"),
			want: classfile.Use{Class: "lib/L", Member: classfile.Member{Name: "m", Descriptor: "()V"}},
		},
		{
			name: "a jar that has its own copy of the old class",
			kept: lo.Assign(old, hosttest.Contents{"user/U.class": user}),
			now:  class("lib/L"),
			want: classfile.Use{Class: "lib/L", Member: classfile.Member{Name: "m", Descriptor: "()V"}},
		},
		{
			name: "a new superclass from a dependency that is not there",
			kept: hosttest.Contents{"user/U.class": user},
			// The two names have the same length, so the class file stays valid.
			now:  strings.Replace(class("lib/L", "m"), "java/lang/Object", "other/dep/Parent", 1),
			want: classfile.Use{Class: "other/dep/Parent"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report, err := linkage.Check(t.Context(), linkage.Exchange{
				Kept:    jarWith(t, test.kept),
				Removed: jarWith(t, old),
				Added:   jarWith(t, hosttest.Contents{"lib/L.class": test.now}),
			})
			require.NoError(t, err)
			require.Len(t, report.Problems, 1)
			assert.Equal(t, linkage.Cause{Kind: linkage.Missing, Target: test.want}, report.Problems[0].Cause)
		})
	}
}

// The replacement raises the required Java version from 11 to 17. Check must report that, even though another jar
// already contains one optional class for Java 22.
func TestOptionalClassesHideNoNewerJava(t *testing.T) {
	class := func(name string, java byte) string {
		file := []byte(hosttest.Class(name))
		file[7] = 44 + java // the major version
		return string(file)
	}
	report, err := linkage.Check(t.Context(), linkage.Exchange{
		Kept:    jarWith(t, hosttest.Contents{"A.class": class("A", 8), "B.class": class("B", 8), "C.class": class("C", 22)}),
		Removed: jarWith(t, hosttest.Contents{"L.class": class("L", 11)}),
		Added:   jarWith(t, hosttest.Contents{"L.class": class("L", 17)}),
	})
	require.NoError(t, err)
	assert.Equal(t, &linkage.Report{JavaBefore: 11, JavaAfter: 17}, report)
}

// jarWith returns a class path with one jar.
func jarWith(t *testing.T, contents hosttest.Contents) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "a.jar")
	require.NoError(t, hosttest.WriteJar(file, contents, time.Unix(1600000000, 0)))
	return []string{file}
}

var className = regexp.MustCompile(`(?:class|interface) (\w+)`)

func writeSources(t *testing.T, dir, header, classes string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o755))
	for class := range strings.Lines(classes) {
		file := filepath.Join(dir, className.FindStringSubmatch(class)[1]+".java")
		require.NoError(t, os.WriteFile(file, []byte(header+class), 0o600))
	}
}

// pack returns a class path with one jar of the classes in a subdirectory.
func pack(t *testing.T, dir, part string) []string {
	t.Helper()
	files := os.DirFS(filepath.Join(dir, part))
	names, err := fs.Glob(files, "*/*.class")
	require.NoError(t, err)
	contents := hosttest.Contents{}
	for _, name := range names {
		class, err := fs.ReadFile(files, name)
		require.NoError(t, err)
		contents[name] = string(class)
	}
	return jarWith(t, contents)
}
