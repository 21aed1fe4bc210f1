package proof

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
)

// maxListed limits how many differing classes an error lists.
const maxListed = 20

// CompareGradle compares the classes that Gradle compiled with the classes in the patched jars, and returns how many
// classes it compared. direct is the output of running javac and scalac directly, and gradle is Gradle's output for the
// same modules in the same order. jars maps each module to the path of its patched jar.
//
// Classes of patched files must be byte-identical, except in two cases where equivalent bytecode is enough. The first
// is a Scala file that a user's patch affects. The second is a file compiled by scalac 2.12, which writes different
// debug tables for inlined code depending on whether it read that code from a jar.
//
// All other Scala classes are compared too, because scalac may have inlined patched code into them. They need only be
// equivalent, because scalac's optimizer does not number local variables reproducibly.
//
// Classes of unpatched Java files are not compared. Their bytes depend on the version of javac, and the patched jars
// keep the published classes.
func CompareGradle(direct, gradle []compile.Module, jars map[string]string) (compared int, err error) {
	var problems []string
	for i, module := range direct {
		shipped, err := readClasses(jars[module.Name])
		if err != nil {
			return 0, err
		}

		built := gradle[i].Patched.Classes
		all := maps.Clone(shipped)
		maps.Copy(all, built)
		entries := slices.Sorted(maps.Keys(all))
		patched := compile.OwnEntries(entries, &module.Patched, module.Unpatched)
		scala212 := strings.HasPrefix(module.Patched.Toolchain.Scalac, "2.12.")
		for _, entry := range entries {
			isPatched := slices.Contains(patched, entry)
			if !isPatched && !isScala(shipped[entry]) && !isScala(built[entry]) {
				continue
			}
			if compile.Shaded(module.Name) && isUnrelocated(shipped[entry], built[entry]) {
				continue
			}

			compared++
			extra := module.Extra[module.SourceOf(entry, shipped[entry]).Path] != nil
			equivalenceSuffices := !isPatched || isScala(shipped[entry]) && (scala212 || extra)
			switch {
			case built[entry] == nil:
				problems = append(problems, entry+" is missing from Gradle's output")
			case shipped[entry] == nil:
				problems = append(problems, entry+" is only in Gradle's output")
			case bytes.Equal(built[entry], shipped[entry]):
			case !equivalenceSuffices || !equivalent(shipped[entry], built[entry]):
				problems = append(problems, entry+" differs")
			}
		}
	}

	if len(problems) > 0 {
		return 0, errkind.Integrity.Errorf(
			"the Gradle build and the verified jars disagree on %d of %d classes:\n  %s\n"+
				"Look for Gradle settings or init scripts that change the compiler or its options; a build of Maven's "+
				"sources uses none. An extra patch causes this if it changes a method that scalac inlines elsewhere",
			len(problems), compared, strings.Join(problems[:min(len(problems), maxListed)], "\n  "))
	}
	return compared, nil
}

// isUnrelocated reports whether the class in the patched jar (shipped) refers to shaded libraries by their relocated
// package names, while Gradle's class (built) does not. This difference is expected, because upstream's build relocates
// the packages only when it packs the jar.
func isUnrelocated(shipped, built []byte) bool {
	return built != nil && compile.UsesShaded(shipped) && !compile.UsesShaded(built)
}

func equivalent(a, b []byte) bool {
	result, err := classfile.Compare(a, b)
	return err == nil && result.Level <= classfile.Idioms
}

func isScala(class []byte) bool {
	file, err := classfile.SourceFile(class)
	return err == nil && strings.HasSuffix(file, ".scala")
}

func readClasses(path string) (map[string][]byte, error) {
	archive, err := jar.Open(path)
	if err != nil {
		return nil, err
	}
	defer archive.Close()

	classes := map[string][]byte{}
	for _, name := range archive.Names() {
		if strings.HasSuffix(name, ".class") {
			if classes[name], err = archive.Read(name); err != nil {
				return nil, err
			}
		}
	}
	return classes, nil
}
