// This file converts a Go type to the list of serialized fields that TestFormats compares with testdata/formats.

package compat_test

import (
	"cmp"
	"fmt"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// optional is the suffix for a field that is omitted when it is empty, or that can be null.
const optional = " optional"

// shape describes a document without the names of Go types, so that those can change:
//
//	.moves array optional
//	.moves[].topic string
//	.racks{integer} string
//	.phase = "waiting"
type shape struct {
	source *source
	// tag is "json" or "yaml".
	tag   string
	lines []string
	// enclosing is the stack of types that are being described. It stops the recursion for recursive types.
	enclosing []*types.Named
}

func (s *shape) addLine(path, text string) { s.lines = append(s.lines, cmp.Or(path, ".")+" "+text) }

// add describes a value and all its parts. The suffix is empty or [optional].
func (s *shape) add(path string, t types.Type, suffix string) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		s.addNamed(path, t, suffix)
	case *types.Pointer:
		s.add(path, t.Elem(), optional)
	case *types.Struct:
		s.addLine(path, "object"+suffix)
		s.addFields(path, t, "")
	case *types.Map:
		s.addLine(path, "object"+suffix)
		entry := path + "{" + scalar(t.Key()) + "}"
		s.addConstants(entry+" key", t.Key())
		s.add(entry, t.Elem(), "")
	case *types.Slice:
		if types.Identical(t.Elem(), types.Typ[types.Byte]) {
			s.addLine(path, "base64"+suffix)
			return
		}
		s.addLine(path, "array"+suffix)
		s.add(path+"[]", t.Elem(), "")
	case *types.Array:
		s.addLine(path, "array"+suffix)
		s.add(path+"[]", t.Elem(), "")
	case *types.Interface:
		// Add no line, so that replacing the interface with a concrete type is not reported as an incompatible change.
	default:
		s.addLine(path, scalar(t)+suffix)
	}
}

func (s *shape) addNamed(path string, t *types.Named, suffix string) {
	if slices.Contains(s.enclosing, t) {
		s.addLine(path, "recursive"+suffix)
		return
	}
	s.enclosing = append(s.enclosing, t)
	defer func() { s.enclosing = s.enclosing[:len(s.enclosing)-1] }()

	switch marshal := method(t, "MarshalJSON"); {
	case t.String() == "time.Time":
		s.addLine(path, "time"+suffix)
	case t.String() == "time.Duration":
		s.addLine(path, "nanoseconds"+suffix)
	case t.String() == internal+"recipe.Tags": // one tag, or a list
		s.addLine(path, "string"+suffix)
		s.add(path, t.Underlying(), suffix)
	case marshal != nil:
		// Record that the type has a custom marshaler. Adding or removing one is reported as an incompatible change, because
		// its effect cannot be fully derived from its json.Marshal calls.
		s.addLine(path, "custom"+suffix)
		for _, encoded := range s.source.marshaled[marshal.Origin()] {
			if parameter, ok := encoded.(*types.TypeParam); ok {
				encoded = t.TypeArgs().At(parameter.Index())
			}
			s.add(path, encoded, optional)
		}
	case method(t, "MarshalText") != nil:
		s.addLine(path, "string"+suffix)
	default:
		s.add(path, t.Underlying(), suffix)
		s.addConstants(path, t)
	}
}

// addFields follows the rules of encoding/json. YAML flattens an embedded struct only on request.
func (s *shape) addFields(path string, t *types.Struct, suffix string) {
	for i := range t.NumFields() {
		field := t.Field(i)
		tags := reflect.StructTag(t.Tag(i))
		name, options, _ := strings.Cut(tags.Get(s.tag), ",")

		fieldType := field.Type()
		fieldSuffix := suffix
		if pointer, ok := fieldType.(*types.Pointer); ok {
			fieldType = pointer.Elem()
			fieldSuffix = optional
		}
		if strings.Contains(options, "omit") {
			fieldSuffix = optional
		}
		if strings.Contains(options, "string") {
			fieldType = types.Typ[types.String]
		}

		inner, isStruct := fieldType.Underlying().(*types.Struct)
		flattened := options == "inline" || s.tag == "json" && field.Embedded() && name == ""
		switch {
		case slices.Contains(unstableParts, types.TypeString(fieldType, (*types.Package).Name)):
		case isStruct && flattened:
			s.addFields(path, inner, fieldSuffix)
		case field.Exported() && name != "-":
			s.add(path+"."+cmp.Or(name, field.Name()), fieldType, fieldSuffix)
		}
	}
}

// addConstants lists the values of an enumeration.
func (s *shape) addConstants(path string, t types.Type) {
	named, ok := types.Unalias(t).(*types.Named)
	if !ok || !strings.HasPrefix(named.String(), internal) {
		return
	}

	scope := named.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		c, ok := scope.Lookup(name).(*types.Const)
		if !ok || !types.Identical(c.Type(), named) {
			continue
		}
		value := c.Val().ExactString()
		if c.Val().Kind() == constant.Int { // include the name, to detect reordered iota constants
			value = fmt.Sprintf("%s (%s)", value, name)
		}
		s.addLine(path, "= "+value)
	}
}

func method(t types.Type, name string) *types.Func {
	object, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	found, _ := object.(*types.Func)
	return found
}

func scalar(t types.Type) string {
	basic, ok := t.Underlying().(*types.Basic)
	switch {
	case !ok || method(t, "MarshalText") != nil: // the key of a map
		return "string"
	case basic.Kind() == types.UntypedNil:
		return "null"
	case basic.Info()&types.IsInteger != 0:
		return "integer"
	case basic.Info()&types.IsFloat != 0:
		return "number"
	}
	return basic.Name()
}
