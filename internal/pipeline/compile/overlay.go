package compile

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
)

// Inputs are what an overlay build works from.
type Inputs struct {
	Target release.Target
	// Tree is the patch: texts before and after, with the owners of every edit.
	Tree patch.Tree
	// Upstream has the sources that the tree was made from: the Java files next to Scala ones
	// are taken from it.
	Upstream fs.FS
	// Classpath is the release's closure in order, its own jars among them.
	Classpath []maven.Artifact
	// Scalac is the pinned compiler's class path, Scala its version.
	Scalac []maven.Artifact
	Scala  string
	JDK    toolchain.JDK
	// SkipUnpatched leaves the unpatched compile out: nothing can be proven then, and new
	// diagnostics are those in the lines of hooks.
	SkipUnpatched bool
	// CacheDir is a directory for the results of unpatched compiles: the next build takes them from there. Whoever can write there
	// can hide that the sources are not the release's. If it is empty, nothing is kept.
	CacheDir string
	// Log gets a message when a step begins; it may be nil.
	Log *slog.Logger
}

// Module is what the build gave for one module.
type Module struct {
	Name string
	// Jar is the release's own.
	Jar maven.Artifact
	// Files are the patched files of this module.
	Files []patch.File
	// Unpatched is nil when it was left out.
	Unpatched *Output
	Patched   Output
	// Changes turn the release's jar into the patched one.
	Changes jar.Changes
	// Vanished are entries of the release that the patched files no longer compile to.
	Vanished []string
}

// Overlay compiles the hooked and new files of each module, patched and unpatched, and returns
// which entries of the release's jars change. Modules come in the order of dependency. A compile error or a new
// warning is a *Failed error. unconfined names the rights that this system could not take away from the
// compilers.
func Overlay(ctx context.Context, in Inputs) (modules []Module, unconfined []string, err error) {
	if modules, err = split(in); err != nil {
		return nil, nil, err
	}
	compilers, err := Start(ctx, in.JDK, in.Scalac)
	if err != nil {
		return nil, nil, err
	}
	err = in.compile(ctx, compilers, modules)
	unconfined, serr := compilers.Stop()
	if err := cmp.Or(err, serr); err != nil {
		return nil, unconfined, err
	}
	for i := range modules {
		if err := modules[i].finish(); err != nil {
			return nil, unconfined, err
		}
	}
	return modules, unconfined, nil
}

// compile compiles all modules: the unpatched ones together, and at the same time the patched ones, each with those before it.
func (in Inputs) compile(ctx context.Context, compilers *Server, modules []Module) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range modules {
		if in.SkipUnpatched {
			break
		}
		g.Go(func() error {
			u, err := in.unit(&modules[i], unpatched, nil)
			if err != nil {
				return err
			}
			modules[i].Unpatched = &Output{}
			if len(u.Files) == 0 {
				return nil
			}
			in.say("compile unpatched " + modules[i].Name)
			if *modules[i].Unpatched, err = compilers.compileOnce(ctx, in.CacheDir, u); err != nil {
				return fmt.Errorf("unpatched: %w", err)
			}
			return nil
		})
	}
	g.Go(func() error {
		ahead := map[string][]byte{}
		for i := range modules {
			m := &modules[i]
			u, err := in.unit(m, patched, ahead)
			if err != nil {
				return err
			}
			in.say("compile patched " + m.Name)
			if m.Patched, err = compilers.Compile(ctx, u); err != nil {
				return m.explain(err)
			}
			ahead = maps.Clone(ahead)
			maps.Copy(ahead, m.Patched.Classes)
		}
		return nil
	})
	return g.Wait()
}

func (in Inputs) say(what string) {
	if in.Log != nil {
		in.Log.Debug(what)
	}
}

// split sorts the tree's files into modules.
func split(in Inputs) ([]Module, error) {
	by := map[string][]patch.File{}
	for _, f := range in.Tree.Files {
		name, err := ModuleOf(f.Path)
		if err != nil {
			return nil, errkind.Refused.Errorf("the patch changes a file that the overlay build cannot rebuild: %w", err)
		}
		by[name] = append(by[name], f)
	}
	var modules []Module
	for _, name := range moduleOrder {
		files, touched := by[name]
		if !touched {
			continue
		}
		lib := JarOf(in.Classpath, name, in.Target.Scala)
		if lib.Path == "" {
			return nil, fmt.Errorf("release %s has no jar of module %s in its closure", in.Target.Release, name)
		}
		modules = append(modules, Module{Name: name, Jar: lib, Files: files})
	}
	if len(modules) == 0 {
		return nil, fmt.Errorf("%s: the patch changes nothing", in.Target)
	}
	return modules, nil
}

const (
	unpatched = false
	patched   = true
)

// unit makes the compilation of a module's files. It has none when all are new and the
// unpatched texts are asked for.
func (in Inputs) unit(m *Module, which bool, ahead map[string][]byte) (u Unit, err error) {
	u = Unit{Module: m.Name, Ahead: ahead, Classpath: in.Classpath, Own: m.Jar}
	scala := false
	for _, f := range m.Files {
		text := f.Before
		if which {
			text = f.After
		}
		if text != nil {
			u.Files = append(u.Files, Source{Path: f.Path, Text: text})
			scala = scala || strings.HasSuffix(f.Path, ".scala")
		}
	}
	u.Options = in.Options(m.Name)
	if !scala {
		u.Options.Scalac, u.Options.Scala, u.Options.ScalaFlags = nil, "", nil
	} else if u.Signatures, err = signatureSources(in.Upstream, m.Name, u.Files); err != nil {
		return u, err
	}
	return u, nil
}

// finish computes what changes in the jar.
func (m *Module) finish() error {
	if news := newDiagnostics(*m); len(news) > 0 {
		return &Error{Module: m.Name, Diagnostics: news}
	}
	j, err := jar.Open(m.Jar.Path)
	if err != nil {
		return err
	}
	defer j.Close()
	m.Changes.Put = m.Patched.Classes
	for _, name := range OwnEntries(j.Names(), &m.Patched, m.Unpatched) {
		if _, stays := m.Patched.Classes[name]; !stays {
			m.Vanished = append(m.Vanished, name)
		}
	}
	m.Changes.Remove = m.Vanished
	return nil
}

// OwnEntries returns the entries of a jar that come from files: their outermost class is one
// that the files compile to. Sorted.
func OwnEntries(names []string, outputs ...*Output) []string {
	outermost := map[string]bool{}
	for _, o := range outputs {
		if o != nil {
			for name := range o.Classes {
				outermost[Outermost(name)] = true
			}
		}
	}
	var own []string
	for _, name := range names {
		if strings.HasSuffix(name, ".class") && outermost[Outermost(name)] {
			own = append(own, name)
		}
	}
	slices.Sort(own)
	return own
}

// Outermost returns the entry name of the class that a class is nested in, without .class:
// kafka/cluster/Partition for kafka/cluster/Partition$$anonfun$1.class.
func Outermost(entry string) string {
	name := strings.TrimSuffix(entry, ".class")
	dir, base := "", name
	if i := strings.LastIndexByte(name, '/'); i >= 0 {
		dir, base = name[:i+1], name[i+1:]
	}
	if i := strings.IndexByte(base[min(1, len(base)):], '$'); i >= 0 {
		base = base[:i+1]
	}
	return dir + base
}
