package compile

import (
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/jvm/jar"
)

// signatureSources returns the Java sources of a module that are not in files.
//
// Upstream compiles core's Java and Scala jointly, so scalac has no bytecode for the Java classes and does not inline
// code that refers to them. If scalac reads those classes from the jar instead, it inlines more, and its output differs
// from the published classes. An example is ReplicaManager.fetchMessages in 3.6 to 3.9, which calls RemoteLogManager.
func signatureSources(fsys fs.FS, module string, files []Source) ([]Source, error) {
	if fsys == nil {
		return nil, nil
	}

	root := module + "/src/main/java"
	if _, err := fs.Stat(fsys, root); err != nil {
		return nil, nil // a module or a partial tree without Java sources
	}

	var out []Source
	err := fs.WalkDir(fsys, root, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || path.Ext(name) != ".java" {
			return err
		}
		if slices.ContainsFunc(files, func(s Source) bool { return s.Path == name }) {
			return nil
		}
		text, err := fs.ReadFile(fsys, name)
		out = append(out, Source{Path: name, Text: text})
		return err
	})
	return out, err
}

// hideSources writes a copy of the module's jar without the classes of the unit's Java sources, and
// returns the unit's class path with the copy in its place.
func (c *compilation) hideSources(paths []string) ([]string, error) {
	at := slices.Index(c.unit.Classpath, c.unit.ModuleJar)
	outermost := map[string]bool{}
	for _, s := range slices.Concat(c.unit.Files, c.unit.Signatures) {
		if _, name, java := strings.Cut(s.Path, "/src/main/java/"); java {
			outermost[strings.TrimSuffix(name, ".java")] = true
		}
	}

	if len(outermost) == 0 || at < 0 {
		return paths, nil
	}

	j, err := jar.Open(c.unit.ModuleJar.Path)
	if err != nil {
		return nil, err
	}

	var changes jar.Changes
	for _, name := range j.Names() {
		if strings.HasSuffix(name, ".class") && outermost[Outermost(name)] {
			changes.Remove = append(changes.Remove, name)
		}
	}

	if err := j.Close(); err != nil {
		return nil, err
	}

	paths = slices.Clone(paths)
	paths[at] = filepath.Join(c.dir, filepath.Base(c.unit.ModuleJar.Path))
	_, err = jar.RewriteFile(paths[at], c.unit.ModuleJar.Path, changes)
	return paths, err
}
