package recipe

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"golang.org/x/text/encoding"

	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Error is a problem at one line of a recipe (observer-patch.yaml) or of its lock file.
type Error struct {
	File string
	// Line counts from 1. For a missing key, it is the line of the nearest parent.
	Line int
	// Key is a path such as patches[0].file. It is empty for a syntax error.
	Key string
	Err error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Key == "" {
		return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
	}
	return fmt.Sprintf("%s:%d: %s: %v", e.File, e.Line, e.Key, e.Err)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// The limits of a recipe and of its lock.
const (
	maxFileBytes = 1 << 20
	maxValues    = 100_000
)

// document records the line of each key in a YAML file, and collects the validation errors for the file.
type document struct {
	name string
	// lines maps every key to its line number, and values maps the keys of scalars to their text. Keys have the form of
	// [Error.Key].
	lines    map[string]int
	values   map[string]string
	mistakes []error
	aliases  aliases
}

// decode parses YAML into a struct, which is passed by pointer. Unlike the YAML library's decoder, it records the line
// of every key, reports all errors together, and keeps scalars as written, so that version 2.20 does not become the
// number 2.2.
//
// replacements lists pairs of an old and a new text, which apply before the file is parsed.
func decode(name string, content []byte, into any, replacements ...string) (*document, error) {
	d := &document{name: name, lines: map[string]int{"": 1}, values: map[string]string{}}
	text, err := textutil.Decode(content, encoding.Nop)
	if err != nil {
		d.check("", err)
		return d, d.err()
	}

	text = []byte(strings.NewReplacer(replacements...).Replace(string(text)))
	file, err := parser.ParseBytes(textutil.UnixLines(text), 0)
	if syntax, ok := errors.AsType[yaml.Error](err); ok && syntax.GetToken() != nil {
		d.lines[""] = syntax.GetToken().Position.Line
		err = errors.New(syntax.GetMessage())
	}
	if err != nil {
		d.check("", err)
		return d, d.err()
	}

	// The parser returns a directive, such as %YAML 1.2, as a document of its own.
	documents := slices.DeleteFunc(file.Docs, func(doc *ast.DocumentNode) bool {
		return doc.Body != nil && doc.Body.Type() == ast.DirectiveType
	})
	if len(documents) != 1 {
		d.failf("", "expected one YAML document, found %d", len(documents))
		return d, d.err()
	}

	d.aliases = findAliases(documents[0])
	d.fill("", documents[0].Body, reflect.ValueOf(into).Elem())
	if len(d.lines) > maxValues {
		d.mistakes = nil
		d.failf("", "it has more than %d values, with its aliases expanded", maxValues)
	}
	return d, d.err()
}

func (d *document) fill(key string, node ast.Node, into reflect.Value) {
	if len(d.lines) > maxValues {
		return
	}
	node = d.aliases.resolve(node)
	_, isEmpty := node.(*ast.NullNode)
	if isEmpty && (into.Kind() == reflect.Slice || into.Kind() == reflect.Map) {
		return // all entries are commented out
	}

	if rules, ok := into.Addr().Interface().(*LibraryRules); ok {
		for name, value := range d.entries(key, node) {
			*rules = append(*rules, name+"="+d.scalar(subkey(key, name), value))
		}
		slices.Sort(*rules) // the order of a mapping must not change the output
		return
	}

	if tags, ok := into.Addr().Interface().(*Tags); ok && !isList(node) {
		*tags = Tags{d.scalar(key, node)}
		return
	}

	switch into.Kind() {
	case reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		d.fill(key, node, into.Elem())
	case reflect.Struct:
		d.fillStruct(key, node, into)
	case reflect.Slice:
		d.fillList(key, node, into)
	case reflect.Map:
		values := map[string]string{}
		for name, value := range d.entries(key, node) {
			values[name] = d.scalar(subkey(key, name), value)
		}
		into.Set(reflect.ValueOf(values))
	case reflect.Bool:
		value, ok := node.(*ast.BoolNode)
		if !ok {
			d.failf(key, "expected true or false")
			return
		}
		d.values[key] = strconv.FormatBool(value.Value)
		into.SetBool(value.Value)
	default:
		into.SetString(d.scalar(key, node))
	}
}

func isList(node ast.Node) bool {
	_, ok := node.(*ast.SequenceNode)
	return ok
}

// fieldsOf returns the fields of a struct by their YAML keys, including those of embedded structs.
func fieldsOf(structure reflect.Type) map[string]reflect.StructField {
	fields := map[string]reflect.StructField{}
	for _, field := range reflect.VisibleFields(structure) {
		if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); name != "" {
			fields[name] = field
		}
	}
	return fields
}

func (d *document) fillStruct(key string, node ast.Node, into reflect.Value) {
	fields := fieldsOf(into.Type())
	known := slices.Sorted(maps.Keys(fields))

	for name, value := range d.entries(key, node) {
		field, ok := fields[name]
		if !ok {
			hint := cmp.Or(textutil.DidYouMean(name, "", known), "; expected one of "+strings.Join(known, ", "))
			d.failf(subkey(key, name), "unknown key%s", hint)
			continue
		}
		d.fill(subkey(key, name), value, into.FieldByIndex(field.Index))
	}
}

func (d *document) fillList(key string, node ast.Node, into reflect.Value) {
	list, ok := node.(*ast.SequenceNode)
	if !ok {
		d.failf(key, "expected a list, such as [a, b]")
		return
	}

	into.Set(reflect.MakeSlice(into.Type(), len(list.Values), len(list.Values)))
	for i, value := range list.Values {
		element := fmt.Sprintf("%s[%d]", key, i)
		d.lines[element] = value.GetToken().Position.Line
		d.fill(element, value, into.Index(i))
	}
}

// entries yields the entries of a mapping in the order of the file, and records their lines.
func (d *document) entries(key string, node ast.Node) iter.Seq2[string, ast.Node] {
	return func(yield func(string, ast.Node) bool) {
		mapping, ok := node.(*ast.MappingNode)
		if !ok {
			d.failf(key, "expected entries of the form 'key: value'")
			return
		}

		for _, entry := range mapping.Values {
			name := entry.Key.GetToken()
			d.lines[subkey(key, name.Value)] = name.Position.Line
			if _, isEmpty := entry.Value.(*ast.NullNode); isEmpty && mapping.IsFlowStyle {
				d.failf(subkey(key, name.Value), "expected 'key: value'; a comma ends a value within { }, so quote that value")
			} else if !yield(name.Value, entry.Value) {
				return
			}
		}
	}
}

func (d *document) scalar(key string, node ast.Node) string {
	switch node := d.aliases.resolve(node).(type) {
	case *ast.LiteralNode:
		d.values[key] = strings.TrimSpace(node.Value.Value)
	case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		d.values[key] = strings.TrimSpace(node.GetToken().Value)
	case *ast.MappingNode, *ast.MappingValueNode:
		d.failf(key, "expected one plain value; quote it if it has a colon")
		return ""
	}
	if d.values[key] == "" {
		d.failf(key, "expected one plain value; set a value, or remove the key")
	}
	return d.values[key]
}

func subkey(parent, name string) string { return strings.TrimPrefix(parent+"."+name, ".") }

// line returns the line of a key, or else of its nearest parent in the file.
func (d *document) line(key string) int {
	for d.lines[key] == 0 && key != "" {
		key = key[:max(strings.LastIndexAny(key, ".["), 0)]
	}
	return d.lines[key]
}

// at wraps err in an [*Error] with the position of the given key. It returns nil if err is nil.
func (d *document) at(key string, err error) error {
	if err == nil {
		return nil
	}
	return &Error{File: d.name, Line: d.line(key), Key: key, Err: err}
}

func (d *document) check(key string, err error) { d.mistakes = append(d.mistakes, d.at(key, err)) }

func (d *document) failf(key, format string, args ...any) { d.check(key, fmt.Errorf(format, args...)) }

func (d *document) err() error { return errkind.Invalid.Wrap(errors.Join(d.mistakes...)) }
