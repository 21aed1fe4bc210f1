package compile

import (
	"bytes"
	"io/fs"
	"path"
	"strings"
)

// ModuleOrder returns the directories of all patchable modules in dependency order. It derives the order from the
// import statements in fsys, because the dependencies vary between Kafka versions. For example, storage depends on
// metadata only in 4.1 and 4.2. Independent modules keep the order of [versions.Modules].
func ModuleOrder(fsys fs.FS) ([]string, error) {
	moduleOf := map[string]string{}
	imports := map[string][]string{}
	for _, module := range moduleDirs {
		sources, err := moduleSources(fsys, module)
		if err != nil {
			return nil, err
		}
		for _, s := range sources {
			if class, ok := strings.CutPrefix(s.Path, module+"/src/main/java/"); ok {
				moduleOf[strings.TrimSuffix(class, ".java")] = module
				imports[module] = append(imports[module], importsOf(s)...)
			}
		}
	}

	var order []string
	visited := map[string]bool{"": true}
	var visit func(module string)
	visit = func(module string) {
		if visited[module] {
			return
		}
		visited[module] = true
		for _, name := range imports[module] {
			for ; strings.LastIndexByte(name, '/') > 0; name = path.Dir(name) { // the import may be a member or nested class
				visit(moduleOf[name])
			}
		}
		order = append(order, module)
	}

	for _, module := range moduleDirs {
		visit(module)
	}
	return order, nil
}

// importsOf returns the names that a Java file imports, with slashes for dots.
func importsOf(s Source) (names []string) {
	for line := range bytes.Lines(s.Text) {
		if rest, ok := bytes.CutPrefix(line, []byte("import ")); ok {
			name, _, _ := strings.Cut(strings.TrimPrefix(string(rest), "static "), ";")
			names = append(names, strings.ReplaceAll(name, ".", "/"))
		}
	}
	return names
}

// moduleOrder returns the directories of all patchable modules in dependency order.
func (in Inputs) moduleOrder() []string {
	if in.Order == nil {
		return moduleDirs
	}
	return in.Order
}
