package toolchain

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
)

// JVM is a Java runtime on a host or in an image.
type JVM struct {
	// Home is the directory that contains the release file.
	Home string
	// Major is the major version, such as 17.
	Major int
}

// IdentifyJVM reads the version of a JVM from its release file, without running it. java is the path of the launcher,
// with links resolved. It returns nil if the version is unknown, for example because java is a wrapper script.
func IdentifyJVM(java string, readFile func(name string) ([]byte, error)) *JVM {
	homes := []string{path.Dir(path.Dir(java))}
	if path.Base(homes[0]) == "jre" { // a JDK 8 contains a JRE
		homes = append(homes, path.Dir(homes[0]))
	}
	for _, home := range homes {
		text, err := readFile(path.Join(home, "release"))
		if err != nil {
			continue
		}
		if major, err := majorOf(property(text, "JAVA_VERSION")); err == nil {
			return &JVM{Home: home, Major: major}
		}
	}
	return nil
}

// Check returns an [errkind.Refused] error if all classes of the named jar need a newer Java. A jar with only some
// newer classes passes, because libraries load those conditionally. A nil JVM accepts every jar.
func (j *JVM) Check(name string, entries jar.Reader) error {
	if j == nil {
		return nil
	}

	var required []int
	for _, entry := range entries.Names() {
		if path.Ext(entry) != ".class" || entry == "module-info.class" || strings.HasPrefix(entry, "META-INF/") {
			continue
		}
		class, err := entries.Read(entry)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		major, isClass := classfile.JavaVersion(class)
		if !isClass {
			continue
		}
		if major <= j.Major {
			return nil
		}
		required = append(required, major)
	}

	if len(required) == 0 {
		return nil
	}
	return errkind.Refused.Errorf("%s needs Java %d or later, but %s is Java %d",
		name, slices.Min(required), j.Home, j.Major)
}
