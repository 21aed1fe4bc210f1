package proof

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/pipeline/compile"
)

// ownership attributes the bytecode changes in a module to edits. problems describes those that no edit explains.
type ownership struct {
	methods  []Method
	owners   map[string][]string // by entry
	problems []string
}

// classBuild is one of the two builds of a class.
type classBuild struct {
	outline classfile.Outline
	scopes  []editScope
	// newFile is the hook that adds the source file, if any. It owns everything in the class, even code without line
	// numbers.
	newFile string
	// extra names the extra patches that affect the source file. They own the changes that no single hunk explains.
	extra []string
}

// attribute compares the two builds of a module class by class, and assigns each difference to edits.
func attribute(m compile.Module) (ownership, error) {
	o := ownership{owners: map[string][]string{}}
	for _, f := range m.Files {
		o.problems = append(o.problems, strayLines(f)...)
	}
	names := maps.Clone(m.Patched.Classes)
	maps.Copy(names, m.Unpatched.Classes)
	for _, entry := range slices.Sorted(maps.Keys(names)) {
		before, had := m.Unpatched.Classes[entry]
		after, has := m.Patched.Classes[entry]
		if bytes.Equal(before, after) {
			continue
		}
		var builds [2]*classBuild
		for i, class := range [][]byte{before, after} {
			if i == 0 && !had || i == 1 && !has {
				continue
			}
			s, err := readBuild(m, entry, class, i == 1)
			if err != nil {
				return o, fmt.Errorf("%s: %w", entry, err)
			}
			builds[i] = s
		}
		if err := o.attributeClass(m, entry, builds[0], builds[1]); err != nil {
			return o, err
		}
	}
	return o, nil
}

func readBuild(m compile.Module, entry string, class []byte, after bool) (*classBuild, error) {
	s := &classBuild{}
	var err error
	if s.outline, err = classfile.ParseOutline(class); err != nil {
		return nil, err
	}
	f := m.SourceOf(entry, class)
	s.scopes = editScopes(f, after)
	s.extra = m.Extra[f.Path]
	if f.Before == nil && len(f.Edits) == 1 {
		s.newFile = f.Edits[0].Owner
	}
	return s, nil
}

// attributeClass compares two builds of a class; either may be missing.
func (o *ownership) attributeClass(m compile.Module, entry string, before, after *classBuild) error {
	var changes []Method
	owners := map[string]bool{}
	methods := diffMethods(before, after)
	extra := cmp.Or(after, before).extra
	// Initializers and $deserializeLambda$ come last, because they may inherit the owners of other methods.
	for round := range 2 {
		for _, c := range methods {
			mayInherit := c.method.Name == "<init>" || c.method.Name == "<clinit>" || c.method.Name == "$deserializeLambda$"
			if mayInherit != (round == 1) {
				continue
			}
			list := c.owners()
			if mayInherit && len(list) == 0 {
				list = inheritedOwners(c, changes)
			}
			if len(list) == 0 && c.kind == "added" && c.method.Forwards != "" {
				var err error
				if list, err = traitOwners(m, c.method); err != nil {
					return err
				}
			}
			if len(list) == 0 {
				list = extra
			}
			if len(list) == 0 {
				o.problems = append(o.problems, fmt.Sprintf("%s: method %s%s is %s, but no hook is in its source (lines %s)",
					entry, c.method.Name, c.method.Descriptor, c.kind, lineList(c.method.Lines)))
			}
			for _, owner := range list {
				owners[owner] = true
			}
			changes = append(changes, Method{
				Entry:  entry,
				Name:   c.method.Name,
				Desc:   c.method.Descriptor,
				Change: c.kind,
				Owners: list,
			})
		}
	}
	o.attributeFields(entry, before, after, owners)
	if before != nil && extra == nil { // the dependents of an extra patch are recompiled
		for _, name := range slices.Sorted(maps.Keys(before.outline.Constants)) {
			if after == nil || after.outline.Constants[name] != before.outline.Constants[name] {
				o.problems = append(o.problems,
					fmt.Sprintf("%s: the constant %s changes, but its value is inlined into other classes, "+
						"which are not recompiled; build such a patch with Gradle: see 'observer-patch help build.md'", entry,
						fieldName(name)))
			}
		}
	}
	slices.SortFunc(changes, func(a, b Method) int {
		return strings.Compare(a.Name+a.Desc+a.Change, b.Name+b.Desc+b.Change)
	})
	o.methods = append(o.methods, changes...)
	o.owners[entry] = slices.Sorted(maps.Keys(owners))
	return nil
}

// traitOwners returns the hooks that add the trait method behind a mixin forwarder.
func traitOwners(m compile.Module, forwarder classfile.Method) ([]string, error) {
	entry := forwarder.Forwards + ".class"
	var builds [2]*classBuild
	for i, classes := range []map[string][]byte{m.Unpatched.Classes, m.Patched.Classes} {
		if class, ok := classes[entry]; ok {
			s, err := readBuild(m, entry, class, i == 1)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", entry, err)
			}
			builds[i] = s
		}
	}
	for _, d := range diffMethods(builds[0], builds[1]) {
		if d.kind == "added" && d.method.Name == forwarder.Name && d.method.Descriptor == forwarder.Descriptor {
			return d.owners(), nil
		}
	}
	return nil, nil
}

// attributeFields attributes changes to fields and the class header. A new field belongs to the hunk that mentions
// it, and a modified field to a replacing hunk that does. The header (attributes, Scala signature, nested classes)
// may change only along with an owned change in the same source file.
func (o *ownership) attributeFields(entry string, before, after *classBuild, owners map[string]bool) {
	old := map[string]string{}
	now := map[string]string{}
	var scopes []editScope
	if before != nil {
		old = before.outline.Parts
		scopes = append(scopes, before.scopes...)
	}
	if after != nil {
		now = after.outline.Parts
		scopes = append(scopes, after.scopes...)
	}
	all := maps.Clone(old)
	maps.Copy(all, now)
	for _, part := range slices.Sorted(maps.Keys(all)) {
		if old[part] == now[part] {
			continue
		}
		field, isField := strings.CutPrefix(part, "field ")
		var list []string
		for _, r := range scopes {
			_, existed := old[part]
			_, exists := now[part]
			mentioned := hasWord(r.text, fieldName(field)) && (r.replaces || !existed || !exists)
			if !isField || mentioned || before == nil || after == nil {
				list = append(list, r.owner)
			}
		}
		if !isField && len(owners) > 0 {
			continue
		}
		if len(list) == 0 {
			list = slices.Clone(cmp.Or(after, before).extra)
		}
		list = unique(list)
		if len(list) == 0 {
			o.problems = append(o.problems, fmt.Sprintf("%s: %s differs, but no hook accounts for it", entry, part))
		}
		for _, owner := range list {
			owners[owner] = true
		}
	}
}

// fieldName returns the source name of a field, undoing scalac's mangling as in kafka$cluster$Partition$$name.
func fieldName(field string) string {
	name, _, _ := strings.Cut(field, " ")
	return name[strings.LastIndexByte(name, '$')+1:]
}

// hasWord reports whether text contains name as a whole word.
func hasWord(text, name string) bool {
	if name == "" {
		return false
	}
	return regexp.MustCompile(`(?:^|\W)` + regexp.QuoteMeta(name) + `(?:\W|$)`).MatchString(text)
}

func unique(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func lineList(lines []int) string {
	if len(lines) == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%d to %d", lines[0], lines[len(lines)-1])
}
