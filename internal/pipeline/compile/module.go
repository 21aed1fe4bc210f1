package compile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/patch"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
)

// moduleDirs lists the directories of [release.Modules].
var moduleDirs = func() (dirs []string) {
	for _, m := range release.Modules {
		dirs = append(dirs, m.Dir)
	}
	return dirs
}()

// ModuleOf returns the Gradle module of a source path, such as "core" for
// core/src/main/scala/kafka/cluster/Partition.scala. Paths outside the main sources of a patchable module are an
// error.
func ModuleOf(path string) (string, error) {
	for _, m := range moduleDirs {
		for _, lang := range []string{"java", "scala"} {
			if strings.HasPrefix(path, m+"/src/main/"+lang+"/") {
				return m, nil
			}
		}
	}
	return "", fmt.Errorf("%s: not in a patchable module; expected a path below src/main/java or src/main/scala of %s",
		path, strings.Join(moduleDirs, ", "))
}

// ArtifactOf returns the artifact id of a module's jar for a Scala binary version.
func ArtifactOf(module, scala string) string {
	if module == "core" {
		return "kafka_" + scala
	}
	return release.ModuleAt(module).Artifact
}

// JarOf returns a module's upstream jar in classpath, or the zero Artifact if there is none.
func JarOf(classpath []maven.Artifact, module, scala string) maven.Artifact {
	for _, a := range classpath {
		if a.Coordinates.Group == "org.apache.kafka" && a.Coordinates.Artifact == ArtifactOf(module, scala) &&
			a.Coordinates.Classifier == "" {
			return a
		}
	}
	return maven.Artifact{}
}

// Modules returns the modules that a patch touches, in dependency order. It ignores files that [ModuleOf] rejects.
func (in Inputs) Modules() []string {
	return slices.DeleteFunc(slices.Clone(in.moduleOrder()), func(m string) bool {
		return !slices.ContainsFunc(in.Tree.Files, func(f patch.File) bool {
			of, err := ModuleOf(f.Path)
			return err == nil && of == m
		})
	})
}

// ModulesIn returns the modules that a unified diff touches.
func ModulesIn(diff []byte) []string {
	return slices.DeleteFunc(slices.Clone(moduleDirs), func(m string) bool {
		return !regexp.MustCompile(`(?m)^\+\+\+ ([^/\s]+/)?` + regexp.QuoteMeta(m) + `/src/main/`).Match(diff)
	})
}
