package classfile_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/jvm/classfile"
)

func TestDeclarationInJava(t *testing.T) {
	for signature, want := range map[string]string{
		"[[J":                             "long[][] x",
		"(ILjava/lang/String;)V":          "void x(int, String)",
		"()Ljava/lang/ref/Reference<*>;":  "java.lang.ref.Reference<?> x()",
		"<T:La/B;>(TT;)La/M<+TT;-La/B;>;": "a.M<? extends T, ? super a.B> x(T)",
		"La/O<TT;>.I<[I>;":                "a.O<T>.I<int[]> x",
		"(La/Cut<":                        "? x(a.Cut<>)",
	} {
		assert.Equal(t, want, classfile.Declaration{Signature: signature}.Java("x"), signature)
	}
}
