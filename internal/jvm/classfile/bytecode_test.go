package classfile

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/classtest"
)

// Bytecode is written as comma-separated instructions; see classtest.Method. A bare number is a raw byte, and "+3" is a
// jump offset.

type methods = []classtest.Method

// withCode returns a class whose method m consists of the given instructions, and that also has the other methods.
func withCode(instructions string, others ...classtest.Method) classtest.Class {
	return classtest.Class{Methods: append(methods{{Name: "m", Code: instructions + ", return"}}, others...)}
}

func callingLambda(name, body string) classtest.Class {
	return withCode("invokestatic A."+name+":(I)V", classtest.Method{Name: name, Code: body + ", return"})
}

// An idiom is a harmless difference between compilers; see idiom.go. For each idiom, the test also has a similar
// difference that changes behavior and must be detected.
func TestOnlyKnownIdiomsAreEquivalent(t *testing.T) {
	const (
		javac8  = "invokevirtual java/lang/Object.getClass:()Ljava/lang/Class;"
		javac9  = "invokestatic java/util/Objects.requireNonNull:(Ljava/lang/Object;)Ljava/lang/Object;"
		generic = "invokestatic B.get:()Ljava/lang/Object;"
		outer   = "aload_0, aload_1, putfield A.this$0:LB;"
		capture = "aload_0, iload 2, putfield A.val$n:I"
		another = "aload_0, iload 1, putfield A.val$n:I"
	)
	plain := classtest.Class{Methods: methods{{Name: "m"}}}
	tests := []struct {
		name string
		a, b classtest.Class
		// idiom is the harmless difference that Compare must report, or empty if a and b must compare as different.
		idiom string
	}{
		{name: "a wide index", a: withCode("ldc a"), b: withCode("ldc_w a"), idiom: "ldc-form"},
		{name: "another string", a: withCode("ldc a"), b: withCode("ldc_w b")},
		{name: "another number", a: withCode("bipush 1"), b: withCode("bipush 2")},
		{name: "another instruction", a: withCode("dup"), b: withCode("pop")},
		{name: "more instructions", a: withCode("nop"), b: withCode("nop, return")},
		{name: "another target", a: withCode("ifnull +3, nop"), b: withCode("ifnull +4, nop")},
		{
			name:  "a null check",
			a:     withCode("dup, " + javac8 + ", pop"),
			b:     withCode("dup, " + javac9 + ", pop"),
			idiom: "null-check",
		},
		{name: "a null check whose result is used", a: withCode("dup, " + javac8), b: withCode("dup, " + javac9)},
		{
			name:  "a cast after erasure",
			a:     withCode(generic),
			b:     withCode(generic + ", checkcast C"),
			idiom: "redundant-checkcast",
		},
		{name: "a cast to another type", a: withCode(generic + ", checkcast B"), b: withCode(generic + ", checkcast C")},
		{name: "a cast of a variable", a: withCode("aload 0"), b: withCode("aload 0, checkcast C")},
		{name: "another slot", a: withCode("istore 2, iload 2"), b: withCode("istore 3, iload 3"), idiom: "local-numbers"},
		{name: "another variable", a: withCode("istore 2, iload 2"), b: withCode("istore 3, iload 2")},
		{name: "the parameter's slot", a: withCode("iload 1"), b: withCode("iload 2")},
		{
			name:  "a lambda of javac 8",
			a:     callingLambda("lambda$m$0", "nop"),
			b:     callingLambda("lambda$null$3", "nop"),
			idiom: "lambda-name",
		},
		{name: "a lambda with another body", a: callingLambda("lambda$m$0", "nop"), b: callingLambda("lambda$m$3", "pop")},
		{name: "a lambda of another method", a: callingLambda("lambda$m$0", "nop"), b: callingLambda("lambda$n$0", "nop")},
		{name: "a lambda that nothing calls", a: classtest.Class{Methods: methods{{Name: "lambda$m$0"}}}},
		{name: "outer last", a: withCode(outer + ", " + capture), b: withCode(capture + ", " + outer), idiom: "outer-last"},
		{name: "another capture", a: withCode(outer + ", " + capture), b: withCode(another + ", " + outer)},
		{name: "swapped captures", a: withCode(another + ", " + capture), b: withCode(capture + ", " + another)},
		{name: "an added method", a: plain},
		{name: "a method's flags", a: plain, b: classtest.Class{Methods: methods{{Name: "m", Access: Final}}}},
		{name: "an added field", a: classtest.Class{Fields: []string{"f"}}},
		{name: "the class's flags", a: classtest.Class{Access: Final}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for _, pair := range [][2]classtest.Class{{test.a, test.b}, {test.b, test.a}} {
				result, err := Compare(pair[0].Bytes(), pair[1].Bytes())
				require.NoError(t, err)

				if test.idiom == "" {
					assert.Equal(t, Different, result.Level)
					assert.NotEmpty(t, result.Diff)
				} else {
					assert.Equal(t, Idioms, result.Level, result.Diff)
					assert.Equal(t, map[string]int{test.idiom: 1}, result.Idioms)
				}
			}
		})
	}
}

func TestLinesAreReportedButChangeNoCode(t *testing.T) {
	at := func(line int) []byte { return classtest.Class{Methods: methods{{Name: "m", Line: line}}}.Bytes() }

	result, err := Compare(at(7), at(9))
	require.NoError(t, err)
	assert.Equal(t, Equivalent, result.Level)
	assert.True(t, result.DebugDiffers)

	outline, err := ParseOutline(at(7))
	require.NoError(t, err)
	assert.Equal(t, []int{7}, outline.Methods[0].Lines)
}

func TestADigestCoversTheBodiesOfLambdas(t *testing.T) {
	digestOf := func(lambda, body string) string {
		outline, err := ParseOutline(callingLambda(lambda, body).Bytes())
		require.NoError(t, err)
		assert.Equal(t, []string{"m(I)V"}, outline.Methods[1].Callers)
		return outline.Methods[0].Digest
	}

	assert.Equal(t, digestOf("lambda$m$0", "ldc a"), digestOf("lambda$m$1", "ldc_w a"))
	assert.NotEqual(t, digestOf("lambda$m$0", "ldc a"), digestOf("lambda$m$0", "ldc b"))
}

func TestMalformedBytecode(t *testing.T) {
	tests := []struct {
		name string
		file []byte
		want string
	}{
		{name: "a jar", file: []byte("PK\x03\x04"), want: "CAFEBABE"},
		{name: "a repeated member", file: classtest.Class{Fields: []string{"f", "f"}}.Bytes(), want: "duplicate member"},
		{name: "a reserved opcode", file: withCode("254").Bytes(), want: "unknown opcode"},
		{name: "a jump into an instruction", file: withCode("ifnull +1").Bytes(), want: "no instruction begins"},
		{name: "a jump past the end of the code", file: withCode("ifnull +4").Bytes(), want: "no instruction begins"},
		{name: "a wide nop", file: withCode("196, nop, 0, 0").Bytes(), want: "cannot be wide"},
		{name: "invokeinterface without its zero", file: withCode("185, 0, 1, 1, 1").Bytes(), want: "end with 0"},
		{name: "invokedynamic without its zeros", file: withCode("186, 0, 1, 0, 1").Bytes(), want: "end with 0"},
		{name: "a huge switch", file: withCode("171, 0, 0, 0, 0, 0, 0, 0, 127, 0, 0, 0").Bytes(), want: "more cases"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := ParseOutline(test.file)

			assert.ErrorContains(t, err, test.want)
		})
	}
}
