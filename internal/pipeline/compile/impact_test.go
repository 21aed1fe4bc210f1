package compile

import (
	"archive/zip"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/patch"
	"observer-patch/test/framework/classtest"
)

// A backport, or extra patch, is a diff that a user supplies with --with-patch. These tests cover which source files
// must be recompiled in addition to the files that the backport edits.

// backported returns a module in which a backport changes the class at the given jar entry from before to after.
func backported(entry string, before, after classtest.Class) *Module {
	file := cmp.Or(before.Source, "A.java")
	return &Module{
		Files:     []patch.File{{Path: file}},
		Extra:     map[string][]string{file: {"fix.patch"}},
		Unpatched: &Output{Classes: map[string][]byte{entry: before.Bytes()}},
		Patched:   Output{Classes: map[string][]byte{entry: after.Bytes()}},
	}
}

// Each case changes class A from before to after, and checks whether another source file is affected. An omitted before
// or after is a class without methods.
func TestWhichFilesABackportAffects(t *testing.T) {
	// with returns a class with one method, given the method's name, access flags and bytecode.
	with := func(name string, access int, code string) classtest.Class {
		return classtest.Class{Methods: []classtest.Method{{Name: name, Access: access, Code: code}}}
	}
	tests := []struct {
		name          string
		entry         string
		before, after classtest.Class
		// otherSource is the text of a source file that the backport does not edit.
		otherSource string
		// wantUsed is whether otherSource mentions a changed declaration. wantInlined is whether otherSource mentions a
		// changed method that the compiler may have inlined.
		wantUsed, wantInlined bool
	}{
		{
			name:        "a changed virtual method body does not affect callers",
			before:      with("run", 0, ""),
			after:       with("run", 0, "nop"),
			otherSource: "A.run()",
		},
		{
			name:        "a changed static method body may be inlined in callers",
			before:      with("run", classfile.Static, ""),
			after:       with("run", classfile.Static, "nop"),
			otherSource: "A.run()",
			wantInlined: true,
		},
		{name: "a removed method affects its callers", before: with("run", 0, ""), otherSource: "a.run()", wantUsed: true},
		{
			name:        "a removed method does not affect a file that never mentions the method",
			before:      with("run", 0, ""),
			otherSource: "A.rerun()",
		},
		{
			name:        "a change to an anonymous class affects no other file",
			entry:       "A$1.class",
			before:      with("run", 0, ""),
			otherSource: "a.run()",
		},
		{
			name:        "a new constructor affects files that mention the class",
			after:       with("<init>", 0, ""),
			otherSource: "new A()",
			wantUsed:    true,
		},
		{
			name:        "making a class final affects its subclasses",
			after:       classtest.Class{Access: classfile.Final},
			otherSource: "extends A",
			wantUsed:    true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found, err := impactOf(backported(cmp.Or(test.entry, "A.class"), test.before, test.after))

			require.NoError(t, err)
			assert.Equal(t, test.wantUsed, found.usedBy(Source{Text: []byte(test.otherSource)}))
			assert.Equal(t, test.wantInlined, found.inlinedBy(Source{Text: []byte(test.otherSource)}))
		})
	}
}

// In each case, a backport changes the body of the method A.run. want is whether the entire module must be recompiled,
// instead of only the edited file.
func TestWhenABackportNeedsTheWholeModule(t *testing.T) {
	tests := []struct {
		name string
		// source and text are the name and the content of the source file.
		source, text string
		// class and method are the access flags of A and of A.run.
		class, method int
		// publishedCode is the bytecode of A.run in the published jar. It is set only if compiling the unpatched file alone
		// produces different bytecode.
		publishedCode string
		want          bool
	}{
		{name: "an ordinary Scala class is compiled alone", source: "A.scala"},
		{
			name:          "a class that differs from the published jar when compiled alone needs the module",
			source:        "A.scala",
			publishedCode: "pop",
			want:          true,
		},
		{
			name:   "a trait needs the module, because other classes mix it in",
			source: "A.scala",
			class:  classfile.Abstract,
			want:   true,
		},
		{
			name:   "a final method needs the module, because callers may inline it",
			source: "A.scala",
			method: classfile.Final,
			want:   true,
		},
		{
			name:   "a method of a sealed class needs the module, because callers may inline it",
			source: "A.scala",
			text:   "sealed class A",
			want:   true,
		},
		{name: "a final Java class is compiled alone", source: "A.java", class: classfile.Final},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			with := func(code string) classtest.Class {
				method := classtest.Method{Name: "run", Access: test.method, Code: code}
				return classtest.Class{Source: test.source, Access: test.class, Methods: []classtest.Method{method}}
			}
			m := backported("A.class", with(""), with("nop"))
			m.Files[0].Before = []byte(test.text)
			m.Jar.Path = jarOfClass(t, with(test.publishedCode))

			whole, err := m.needsWholeModule()

			require.NoError(t, err)
			assert.Equal(t, test.want, whole)
		})
	}
}

func jarOfClass(t *testing.T, class classtest.Class) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "a.jar"))
	require.NoError(t, err)

	w := zip.NewWriter(file)
	require.NoError(t, errors.Join(w.AddFS(fstest.MapFS{"A.class": {Data: class.Bytes()}}), w.Close(), file.Close()))
	return file.Name()
}
