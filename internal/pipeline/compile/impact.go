package compile

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/patch"
)

// impact holds the identifiers through which changed classes can affect other source files. Affected files are found by
// searching their source for these identifiers, as Scala's incremental compiler Zinc does, because an inlined constant
// or method leaves no reference in the bytecode.
type impact struct {
	// api holds the names of the constants, members and classes whose declaration changed.
	api map[string]bool
	// inlinable holds the static, private and final methods whose code changed.
	inlinable map[methodName]bool
}

// methodName identifies a method by its unqualified class name and method name.
type methodName struct {
	class  string
	method string
}

func newImpact() impact { return impact{api: map[string]bool{}, inlinable: map[methodName]bool{}} }

func (i impact) add(other impact) {
	maps.Copy(i.api, other.api)
	maps.Copy(i.inlinable, other.inlinable)
}

// impactOf compares the patched and unpatched classes of the files in m.Extra.
func impactOf(m *Module) (impact, error) {
	result := newImpact()
	changed, err := m.changedClasses()
	if err != nil {
		return result, err
	}

	for _, entry := range changed {
		before := m.Unpatched.Classes[entry]
		after := m.Patched.Classes[entry]
		if m.Extra[m.SourceOf(entry, before).Path] == nil && m.Extra[m.SourceOf(entry, after).Path] == nil {
			continue
		}

		class := strings.TrimRight(strings.TrimSuffix(entry, ".class"), "$")
		class = class[strings.LastIndexAny(class, "/$")+1:]
		if strings.IndexFunc(class, unicode.IsDigit) == 0 {
			continue // other files cannot refer to an anonymous or local class
		}
		if before == nil || after == nil {
			result.api[class] = true
			continue
		}

		old, oldErr := classfile.ParseOutline(before)
		now, nowErr := classfile.ParseOutline(after)
		if err := cmp.Or(oldErr, nowErr); err != nil {
			return result, fmt.Errorf("%s: %w", entry, err)
		}

		result.addDeclarations(class, old, now)
		result.addInlinable(class, old, now)
	}
	return result, nil
}

func (i impact) addDeclarations(class string, old, now classfile.Outline) {
	if old.Access != now.Access || !slices.Equal(old.Supers, now.Supers) {
		i.api[class] = true
	}
	for _, member := range lo.Union(lo.Keys(old.Members), lo.Keys(now.Members)) {
		was, had := old.Members[member]
		is, has := now.Members[member]
		if had == has && was == is && old.Constants[member] == now.Constants[member] {
			continue
		}

		name, _, _ := strings.Cut(member, " ")
		i.api[name] = true
		// Constructor calls, subclasses and lambdas can depend on a member without mentioning its name.
		if name == "<init>" || (was|is)&classfile.Abstract != 0 {
			i.api[class] = true
		}
	}
}

func (i impact) addInlinable(class string, old, now classfile.Outline) {
	for _, m := range changedMethods(old, now) {
		access, visible := old.Members[m.Name+" "+m.Descriptor]
		if !visible || (access|old.Access)&(classfile.Static|classfile.Final) != 0 {
			i.inlinable[methodName{class: class, method: m.Name}] = true
		}
	}
}

// changedMethods returns the methods of old that differ in now, or are missing from it.
func changedMethods(old, now classfile.Outline) []classfile.Method {
	return lo.Reject(old.Methods, func(before classfile.Method, _ int) bool {
		return slices.ContainsFunc(now.Methods, func(after classfile.Method) bool {
			return after.Name == before.Name && after.Descriptor == before.Descriptor && after.Digest == before.Digest
		})
	})
}

// usedBy reports whether s mentions a changed declaration.
func (i impact) usedBy(s Source) bool {
	return len(i.api) > 0 && slices.ContainsFunc(identifiers(s), func(name string) bool { return i.api[name] })
}

// inlinedBy reports whether s mentions both a changed inlinable method and that method's class.
func (i impact) inlinedBy(s Source) bool {
	names := identifiers(s)
	for m := range i.inlinable {
		if slices.Contains(names, m.class) && slices.Contains(names, m.method) {
			return true
		}
	}
	return false
}

func identifiers(s Source) []string {
	return strings.FieldsFunc(string(s.Text), func(r rune) bool {
		return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// changedClasses returns the entries that the patch adds, removes, or changes in more than their debug attributes.
func (m *Module) changedClasses() (changed []string, err error) {
	for entry := range m.Patched.Classes {
		if m.Unpatched.Classes[entry] == nil {
			changed = append(changed, entry)
		}
	}

	for entry, before := range m.Unpatched.Classes {
		if after := m.Patched.Classes[entry]; after != nil {
			result, err := classfile.Compare(before, after)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", entry, err)
			}
			if result.Level < classfile.Different {
				continue
			}
		}
		changed = append(changed, entry)
	}
	return changed, nil
}

// SourceOf returns the file in m.Files that a class was compiled from, given its jar entry name and content. It
// returns the zero File if there is none, or if the class is malformed.
func (m *Module) SourceOf(entry string, class []byte) (file patch.File) {
	name, err := classfile.SourceFile(class)
	if err != nil {
		return file
	}

	for _, f := range m.Files {
		// The package disambiguates files with the same base name. In Scala, it need not match the directory.
		if path.Base(f.Path) == name && (file.Path == "" || strings.HasSuffix(path.Dir(f.Path), path.Dir(entry))) {
			file = f
		}
	}
	return file
}
