package compile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/patch"
)

// extraBuild compiles a tree that includes extra patches, which are the user's --with-patch files. Unlike the observer
// patch, they may change the bytecode of files that they do not edit, through a constant, a signature, or a method that
// scalac inlines. Such files are called dependents. Each possible dependent is compiled with and without the patches,
// and its published classes are replaced only if the results differ.
type extraBuild struct {
	Inputs
	server *Server
	// precompiled holds the patched classes of the modules compiled so far. impact records what the extra patches
	// changed in those modules.
	precompiled map[string][]byte
	impact      impact
}

// compileExtra compiles and returns the modules that contain patched files or dependents, in dependency order.
func (in Inputs) compileExtra(ctx context.Context, server *Server, touched []Module) (*Result, error) {
	b := extraBuild{Inputs: in, server: server, precompiled: map[string][]byte{}, impact: newImpact()}
	result := &Result{}
	for _, module := range in.moduleOrder() {
		m := Module{Name: module, Jar: in.Jar(module)}
		if i := slices.IndexFunc(touched, func(t Module) bool { return t.Name == m.Name }); i >= 0 {
			m = touched[i]
		} else if m.Jar.Path == "" {
			continue
		}

		mayInline := m.Name == "core" && len(b.impact.inlinable) > 0
		if err := b.compileModule(ctx, &m); err != nil {
			return nil, err
		}
		if mayInline && !m.Whole {
			result.InliningUnchecked = true
		}
		if len(m.Files) > 0 {
			maps.Copy(b.precompiled, m.Patched.Classes)
			result.Modules = append(result.Modules, m)
		}
	}
	return result, nil
}

// compileModule compiles the touched files of m, and adds dependents until no more are found.
func (b *extraBuild) compileModule(ctx context.Context, m *Module) error {
	sources, err := moduleSources(b.Upstream, m.Name)
	if err != nil {
		return err
	}

	m.Extra = map[string][]string{}
	for _, f := range m.Files {
		if names := b.patchesOf(f); len(names) > 0 {
			m.Extra[f.Path] = names
		}
	}

	hasScala := slices.ContainsFunc(sources, func(s Source) bool { return isScala(s.Path) })
	m.Whole = hasScala && len(m.Files) >= len(sources)
	if !m.Whole {
		if m.Whole, err = b.affectsScala(ctx, *m, sources); err != nil {
			return err
		}
	}

	b.addDependents(m, sources)
	if len(m.Files) == 0 {
		return nil
	}

	for {
		if err := b.compileAndAssess(ctx, m, sources); err != nil {
			return err
		}
		if !b.addDependents(m, sources) {
			return m.dropUnaffected()
		}
	}
}

// compileAndAssess compiles the files of m and records their impact. It sets m.Whole if the result shows that the whole
// module has to be compiled.
func (b *extraBuild) compileAndAssess(ctx context.Context, m *Module, sources []Source) error {
	if err := b.compileBoth(ctx, m); err != nil {
		return err
	}

	own, err := impactOf(m)
	if err != nil {
		return err
	}

	b.impact.add(own)
	isScalaDependent := func(s Source) bool { return isScala(s.Path) && m.Extra[s.Path] == nil && own.usedBy(s) }
	if m.Whole || slices.ContainsFunc(sources, isScalaDependent) {
		m.Whole = true
		return nil
	}

	m.Whole, err = m.needsWholeModule()
	return err
}

// patchesOf returns the names of the extra patches that touch f.
func (b *extraBuild) patchesOf(f patch.File) []string {
	return lo.Filter(b.ExtraNames, func(name string, _ int) bool {
		return slices.ContainsFunc(f.Edits, func(e patch.Edit) bool { return strings.Contains(e.Owner, name+"#") })
	})
}

// addDependents adds the sources that the extra patches may affect to m, and reports whether any was new.
func (b *extraBuild) addDependents(m *Module, sources []Source) (added bool) {
	for _, s := range sources {
		if m.Extra[s.Path] != nil {
			continue
		}

		// Scala files are never added individually. If any Scala file is affected, the whole module is compiled.
		isDependent := m.Whole || !isScala(s.Path) && b.impact.usedBy(s)
		if !isDependent {
			continue
		}

		m.Extra[s.Path] = b.ExtraNames
		added = true
		if fileAt(m.Files, s.Path).Path == "" {
			m.Files = append(m.Files, s.unchanged())
		}
	}

	slices.SortFunc(m.Files, func(a, b patch.File) int { return strings.Compare(a.Path, b.Path) })
	return added
}

// affectsScala reports whether the patches to previously compiled modules change the bytecode of a Scala file in this
// module. It compiles only the files that mention a changed member, which is much faster than compiling the module.
func (b *extraBuild) affectsScala(ctx context.Context, probe Module, sources []Source) (bool, error) {
	probe.Files = nil
	for _, s := range sources {
		if isScala(s.Path) && (b.impact.usedBy(s) || b.impact.inlinedBy(s)) {
			probe.Files = append(probe.Files, s.unchanged())
		}
	}

	if len(probe.Files) == 0 {
		return false, nil
	}

	err := b.compileBoth(ctx, &probe)
	if _, ok := errors.AsType[*Error](err); ok {
		return true, nil // if the error is real, compiling the whole module will report it
	}
	if err != nil {
		return false, err
	}

	changed, err := probe.changedClasses()
	return len(changed) > 0, err
}

// compileBoth compiles m without and then with the patch. Doing both concurrently would double the heap usage.
func (b *extraBuild) compileBoth(ctx context.Context, m *Module) error {
	if m.Whole && b.Log != nil {
		b.Log.Info("an extra patch affects Scala code; compiling the whole module, which takes minutes", "module", m.Name)
	}
	if err := b.compileUnpatched(ctx, b.server, m); err != nil {
		return err
	}
	return b.compilePatched(ctx, b.server, m, b.precompiled)
}

// dropUnaffected removes the dependents whose classes did not change, so that the jar keeps the published classes.
func (m *Module) dropUnaffected() error {
	changed, err := m.changedClasses()
	if err != nil {
		return fmt.Errorf("module %s: %w", m.Name, err)
	}

	affected := map[string]bool{}
	for _, entry := range changed {
		affected[m.SourceOf(entry, m.Unpatched.Classes[entry]).Path] = true
		affected[m.SourceOf(entry, m.Patched.Classes[entry]).Path] = true
	}

	unaffected := func(f patch.File) bool { return f.Path != "" && len(f.Edits) == 0 && !affected[f.Path] }
	for _, classes := range []map[string][]byte{m.Unpatched.Classes, m.Patched.Classes} {
		maps.DeleteFunc(classes, func(entry string, class []byte) bool { return unaffected(m.SourceOf(entry, class)) })
	}

	m.Files = slices.DeleteFunc(m.Files, unaffected)
	return nil
}

func (s Source) unchanged() patch.File {
	return patch.File{Path: s.Path, Before: s.Text, After: s.Text}
}

func isScala(path string) bool { return strings.HasSuffix(path, ".scala") }
