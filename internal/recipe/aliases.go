package recipe

import "github.com/goccy/go-yaml/ast"

// aliases maps each YAML alias to the value of the last anchor of that name before it.
type aliases map[*ast.AliasNode]ast.Node

func findAliases(document ast.Node) aliases {
	finder := aliasFinder{anchors: map[string]ast.Node{}, found: aliases{}}
	ast.Walk(finder, document)
	return finder.found
}

// resolve returns the value that a node stands for. An alias without an anchor stands for itself.
func (a aliases) resolve(node ast.Node) ast.Node {
	switch node := node.(type) {
	case *ast.AnchorNode:
		return node.Value
	case *ast.AliasNode:
		if value, ok := a[node]; ok {
			return value
		}
	}
	return node
}

type aliasFinder struct {
	anchors map[string]ast.Node
	found   aliases
}

// Visit implements [ast.Visitor].
func (f aliasFinder) Visit(node ast.Node) ast.Visitor {
	switch node := node.(type) {
	case *ast.AnchorNode:
		f.anchors[node.Name.GetToken().Value] = node.Value
	case *ast.AliasNode:
		if value, ok := f.anchors[node.Value.GetToken().Value]; ok {
			f.found[node] = value
		}
	}
	return f
}
