package compile

import (
	"context"
	"io/fs"
	"slices"
	"strings"
)

// WholeModule compiles all sources of a module in the source tree fsys, with the patch applied. Generated packages
// come from the module's jar. Compile errors are returned as an [*Error].
func WholeModule(ctx context.Context, in Inputs, fsys fs.FS, module string) (Output, error) {
	texts := map[string][]byte{}
	for _, lang := range []string{"java", "scala"} {
		root := module + "/src/main/" + lang
		if _, err := fs.Stat(fsys, root); err != nil {
			continue
		}
		err := fs.WalkDir(fsys, root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".java") && !strings.HasSuffix(path, ".scala") {
				return err
			}
			texts[path], err = fs.ReadFile(fsys, path)
			return err
		})
		if err != nil {
			return Output{}, err
		}
	}
	for _, f := range in.Tree.Files {
		if strings.HasPrefix(f.Path, module+"/") {
			texts[f.Path] = f.After
		}
	}
	u := Unit{Module: module, Classpath: in.Classpath, ModuleJar: JarOf(in.Classpath, module, in.Target.Scala),
		Options: in.Options(module)}
	var paths []string
	for path := range texts {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	for _, path := range paths {
		u.Files = append(u.Files, Source{Path: path, Text: texts[path]})
	}
	return Compile(ctx, in.JDK, u)
}
