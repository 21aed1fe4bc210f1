package compile

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/test/framework/maventest"
)

func TestParseDiagnostics(t *testing.T) {
	tests := []struct {
		name string
		text string
		want []Diagnostic
		rest []string
	}{
		{
			name: "javac",
			text: "core/src/main/java/A.java:3: error: cannot find symbol\n    x();\n    ^\n  symbol:   method x()\n1 error\n",
			want: []Diagnostic{
				{
					Severity: SeverityError,
					Path:     "core/src/main/java/A.java",
					Line:     3,
					Message:  "cannot find symbol",
					Detail:   "    x();\n    ^\n  symbol:   method x()",
				},
			},
		},
		{
			name: "javac lint and note",
			text: "Note: A.java uses unchecked operations.\nA.java:9: warning: [rawtypes] found raw type: List\n  List l;\n" +
				"  ^\n1 warning\n",
			want: []Diagnostic{
				{
					Severity: SeverityWarning,
					Path:     "A.java",
					Line:     9,
					Message:  "[rawtypes] found raw type: List",
					Detail:   "  List l;\n  ^",
				},
			},
		},
		{
			name: "scalac 2.13",
			text: "a/B.scala:12: warning: private val x in class B is never used\n  private val x = 1\n              ^\n" +
				"1 warning\n",
			want: []Diagnostic{
				{
					Severity: SeverityWarning,
					Path:     "a/B.scala",
					Line:     12,
					Message:  "private val x in class B is never used",
					Detail:   "  private val x = 1\n              ^",
				},
			},
		},
		{
			name: "scalac 2.12",
			text: "a/B.scala:1: error: not found: value y\ny\n^\none error found\n",
			want: []Diagnostic{
				{Severity: SeverityError, Path: "a/B.scala", Line: 1, Message: "not found: value y", Detail: "y\n^"},
			},
		},
		{
			name: "two warnings",
			text: "A.java:1: warning: a\nA.java:2: warning: b\n2 warnings\n",
			want: []Diagnostic{
				{Severity: SeverityWarning, Path: "A.java", Line: 1, Message: "a"},
				{Severity: SeverityWarning, Path: "A.java", Line: 2, Message: "b"},
			},
		},
		{
			name: "error without a position",
			text: "error: bad option: '-foo'\n",
			rest: []string{"error: bad option: '-foo'"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, rest := parseDiagnostics(test.text)
			assert.Equal(t, test.want, got)
			assert.Equal(t, test.rest, rest)
		})
	}
}

// newDiagnostics returns the compiler warnings that the patch causes. The hook "in" inserts lines 2 to 4, and the hook
// "re" replaces the old line 3 with lines 6 to 8. before and after are the warnings without and with the patch. For
// each new warning, owners holds the responsible hook, and lines the line within that hook's code.
func TestNewDiagnostics(t *testing.T) {
	const path = "core/src/main/scala/B.scala"
	file := patch.File{
		Path:   path,
		Before: []byte("1\n2\n3\n4\n"),
		After:  []byte("1\nf\nx\nf\n2\nf\n3!\nf\n4\n"),
		Edits: []patch.Edit{
			{Owner: "in", OldLines: patch.Lines{First: 2}, NewLines: patch.Lines{First: 2, Count: 3}},
			{Owner: "re", OldLines: patch.Lines{First: 3, Count: 1}, NewLines: patch.Lines{First: 6, Count: 3}},
		},
	}
	warn := func(line int, text string) Diagnostic {
		return Diagnostic{Severity: SeverityWarning, Path: path, Line: line, Message: text}
	}
	tests := []struct {
		name           string
		before         []Diagnostic
		after          []Diagnostic
		owners         []string
		lines          []int
		leaveOutBefore bool
	}{
		{
			name:   "warnings that only moved are not new",
			before: []Diagnostic{warn(2, "a"), warn(4, "b")},
			after:  []Diagnostic{warn(5, "a"), warn(9, "b")},
		},
		{
			name:   "a warning in inserted code is new",
			after:  []Diagnostic{warn(3, "a")},
			owners: []string{"in"},
			lines:  []int{1},
		},
		{
			name:   "an unchanged warning in a replaced line is not new",
			before: []Diagnostic{warn(3, "a")},
			after:  []Diagnostic{warn(7, "a")},
		},
		{
			name:   "a different warning in a replaced line is new",
			before: []Diagnostic{warn(3, "a")},
			after:  []Diagnostic{warn(7, "b")},
			owners: []string{"re"},
			lines:  []int{1},
		},
		{
			name:   "a second copy of an existing warning is new",
			before: []Diagnostic{warn(3, "a")},
			after:  []Diagnostic{warn(7, "a"), warn(7, "a")},
			owners: []string{"re"},
			lines:  []int{1},
		},
		{
			name:   "a new warning outside the hooks has no owner",
			after:  []Diagnostic{warn(1, "a")},
			owners: []string{""},
			lines:  []int{0},
		},
		{
			name:           "without an unpatched build, only warnings in hooks are reported",
			after:          []Diagnostic{warn(1, "a"), warn(3, "b")},
			owners:         []string{"in"},
			lines:          []int{1},
			leaveOutBefore: true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := Module{
				Files:     []patch.File{file},
				Unpatched: &Output{Diagnostics: test.before},
				Patched:   Output{Diagnostics: test.after},
			}
			if test.leaveOutBefore {
				m.Unpatched = nil
			}
			var owners []string
			var lines []int
			for _, n := range newDiagnostics(m) {
				owners = append(owners, n.Owner)
				lines = append(lines, n.BodyLine)
			}
			assert.Equal(t, test.owners, owners)
			assert.Equal(t, test.lines, lines)
		})
	}
}

// A compile error must point to the line in patches/, so that a contributor's editor can jump to it.
func TestDiagnosticNamesTheLineInPatches(t *testing.T) {
	const path = "core/src/main/scala/B.scala"
	const hunks = "// a comment\n\n// region in: why\nright()\nwrong()\n// endregion\n"
	catalog, err := anchor.ReadCatalog(fstest.MapFS{
		"anchors/B.yaml":       {Data: []byte("file: " + path + "\nanchors:\n- {hunk: in, after: first}\n")},
		"patches/core/B.scala": {Data: []byte(hunks)},
	})
	require.NoError(t, err)
	plan, err := patch.NewPlan(fstest.MapFS{path: {Data: []byte("first\nlast\n")}}, catalog, maventest.Target(t, "4.1.0"))
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	file := plan.Tree.Files[0]
	lineOf := func(text string) int { return slices.Index(strings.Split(text, "\n"), "wrong()") + 1 }

	got := attribute(file, Diagnostic{Path: path, Line: lineOf(string(file.After))})

	assert.Equal(t, anchor.Position{File: "patches/core/B.scala", Line: lineOf(hunks)}, got.Origin)
}

func TestModuleOf(t *testing.T) {
	for path, want := range map[string]string{
		"core/src/main/scala/kafka/cluster/Partition.scala":                 "core",
		"core/src/main/java/kafka/server/builders/LogManagerBuilder.java":   "core",
		"metadata/src/main/java/org/apache/kafka/controller/Replicas.java":  "metadata",
		"server-common/src/main/java/org/apache/kafka/server/common/X.java": "server-common",
		"clients/src/main/java/org/apache/kafka/clients/X.java":             "clients",
		"streams/src/main/java/org/apache/kafka/streams/X.java":             "streams",
		"core/src/test/scala/unit/kafka/cluster/PartitionTest.scala":        "",
		"metadata/src/main/resources/common/metadata/PartitionRecord.json":  "",
	} {
		got, err := ModuleOf(path)
		assert.Equal(t, want, got, path)
		assert.Equal(t, want == "", err != nil, path)
	}
}

func TestOutermost(t *testing.T) {
	for entry, want := range map[string]string{
		"kafka/cluster/Partition.class":         "kafka/cluster/Partition",
		"kafka/cluster/Partition$.class":        "kafka/cluster/Partition",
		"kafka/cluster/Partition$$anon$1.class": "kafka/cluster/Partition",
		"kafka/cluster/$plus.class":             "kafka/cluster/$plus",
		"A$B$C.class":                           "A",
	} {
		assert.Equal(t, want, Outermost(entry), entry)
	}
}
