package proof

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
)

// Each case replaces class A with the source in after. CheckLinkage must report the references that break in the
// classes Caller and Sub, which are not recompiled.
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
	tests := []struct {
		name  string
		after string
		want  string
	}{
		{
			name: "a wider parameter",
			after: "package a; public class A extends Base { public int size = 1; public int twice(long x) { return (int) x; " +
				"} static class Inner { } }",
			want: "a.Caller uses the missing a.A.twice:(I)I",
		},
		{
			name:  "a removed method that a subclass calls",
			after: "package a; public class A extends Base { public int size = 1; static class Inner { } }",
			want:  "a.Sub uses the missing a.Sub.twice:(I)I",
		},
		{
			name: "a removed constructor is not inherited from Base",
			after: "package a; public class A extends Base { public A(int x) { } public int size = 1; " +
				"public int twice(int x) { return x; } static class Inner { } }",
			want: "a.Sub uses the missing a.A.<init>:()V",
		},
		{
			name: "a field's type",
			after: "package a; public class A extends Base { public long size = 1; public int twice(int x) { return x; " +
				"} static class Inner { } }",
			want: "a.Caller uses the missing a.A.size:I",
		},
		{
			name: "a method that becomes private",
			after: "package a; public class A extends Base { public int size = 1; private int twice(int x) { return x; " +
				"} static class Inner { } }",
			want: "a.Caller may not access a.A.twice",
		},
		{
			name:  "a removed nested class",
			after: "package a; public class A extends Base { public int size = 1; public int twice(int x) { return x; } }",
			want:  "a.Caller uses the missing a.A$Inner",
		},
		{
			name: "a method that becomes static",
			after: "package a; public class A extends Base { public int size = 1; public static int twice(int x) { return x; " +
				"} static class Inner { } }",
			want: "(static, instance or interface) of a.A.twice",
		},
		{
			name:  "a class that becomes an interface",
			after: "package a; public interface A { default int twice(int x) { return x; } static class Inner { } }",
			want:  "a.Sub can no longer inherit from a.A",
		},
		{
			name: "a class that becomes final",
			after: "package a; public final class A extends Base { public int size = 1; " +
				"public int twice(int x) { return x; } static class Inner { } }",
			want: "a.Sub can no longer inherit from a.A",
		},
		{
			name: "a new abstract method",
			after: "package a; public abstract class A extends Base { public int size = 1; " +
				"public int twice(int x) { return x; } public abstract int thrice(int x); static class Inner { } }",
			want: "a.Sub does not implement a.A.thrice:(I)I",
		},
		{
			name: "a new interface with a method that Sub lacks",
			after: "package a; public abstract class A extends Base implements Job { public int size = 1; " +
				"public int twice(int x) { return x; } public void run() { } static class Inner { } }",
			want: "a.Sub does not implement a.Job.thrice:(I)I",
		},
		{
			name: "a new abstract method that Sub already implements is harmless",
			after: "package a; public abstract class A extends Base { public int size = 1; " +
				"public int twice(int x) { return x; } abstract int six(); static class Inner { } }",
			want: "",
		},
		{
			name: "removing overrides and unused methods is harmless",
			after: "package a; public class A extends Base { public int size = 1; public int twice(int x) { return x; " +
				"} static class Inner { } }",
			want: "",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := shared.at(t)
			patched := b.compile("", map[string]string{
				file:                                 test.after,
				"metadata/src/main/java/a/Base.java": before["metadata/src/main/java/a/Base.java"],
				"metadata/src/main/java/a/Job.java":  before["metadata/src/main/java/a/Job.java"],
			})
			m := compile.Module{Name: "metadata", Jar: classpath[0], Patched: patched}
			if patched.Classes["a/A$Inner.class"] == nil {
				m.Removed = []string{"a/A$Inner.class"}
			}
			err := CheckLinkage(t.Context(), []compile.Module{m}, classpath)
			if test.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, test.want)
			assert.Equal(t, errkind.Drift, errkind.Of(err))
		})
	}
}
