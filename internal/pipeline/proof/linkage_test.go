package proof

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
)

func TestCheckLinkage(t *testing.T) {
	shared := newFixture(t)
	const file, caller = "metadata/src/main/java/a/A.java", "metadata/src/main/java/a/Caller.java"
	before := map[string]string{
		file: "package a; public class A extends Base { public int size = 1; " +
			"public int twice(int x) { return 2 * x; } public int name() { return 1; " +
			"} public String toString() { return \"\"; } public void run() { } static class Inner { } }",
		caller: "package a; class Caller { Object in = new A.Inner(); " +
			"String all(A a) { return a.twice(3) + a.name() + a.size + a.toString(); } void start(Job job) { job.run(); } }",
		"metadata/src/main/java/a/Base.java": "package a; class Base implements java.io.Serializable { public int name() " +
			"{ return 0; } }",
		"metadata/src/main/java/a/Job.java": "package a; interface Job extends Runnable { int thrice(int x); }",
		"metadata/src/main/java/a/Sub.java": "package a; class Sub extends A { int six() { return twice(3) + name(); } }",
	}
	released := shared.compile("", before)
	classpath := []maven.Artifact{{Path: shared.jar("release.jar", released.Classes)}}
	classpath[0].Coordinates.Group = "org.apache.kafka"
	for name, c := range map[string]struct{ after, want string }{
		"a wider parameter": {
			"package a; public class A extends Base { public int size = 1; public int twice(long x) { return (int) x; " +
				"} static class Inner { } }", "a/Caller uses a/A twice (I)I",
		},
		"an inherited method": {
			"package a; public class A extends Base { public int size = 1; static class Inner { } }",
			"a/Sub uses a/Sub twice (I)I",
		},
		"a constructor that Base has, too": {
			"package a; public class A extends Base { public A(int x) { } public int size = 1; " +
				"public int twice(int x) { return x; } static class Inner { } }", "a/Sub uses a/A <init> ()V",
		},
		"a field's type": {
			"package a; public class A extends Base { public long size = 1; public int twice(int x) { return x; " +
				"} static class Inner { } }", "a/Caller uses a/A size I",
		},
		"a method that becomes private": {
			"package a; public class A extends Base { public int size = 1; private int twice(int x) { return x; " +
				"} static class Inner { } }", "a/Caller uses a/A twice (I)I",
		},
		"a nested class": {
			"package a; public class A extends Base { public int size = 1; public int twice(int x) { return x; } }",
			"a/Caller uses a/A$Inner",
		},
		"a method that becomes static": {
			"package a; public class A extends Base { public int size = 1; public static int twice(int x) { return x; " +
				"} static class Inner { } }", "a/Caller uses a/A twice (I)I",
		},
		"a class that becomes an interface": {
			"package a; public interface A { default int twice(int x) { return x; } static class Inner { } }",
			"a/Caller uses a/A\n",
		},
		"a new abstract method": {
			"package a; public abstract class A extends Base { public int size = 1; public int twice(int x) { return x; " +
				"} public abstract int thrice(int x); static class Inner { } }", "a/Sub does not implement a/A thrice (I)I",
		},
		"an interface with such a method": {
			"package a; public abstract class A extends Base implements Job { public int size = 1; " +
				"public int twice(int x) { return x; } public void run() { } static class Inner { } }",
			"a/Sub does not implement a/Job thrice (I)I",
		},
		"an abstract method that Sub has": {
			"package a; public abstract class A extends Base { public int size = 1; public int twice(int x) { return x; " +
				"} abstract int six(); static class Inner { } }", "",
		},
		"only overrides and what nobody uses": {
			"package a; public class A extends Base { public int size = 1; public int twice(int x) { return x; " +
				"} static class Inner { } }", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := shared.at(t)
			patched := b.compile("", map[string]string{
				file:                                 c.after,
				"metadata/src/main/java/a/Base.java": before["metadata/src/main/java/a/Base.java"],
				"metadata/src/main/java/a/Job.java":  before["metadata/src/main/java/a/Job.java"],
			})
			m := compile.Module{Name: "metadata", Unpatched: &released, Patched: patched}
			if patched.Classes["a/A$Inner.class"] == nil {
				m.Removed = []string{"a/A$Inner.class"}
			}
			err := CheckLinkage([]compile.Module{m}, classpath)
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			assert.Equal(t, errkind.Drift, errkind.Of(err))
		})
	}
}
