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

// Prove verifies that the unpatched sources compile to the published classes, that the patched jars differ from the
// published jars only by the compiler's output, and that every changed method is caused by an edit. Files that only the
// user's patches affect are exempt from the first check; see [SameCompiler].
//
// jars maps module names to the paths of the patched jars. properties is the name of the only non-class entry that may
// be added. All violations are joined in one [errkind.Integrity] error.
func Prove(modules []compile.Module, jars map[string]string, properties string) (*Verdict, error) {
	verdict := &Verdict{}
	var problems []error
	for _, m := range modules {
		if m.Unpatched == nil {
			return nil, fmt.Errorf("module %s cannot be verified, because it was not compiled without the patch", m.Name)
		}

		out, found, err := proveModule(m, jars[m.Name], properties)
		if err != nil {
			return nil, err
		}

		for _, class := range out.Unpatched {
			verdict.Level = max(verdict.Level, class.Level)
		}

		for _, text := range found {
			problems = append(problems, fmt.Errorf("%s: %s", out.Jar, text))
		}

		verdict.Modules = append(verdict.Modules, out)
		verdict.Toolchain = append(verdict.Toolchain, m.Patched.Toolchain)
	}

	slices.SortFunc(verdict.Toolchain, func(a, b compile.Toolchain) int {
		return strings.Compare(a.Javac+a.Scalac, b.Javac+b.Scalac)
	})

	verdict.Toolchain = slices.Compact(verdict.Toolchain)
	if len(problems) > 0 {
		return nil, errkind.Integrity.Errorf("verification failed:\n%w", errors.Join(problems...))
	}
	return verdict, nil
}

// proveModule is [Prove] for one module. It returns a message for each violation.
func proveModule(m compile.Module, patchedJar, properties string) (_ Module, problems []string, err error) {
	out := Module{Module: m.Name, Jar: path.Base(patchedJar)}

	// Check that the unpatched sources compile to the published classes.
	classes, different, err := Compare(m.Jar.Path, m.Unpatched)
	if err != nil {
		return Module{}, nil, err
	}
	out.Unpatched = classes
	exempt := sameCompilerClasses(m)
	for _, entry := range slices.Sorted(maps.Keys(different)) {
		if exempt[compile.Outermost(entry)] {
			out.SameCompiler = append(out.SameCompiler, entry)
		} else {
			problems = append(problems, fmt.Sprintf("without the patch, %s %s", entry, different[entry]))
		}
	}

	// Check that every changed method is caused by an edit.
	owned, err := attribute(m)
	if err != nil {
		return Module{}, nil, err
	}
	out.Methods = owned.methods

	// Check that the patched jar differs from the published jar only by the compiler's output.
	entries, unexplained, err := compareEntries(m, patchedJar, properties)
	if err != nil {
		return Module{}, nil, err
	}
	for _, changes := range [][]Change{entries.Replaced, entries.Added, entries.Removed} {
		for i := range changes {
			changes[i].Owners = owned.owners[changes[i].Entry]
		}
	}
	out.Entries = entries
	return out, slices.Concat(problems, owned.problems, unexplained), nil
}

// Compare compares compiled classes with those in a jar. problems holds a message, by entry name, for each class that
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

		published, err := j.Read(entry)
		if err != nil {
			return nil, nil, err
		}

		result, err := classfile.Compare(published, compiled.Classes[entry])
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", entry, err)
		}

		classes = append(classes, Class{Entry: entry, Level: result.Level, Idioms: result.Idioms, Debug: result.DebugDiffers})
		if result.Level > classfile.Idioms {
			problems[entry] = "is different from the jar's class; check the sources, compiler, options and dependencies\n" +
				strings.Join(result.Diff, "\n")
		}
	}

	for _, entry := range compile.OwnEntries(j.Names(), compiled) {
		if _, ok := compiled.Classes[entry]; !ok {
			problems[entry] = "is in the jar, but the compiler does not write it"
		}
	}
	return classes, problems, nil
}
