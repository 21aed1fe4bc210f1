package proof

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/pipeline/compile"
)

// ownership attributes each bytecode change in a module to its owners, which are the source edits that caused it.
// problems describes the changes that have no owner.
type ownership struct {
	methods  []Method
	owners   map[string][]string // maps a jar entry to the names of its owners
	problems []string
}

// classBuild is a class compiled either with or without the patch.
type classBuild struct {
	outline classfile.Outline
	scopes  []editScope
	// newFile is the hook that adds the source file, if any. It owns everything in the class, even code without line
	// numbers.
	newFile string
	// extra lists the user's patches that affect the source file. They own any change that no single hunk explains.
	extra []string
}

// attribute compares the two builds of a module class by class, and assigns each difference to edits.
func attribute(m compile.Module) (ownership, error) {
	o := ownership{owners: map[string][]string{}}
	for _, f := range m.Files {
		o.problems = append(o.problems, changesOutsideEdits(f)...)
	}

	entries := lo.Union(lo.Keys(m.Unpatched.Classes), lo.Keys(m.Patched.Classes))
	slices.Sort(entries)
	for _, entry := range entries {
		if bytes.Equal(m.Unpatched.Classes[entry], m.Patched.Classes[entry]) {
			continue
		}
		before, after, err := readBuilds(m, entry)
		if err != nil {
			return o, err
		}
		if err := o.attributeClass(m, entry, before, after); err != nil {
			return o, err
		}
	}
	return o, nil
}

// readBuilds returns the unpatched and the patched build of a class. A result is nil if that build lacks the class.
func readBuilds(m compile.Module, entry string) (before, after *classBuild, err error) {
	if class, ok := m.Unpatched.Classes[entry]; ok {
		if before, err = readBuild(m, entry, class, false); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", entry, err)
		}
	}

	if class, ok := m.Patched.Classes[entry]; ok {
		if after, err = readBuild(m, entry, class, true); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", entry, err)
		}
	}
	return before, after, nil
}

func readBuild(m compile.Module, entry string, class []byte, after bool) (*classBuild, error) {
	build := &classBuild{}
	var err error
	if build.outline, err = classfile.ParseOutline(class); err != nil {
		return nil, err
	}

	f := m.SourceOf(entry, class)
	build.scopes = editScopes(f, after)
	build.extra = m.Extra[f.Path]
	if f.Before == nil && len(f.Edits) == 1 {
		build.newFile = f.Edits[0].Owner
	}
	return build, nil
}

// attributeClass compares two builds of a class; either may be missing.
func (o *ownership) attributeClass(m compile.Module, entry string, before, after *classBuild) error {
	var changes []Method
	owners := map[string]bool{}
	methods := diffMethods(before, after)
	extra := cmp.Or(after, before).extra

	// Initializers and $deserializeLambda$ come last, because they may inherit the owners of other methods.
	for round := range 2 {
		for _, changed := range methods {
			name := changed.method.Name
			mayInherit := name == "<init>" || name == "<clinit>" || name == "$deserializeLambda$"
			if mayInherit != (round == 1) {
				continue
			}

			methodOwners := changed.owners()
			if mayInherit && len(methodOwners) == 0 {
				methodOwners = inheritedOwners(changed, changes)
			}

			if len(methodOwners) == 0 && changed.kind == "added" && changed.method.Forwards != "" {
				var err error
				if methodOwners, err = traitOwners(m, changed.method); err != nil {
					return err
				}
			}

			if len(methodOwners) == 0 {
				methodOwners = extra
			}
			if len(methodOwners) == 0 {
				o.problems = append(o.problems, fmt.Sprintf("%s: method %s%s is %s, but no hook is in its source (lines %s)",
					entry, changed.method.Name, changed.method.Descriptor, changed.kind, lineList(changed.method.Lines)))
			}

			for _, owner := range methodOwners {
				owners[owner] = true
			}

			changes = append(changes, Method{
				Entry:  entry,
				Name:   changed.method.Name,
				Desc:   changed.method.Descriptor,
				Change: changed.kind,
				Owners: methodOwners,
			})
		}
	}

	o.attributeFields(entry, before, after, owners)
	// Compilers copy a constant into the classes that use it. Only a user's patch may change a constant, because only
	// then are those classes recompiled.
	if before != nil && extra == nil {
		o.requireSameConstants(entry, before, after)
	}

	slices.SortFunc(changes, func(a, b Method) int {
		return strings.Compare(a.Name+a.Desc+a.Change, b.Name+b.Desc+b.Change)
	})

	o.methods = append(o.methods, changes...)
	o.owners[entry] = slices.Sorted(maps.Keys(owners))
	return nil
}

// requireSameConstants reports the constants that the patch changes or removes. after may be nil.
func (o *ownership) requireSameConstants(entry string, before, after *classBuild) {
	for _, name := range slices.Sorted(maps.Keys(before.outline.Constants)) {
		if after != nil && after.outline.Constants[name] == before.outline.Constants[name] {
			continue
		}
		problem := fmt.Sprintf("%s: the constant %s changes, but its value is inlined into other classes, "+
			"which are not recompiled; build such a patch with Gradle: see 'observer-patch help build.md'",
			entry, fieldName(name))
		o.problems = append(o.problems, problem)
	}
}

// traitOwners returns the hooks that add the trait method behind a mixin forwarder.
func traitOwners(m compile.Module, forwarder classfile.Method) ([]string, error) {
	before, after, err := readBuilds(m, forwarder.Forwards+".class")
	if err != nil {
		return nil, err
	}
	for _, d := range diffMethods(before, after) {
		if d.kind == "added" && d.method.Name == forwarder.Name && d.method.Descriptor == forwarder.Descriptor {
			return d.owners(), nil
		}
	}
	return nil, nil
}

// attributeFields attributes changes to fields and the class header. An added or removed field belongs to the hunks
// that mention its name. A modified field belongs to the hunks that mention its name and also replace upstream lines.
// The header (attributes, Scala signature, nested classes) may change only along with an owned change in the same
// source file.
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
		concernsWholeClass := !isField || before == nil || after == nil
		var partOwners []string
		_, existed := old[part]
		_, exists := now[part]
		for _, scope := range scopes {
			mentioned := hasWord(scope.text, fieldName(field)) && (scope.replaces || !existed || !exists)
			if concernsWholeClass || mentioned {
				partOwners = append(partOwners, scope.owner)
			}
		}

		if !isField && len(owners) > 0 {
			continue
		}
		if len(partOwners) == 0 {
			partOwners = slices.Clone(cmp.Or(after, before).extra)
		}

		partOwners = unique(partOwners)
		if len(partOwners) == 0 {
			o.problems = append(o.problems, fmt.Sprintf("%s: %s differs, but no hook accounts for it", entry, part))
		}

		for _, owner := range partOwners {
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
