// Package style_test checks the rules of CONTRIBUTING.md for which golangci-lint has no linter.
package style_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	severalAssignments = "assign one thing per statement"
	unusedInitializer  = "the condition does not use this initializer; make it a statement of its own"
	unnamedRows        = "give each row of this table a name that says why it exists"
)

type finding struct {
	at   token.Pos
	rule string
}

func TestRepository(t *testing.T) {
	files := token.NewFileSet()
	for _, dir := range []string{"ci", "cmd", "internal", "test"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, f := range inspect(file, strings.HasSuffix(path, "_test.go")) {
				t.Errorf("%s: %s", files.Position(f.at), f.rule)
			}
			return nil
		})
		require.NoError(t, err)
	}
}

func TestRules(t *testing.T) {
	tests := []struct {
		name string
		code string
		want []string
	}{
		{name: "two unrelated assignments", code: "a, b = 1, 2", want: []string{severalAssignments}},
		{name: "a swap needs one statement", code: "a[i], a[j] = a[j], a[i]"},
		{name: "the results of one call", code: "a, b = f()"},
		{name: "the clauses of a loop", code: "for i, j := 0, 9; i < j; i, j = i+1, j-1 {}"},
		{name: "an assignment hidden in an if", code: "if a.b = f(); err != nil {}", want: []string{unusedInitializer}},
		{name: "a call hidden in an if", code: "if f(); done {}", want: []string{unusedInitializer}},
		{name: "an error that is checked", code: "if _, err := f(); err != nil {}"},
		{name: "rows without names", code: "_ = []struct{ in, want int }{{1, 2}}", want: []string{unnamedRows}},
		{name: "rows with names", code: "_ = []struct{ name, in string }{{name: `a`}}"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+test.code+" }", 0)
			require.NoError(t, err)
			var got []string
			for _, f := range inspect(file, true) {
				got = append(got, f.rule)
			}
			assert.Equal(t, test.want, got)
		})
	}
}

func inspect(file *ast.File, isTest bool) []finding {
	var found []finding
	loopClauses := map[ast.Stmt]bool{}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.ForStmt:
			loopClauses[node.Init] = true
			loopClauses[node.Post] = true
		case *ast.AssignStmt:
			if len(node.Rhs) > 1 && !loopClauses[node] && !isSwap(node) {
				found = append(found, finding{node.Pos(), severalAssignments})
			}
		case *ast.IfStmt:
			if node.Init != nil && !usesInitializer(node) {
				found = append(found, finding{node.Pos(), unusedInitializer})
			}
		case *ast.CompositeLit:
			if isTest && isTableWithoutNames(node) {
				found = append(found, finding{node.Pos(), unnamedRows})
			}
		}
		return true
	})
	return found
}

// isSwap reports whether the statement permutes its operands.
func isSwap(s *ast.AssignStmt) bool {
	return slices.Equal(sortedSource(s.Lhs), sortedSource(s.Rhs))
}

func sortedSource(expressions []ast.Expr) []string {
	var source []string
	for _, e := range expressions {
		source = append(source, types.ExprString(e))
	}
	slices.Sort(source)
	return source
}

func usesInitializer(s *ast.IfStmt) bool {
	assignment, ok := s.Init.(*ast.AssignStmt)
	if !ok {
		return false
	}
	assigned := sortedSource(assignment.Lhs)
	for node := range ast.Preorder(s.Cond) {
		if e, ok := node.(ast.Expr); ok && slices.Contains(assigned, types.ExprString(e)) {
			return true
		}
	}
	return false
}

func isTableWithoutNames(literal *ast.CompositeLit) bool {
	slice, ok := literal.Type.(*ast.ArrayType)
	if !ok {
		return false
	}
	row, ok := slice.Elt.(*ast.StructType)
	if !ok {
		return false
	}
	for _, field := range row.Fields.List {
		for _, name := range field.Names {
			if name.Name == "name" {
				return false
			}
		}
	}
	return true
}
