package proof

import (
	"slices"
	"strings"

	"observer-patch/internal/jvm/classfile"
)

// methodDiff is a method that differs between the unpatched and the patched build of a class.
type methodDiff struct {
	kind   string // changed, added or removed
	method classfile.Method
	build  *classBuild
}

// diffMethods returns the methods that differ. It pairs them by name and descriptor, except for synthetic methods,
// whose numbering is unstable and which are paired by digest.
func diffMethods(before, after *classBuild) []methodDiff {
	old := map[string]classfile.Method{}
	matched := map[string]bool{}
	var oldSynthetic []string // names and descriptors of the synthetic methods in before
	if before != nil {
		for _, m := range before.outline.Methods {
			old[m.Name+m.Descriptor] = m
			if isSynthetic(m) {
				oldSynthetic = append(oldSynthetic, m.Name+m.Descriptor)
			}
		}
	}

	var diffs []methodDiff
	if after != nil {
		for _, m := range after.outline.Methods {
			key := m.Name + m.Descriptor
			if isSynthetic(m) {
				i := slices.IndexFunc(oldSynthetic, func(k string) bool {
					return !matched[k] && old[k].Digest == m.Digest && old[k].Enclosing == m.Enclosing
				})
				if i >= 0 {
					matched[oldSynthetic[i]] = true
					continue
				}
				diffs = append(diffs, methodDiff{kind: "added", method: m, build: after})
				continue
			}

			o, had := old[key]
			matched[key] = true
			switch {
			case !had:
				diffs = append(diffs, methodDiff{kind: "added", method: m, build: after})
			case o.Digest != m.Digest:
				diffs = append(diffs, methodDiff{kind: "changed", method: m, build: after})
			}
		}
	}

	if before != nil {
		for _, m := range before.outline.Methods {
			if !matched[m.Name+m.Descriptor] {
				diffs = append(diffs, methodDiff{kind: "removed", method: m, build: before})
			}
		}
	}
	return diffs
}

func isSynthetic(m classfile.Method) bool {
	return m.Enclosing != "" || strings.HasPrefix(m.Name, "access$") || strings.HasPrefix(m.Name, "lambda$")
}

// owners returns the names of the source edits that explain why the method changed, which are the edits within the
// method's source lines. Constructors and static initializers are special, because their lines are spread over the
// whole class. An edit owns such a method only if the method includes the edited lines or the edited field's
// initializer.
func (d methodDiff) owners() []string {
	if d.build.newFile != "" {
		return []string{d.build.newFile}
	}

	lines := d.method.Lines
	init := d.method.Name == "<init>" || d.method.Name == "<clinit>"
	var out []string
	for _, r := range d.build.scopes {
		in := func(s span) bool { return slices.ContainsFunc(lines, s.has) }
		wholeMemberCounts := !init || !r.method
		if in(r.edit) || wholeMemberCounts && in(r.member) {
			out = append(out, r.owner)
		}
		// Abstract and bridge methods have no line numbers. Attribute them to hunks that mention their name.
		if len(lines) == 0 && !init && hasWord(r.text, d.method.Name) {
			out = append(out, r.owner)
		}
	}
	return unique(out)
}

// inheritedOwners returns the owners of the changed synthetic methods that an initializer or $deserializeLambda$ refers
// to.
func inheritedOwners(d methodDiff, changes []Method) []string {
	var out []string
	for _, c := range changes {
		for _, m := range d.build.outline.Methods {
			if m.Name == c.Name && m.Descriptor == c.Desc && slices.Contains(m.Callers, d.method.Name+d.method.Descriptor) {
				out = append(out, c.Owners...)
			}
		}
		// Callers omits removed lambdas and lambdas called through an $adapted method, so accept any changed lambda.
		if d.method.Name == "$deserializeLambda$" && strings.HasPrefix(c.Name, "$anonfun$") {
			out = append(out, c.Owners...)
		}
	}
	return unique(out)
}
