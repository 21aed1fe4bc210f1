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

// backported returns a module in which an extra patch changes one class.
func backported(entry string, before, after classtest.Class) *Module {
	file := cmp.Or(before.Source, "A.java")
	return &Module{
		Files:     []patch.File{{Path: file}},
		Extra:     map[string][]string{file: {"fix.patch"}},
		Unpatched: &Output{Classes: map[string][]byte{entry: before.Bytes()}},
		Patched:   Output{Classes: map[string][]byte{entry: after.Bytes()}},
	}
}

func TestWhichFilesABackportAffects(t *testing.T) {
	with := func(name string, access int, code string) classtest.Class {
		return classtest.Class{Methods: []classtest.Method{{Name: name, Access: access, Code: code}}}
	}
	tests := []struct {
		name          string
		entry         string
		before, after classtest.Class
		// user is the text of another file.
		user          string
		used, inlined bool
	}{
		{name: "the body of a virtual method", before: with("run", 0, ""), after: with("run", 0, "nop"), user: "A.run()"},
		{
			name:    "the body of a static method",
			before:  with("run", classfile.Static, ""),
			after:   with("run", classfile.Static, "nop"),
			user:    "A.run()",
			inlined: true,
		},
		{name: "a removed method", before: with("run", 0, ""), user: "a.run()", used: true},
		{name: "a file that does not name it", before: with("run", 0, ""), user: "A.rerun()"},
		{name: "a method of an anonymous class", entry: "A$1.class", before: with("run", 0, ""), user: "a.run()"},
		{name: "a constructor", after: with("<init>", 0, ""), user: "new A()", used: true},
		{name: "a class that becomes final", after: classtest.Class{Access: classfile.Final}, user: "extends A", used: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found, err := impactOf(backported(cmp.Or(test.entry, "A.class"), test.before, test.after))

			require.NoError(t, err)
			assert.Equal(t, test.used, found.usedBy(Source{Text: []byte(test.user)}))
			assert.Equal(t, test.inlined, found.inlinedBy(Source{Text: []byte(test.user)}))
		})
	}
}

func TestWhenABackportNeedsTheWholeModule(t *testing.T) {
	tests := []struct {
		name          string
		source, text  string
		class, method int
		// released is the method's code in upstream's jar, if the unpatched source compiles to something else.
		released string
		want     bool
	}{
		{name: "an ordinary Scala class", source: "A.scala"},
		{name: "it does not reproduce on its own", source: "A.scala", released: "pop", want: true},
		{name: "a trait is mixed into other classes", source: "A.scala", class: classfile.Abstract, want: true},
		{name: "a final method is inlined", source: "A.scala", method: classfile.Final, want: true},
		{name: "so is one of a sealed class", source: "A.scala", text: "sealed class A", want: true},
		{name: "a Java class compiles on its own", source: "A.java", class: classfile.Final},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			with := func(code string) classtest.Class {
				method := classtest.Method{Name: "run", Access: test.method, Code: code}
				return classtest.Class{Source: test.source, Access: test.class, Methods: []classtest.Method{method}}
			}
			m := backported("A.class", with(""), with("nop"))
			m.Files[0].Before = []byte(test.text)
			m.Jar.Path = jarOfClass(t, with(test.released))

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
