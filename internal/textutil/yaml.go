package textutil

import (
	"fmt"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
)

// DecodeYAML decodes text into a struct. Unknown and duplicate keys are errors. It never panics.
func DecodeYAML(text []byte, into any) (err error) {
	defer recoverFromDecoder(&err)
	return yaml.UnmarshalWithOptions(UnixLines(text), into, yaml.Strict()) // with CRLF, it counts a comment as two lines
}

// DecodeYAMLNode is like [DecodeYAML], for a part of a parsed file.
func DecodeYAMLNode(node ast.Node, into any) (err error) {
	defer recoverFromDecoder(&err)
	return yaml.NodeToValue(node, into, yaml.Strict())
}

// recoverFromDecoder converts a panic into an error. go-yaml 1.19 panics if it expects a list and finds a tagged value.
func recoverFromDecoder(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("cannot decode this YAML (%v); look for a tag, such as !name, in place of a list", cause)
	}
}
