package proof

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
)

// Prove verifies that the unpatched sources compile to the release's classes, that the patched jars differ from the
// release only by the compiler's output, and that every changed method belongs to an edit. Files that only extra
// patches affect may have the level [SameCompiler] instead of reproducing the release.
//
// jars maps module names to the paths of the patched jars. properties names the one other entry that may be added.
// All violations are joined in one [errkind.Integrity] error.
func Prove(modules []compile.Module, jars map[string]string, properties string) (*Verdict, error) {
	v := &Verdict{}
	var problems []error
	for _, m := range modules {
		if m.Unpatched == nil {
			return nil, fmt.Errorf("module %s was not compiled unpatched: nothing can be proven", m.Name)
		}
		out := Module{Module: m.Name, Jar: path.Base(jars[m.Name])}
		var found []string
		classes, different, err := Compare(m.Jar.Path, m.Unpatched)
		if err != nil {
			return nil, err
		}
		out.Unpatched = classes
		exempt := sameCompilerClasses(m)
		for _, entry := range slices.Sorted(maps.Keys(different)) {
			if exempt[compile.Outermost(entry)] {
				out.SameCompiler = append(out.SameCompiler, entry)
				continue
			}
			found = append(found, fmt.Sprintf("without the patch, %s %s", entry, different[entry]))
		}
		for _, c := range classes {
			v.Level = max(v.Level, c.Level)
		}
		o, err := attribute(m)
		if err != nil {
			return nil, err
		}
		found = append(found, o.problems...)
		out.Methods = o.methods
		entries, bad, err := compareEntries(m, jars[m.Name], properties)
		if err != nil {
			return nil, err
		}
		out.Entries = entries
		found = append(found, bad...)
		for _, list := range [][]Change{out.Entries.Replaced, out.Entries.Added, out.Entries.Removed} {
			for i := range list {
				list[i].Owners = o.owners[list[i].Entry]
			}
		}
		for _, text := range found {
			problems = append(problems, fmt.Errorf("%s: %s", out.Jar, text))
		}
		v.Modules = append(v.Modules, out)
		v.Toolchain = append(v.Toolchain, m.Patched.Toolchain)
	}
	slices.SortFunc(v.Toolchain, func(a, b compile.Toolchain) int {
		return strings.Compare(a.Javac+a.Scalac, b.Javac+b.Scalac)
	})
	v.Toolchain = slices.Compact(v.Toolchain)
	if len(problems) > 0 {
		return nil, errkind.Integrity.Errorf("the proof failed:\n%w", errors.Join(problems...))
	}
	return v, nil
}

// Compare compares compiled classes with those in a jar. problems has a message, by entry name, for each class that
// is [classfile.Different] or exists on one side only. err reports unreadable or malformed input.
func Compare(jarPath string, compiled *compile.Output) (classes []Class, problems map[string]string, err error) {
	j, err := jar.Open(jarPath)
	if err != nil {
		return nil, nil, err
	}
	defer j.Close()
	problems = map[string]string{}
	for _, entry := range slices.Sorted(maps.Keys(compiled.Classes)) {
		if !j.Has(entry) {
			problems[entry] = "is not in the jar"
			continue
		}
		released, err := j.Read(entry)
		if err != nil {
			return nil, nil, err
		}
		r, err := classfile.Compare(released, compiled.Classes[entry])
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", entry, err)
		}
		classes = append(classes, Class{Entry: entry, Level: r.Level, Idioms: r.Idioms, Debug: r.DebugDiffers})
		if r.Level > classfile.Idioms {
			problems[entry] = "is different from the jar's: other sources, another compiler, option or dependency?\n" +
				strings.Join(r.Diff, "\n")
		}
	}
	for _, entry := range compile.OwnEntries(j.Names(), compiled) {
		if _, ok := compiled.Classes[entry]; !ok {
			problems[entry] = "is in the jar, but the compiler does not write it"
		}
	}
	return classes, problems, nil
}
