package gradle

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/source"
)

//go:embed generated.gradle
var buildScript []byte

const properties = "org.gradle.jvmargs=-Xmx768m -Xss4m -XX:+UseSerialGC -XX:TieredStopAtLevel=1\n"

// module is an entry of modules.json. Paths are relative to the root of the project.
type module struct {
	Name          string   `json:"name"`
	Jar           string   `json:"jar"`
	DependsOn     []string `json:"dependsOn"`
	Include       []string `json:"include"` // patterns of Java sources; empty for all
	Classpath     []string `json:"classpath"`
	JavacOptions  []string `json:"javacOptions"`
	Scalac        []string `json:"scalac,omitempty"`
	ScalacOptions []string `json:"scalacOptions,omitempty"`
	JVMOptions    []string `json:"jvmOptions,omitempty"`
}

// WriteProject writes the patched sources to dir, which must be empty or missing. If the tree has no build scripts,
// WriteProject also writes the generated build and copies the jars of in.Classpath and in.Scalac into it.
func WriteProject(ctx context.Context, tree *source.Tree, in compile.Inputs, dir string) error {
	if !tree.HasBuild {
		in.Tree.Files = slices.Clone(in.Tree.Files)
		for i, f := range in.Tree.Files {
			in.Tree.Files[i].After = compile.Relocate(f.Path, f.After)
			in.Tree.Files[i].Path = tree.Locate(f.Path)
		}
	}

	if err := in.Tree.Write(ctx, tree.FS, dir); err != nil || tree.HasBuild {
		return err
	}
	if err := os.MkdirAll(filepath.Join(dir, "libs"), 0o755); err != nil {
		return err
	}

	names := in.Modules()
	libraries := in.Classpath
	if len(names) > 0 {
		libraries = in.ClasspathOf(names[len(names)-1]) // the last module's class path includes all the others
	}

	for _, jar := range slices.Concat(libraries, in.Scalac) {
		content, err := os.ReadFile(jar.Path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, libPath(jar)), content, 0o644); err != nil {
			return err
		}
	}

	modules, err := json.MarshalIndent(describeModules(in), "", "  ")
	if err != nil {
		return err
	}

	settings := fmt.Sprintf("rootProject.name = 'observer-patch'\ninclude '%s'\n",
		strings.Join(projectPaths(names), "', '"))
	for name, content := range map[string][]byte{
		"build.gradle":      buildScript,
		"settings.gradle":   []byte(settings),
		"gradle.properties": []byte(properties),
		"modules.json":      modules,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func describeModules(in compile.Inputs) []module {
	names := in.Modules()
	modules := make([]module, len(names))
	projects := projectPaths(names)
	for i, name := range names {
		options := in.Options(name)
		m := module{
			Name:         projects[i],
			Jar:          libPath(in.Jar(name)),
			DependsOn:    projects[:i],
			Include:      []string{},
			Classpath:    libPaths(in.ClasspathOf(name)),
			JavacOptions: options.JavaFlags,
		}

		if len(options.Scalac) > 0 {
			m.Scalac = libPaths(options.Scalac)
			m.ScalacOptions = options.ScalaFlags
			m.JVMOptions = compile.JVMFlags()
			// With the module's own bytecode on the class path, scalac inlines more than in upstream's build.
			m.Classpath = lo.Without(m.Classpath, m.Jar)
		}

		if compile.Shaded(name) { // compile only the patched files, since only they went through compile.Relocate
			for _, f := range in.Tree.Files {
				if file, ok := strings.CutPrefix(f.Path, name+"/src/main/java/"); ok {
					m.Include = append(m.Include, file)
				}
			}
		}
		modules[i] = m
	}
	return modules
}

// projectPaths returns the Gradle project of each module directory, without the leading colon.
func projectPaths(modules []string) []string {
	return lo.Map(modules, func(dir string, _ int) string { return strings.ReplaceAll(dir, "/", ":") })
}

func libPath(jar maven.Artifact) string { return path.Join("libs", jar.Coordinates.File()) }

func libPaths(jars []maven.Artifact) []string {
	return lo.Map(jars, func(jar maven.Artifact, _ int) string { return libPath(jar) })
}
