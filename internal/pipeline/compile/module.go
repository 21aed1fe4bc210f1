package compile

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// moduleDirs lists the directories of [versions.Modules].
var moduleDirs = lo.Map(versions.Modules, func(m versions.Module, _ int) string { return m.Dir })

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
	return versions.ModuleAt(module).Artifact
}

// JarOf returns a module's upstream jar in classpath, or the zero Artifact if there is none.
func JarOf(classpath []maven.Artifact, module, scala string) maven.Artifact {
	for _, a := range classpath {
		c := a.Coordinates
		if c.Group == "org.apache.kafka" && c.Artifact == ArtifactOf(module, scala) && c.Classifier == "" {
			return a
		}
	}
	return maven.Artifact{}
}

// Modules returns the modules that a patch touches, in dependency order. It ignores files that [ModuleOf] rejects.
func (in Inputs) Modules() []string {
	touched := map[string]bool{}
	for _, f := range in.Tree.Files {
		if module, err := ModuleOf(f.Path); err == nil {
			touched[module] = true
		}
	}
	return lo.Filter(in.moduleOrder(), func(module string, _ int) bool { return touched[module] })
}

// ModulesIn returns the modules that a unified diff touches.
func ModulesIn(diff []byte) []string {
	return lo.Filter(moduleDirs, func(module string, _ int) bool {
		header := regexp.MustCompile(`(?m)^\+\+\+ ([^/\s]+/)?` + regexp.QuoteMeta(module) + `/src/main/`)
		return header.Match(diff)
	})
}
