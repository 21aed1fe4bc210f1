package compile

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// Inputs are the inputs of a compiler.
type Inputs struct {
	Target versions.Target
	// Tree holds the touched files before and after patching.
	Tree patch.Tree
	// Upstream is the unpatched source tree. It supplies the Java sources for joint compilation with Scala.
	Upstream fs.FS
	// Classpath lists Kafka's published jars and their transitive dependencies, in order.
	Classpath []maven.Artifact
	// ExtraClasspath lists the additional jars of Connect, Streams and the tools. Only extra patches need them.
	ExtraClasspath []maven.Artifact
	// ExtraNames lists the extra patches (the user's --with-patch files) in Tree. If there are any, Upstream must contain
	// the sources of all modules.
	ExtraNames []string
	// Order is the result of [ModuleOrder]. If it is nil, the order is that of [versions.Modules].
	Order []string
	// Scalac is the class path of the Scala compiler, and Scala is the compiler's version.
	Scalac []maven.Artifact
	Scala  string
	JDK    toolchain.JDK
	// SkipUnpatched skips compiling the unpatched files. The build then cannot be verified, and only warnings on patched
	// lines count as new.
	SkipUnpatched bool
	// ReuseUnpatched caches the unpatched output. The cache must be trusted, because a forged entry can hide a
	// difference between the sources and the published jars.
	ReuseUnpatched bool
	// Log receives debug messages. It may be nil.
	Log *slog.Logger
}

// Module is the compiler output for one Gradle module.
type Module struct {
	Name string
	// Jar is the module's published jar.
	Jar maven.Artifact
	// Files lists the patched files of this module, and the unmodified files whose bytecode an extra patch changes.
	Files []patch.File
	// Extra maps the path of a file to the names of the extra patches that touch it or may affect it.
	Extra map[string][]string
	// Whole is set if all sources of the module were compiled together.
	Whole bool
	// Unpatched and Patched are the results of compiling Files without and with the patch. Unpatched is nil if
	// [Inputs.SkipUnpatched] is set.
	Unpatched *Output
	Patched   Output
	// Changes turn the published jar into the patched one.
	Changes jar.Changes
	// Removed lists the entries of the published jar that the patched files no longer produce.
	Removed []string
}

// Direct is the compiler that runs javac and scalac on the patched files, against the published jars.
type Direct struct{}

// Compile compiles the touched files with and without the patch, and computes the changes
// to each jar. Compile errors and new warnings are returned as an [*Error]. A file outside the patchable modules is
// an [errkind.Refused] error.
func (Direct) Compile(ctx context.Context, in Inputs) (*Result, error) {
	modules, err := groupByModule(in)
	if err != nil {
		return nil, err
	}

	server, err := Start(ctx, in.JDK, in.Scalac)
	if err != nil {
		return nil, err
	}

	result := &Result{Modules: modules}
	if len(in.ExtraNames) > 0 {
		result, err = in.compileExtra(ctx, server, modules)
	} else {
		err = in.compile(ctx, server, modules)
	}

	unconfined, stopErr := server.Stop()
	if err := cmp.Or(err, stopErr); err != nil {
		return nil, err
	}

	for i := range result.Modules {
		if err := result.Modules[i].computeChanges(); err != nil {
			return nil, err
		}
	}

	result.Unconfined = unconfined
	return result, nil
}

// compile compiles each module without and with the patch. The unpatched compilations run concurrently in the
// background, while the patched compilations run in dependency order.
func (in Inputs) compile(ctx context.Context, server *Server, modules []Module) error {
	g, ctx := errgroup.WithContext(ctx)
	if !in.SkipUnpatched {
		for i := range modules {
			g.Go(func() error { return in.compileUnpatched(ctx, server, &modules[i]) })
		}
	}

	g.Go(func() error {
		precompiled := map[string][]byte{}
		for i := range modules {
			if err := in.compilePatched(ctx, server, &modules[i], precompiled); err != nil {
				return err
			}
			maps.Copy(precompiled, modules[i].Patched.Classes)
		}
		return nil
	})
	return g.Wait()
}

func (in Inputs) compileUnpatched(ctx context.Context, server *Server, m *Module) error {
	m.Unpatched = &Output{}
	u, err := in.unit(m, unpatched, nil)
	if err != nil || len(u.Files) == 0 {
		return err
	}
	in.debug("compile unpatched " + m.Name)
	run := server.Compile
	if in.ReuseUnpatched {
		run = server.compileCached
	}
	if *m.Unpatched, err = run(ctx, u); err != nil {
		return fmt.Errorf("unpatched: %w", err)
	}
	return nil
}

func (in Inputs) compilePatched(ctx context.Context, server *Server, m *Module, precompiled map[string][]byte) error {
	u, err := in.unit(m, patched, precompiled)
	if err != nil {
		return err
	}
	in.debug("compile patched " + m.Name)
	if m.Patched, err = server.Compile(ctx, u); err != nil {
		return m.attributeError(err)
	}
	return nil
}

func (in Inputs) debug(what string) {
	if in.Log != nil {
		in.Log.Debug(what)
	}
}

// CheckModules returns the error with which [Direct.Compile] would refuse the patched files. It compiles nothing.
func (in Inputs) CheckModules() error {
	_, err := groupByModule(in)
	return err
}

// groupByModule groups the patched files by module, in dependency order.
func groupByModule(in Inputs) ([]Module, error) {
	byModule := map[string][]patch.File{}
	for _, f := range in.Tree.Files {
		name, err := ModuleOf(f.Path)
		if err != nil {
			return nil, errkind.Refused.Errorf("the patch changes a file that cannot be recompiled: %w", err)
		}
		byModule[name] = append(byModule[name], f)
	}

	var modules []Module
	for _, name := range in.moduleOrder() {
		files, touched := byModule[name]
		if !touched {
			continue
		}
		lib := in.Jar(name)
		if lib.Path == "" {
			return nil, errkind.Refused.Errorf("version %s has no jar of module %s on its class path in versions.lock; "+
				"build that module with upstream's Gradle build", in.Target.Release, name)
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

// unit returns the compilation unit of a module, with or without the patch. The unpatched unit is empty if the patch
// only adds files.
func (in Inputs) unit(m *Module, withPatch bool, precompiled map[string][]byte) (u Unit, err error) {
	u = Unit{Module: m.Name, Precompiled: precompiled, Classpath: in.ClasspathOf(m.Name), ModuleJar: m.Jar}
	scala := false
	for _, f := range m.Files {
		text := f.Before
		if withPatch {
			text = f.After
		}
		if withPatch || text != nil { // a deleted file is compiled as an empty one
			u.Files = append(u.Files, Source{Path: f.Path, Text: text})
			scala = scala || isScala(f.Path)
		}
	}

	u.Options = in.Options(m.Name)
	if !scala {
		u.Options.Scalac = nil
		u.Options.Scala = ""
		u.Options.ScalaFlags = nil
		return u, nil
	}

	u.Signatures, err = signatureSources(in.Upstream, m.Name, u.Files)
	return u, err
}

// computeChanges rejects new diagnostics and computes the changes to the jar.
func (m *Module) computeChanges() error {
	if added := newDiagnostics(*m); len(added) > 0 {
		return &Error{Module: m.Name, Diagnostics: added}
	}

	j, err := jar.Open(m.Jar.Path)
	if err != nil {
		return err
	}
	defer j.Close()

	m.Changes.Put = m.Patched.Classes
	for _, name := range OwnEntries(j.Names(), &m.Patched, m.Unpatched) {
		if _, stays := m.Patched.Classes[name]; !stays {
			m.Removed = append(m.Removed, name)
		}
	}

	m.Changes.Remove = m.Removed
	return nil
}

// OwnEntries returns the class entries in names that share a top-level class with one of the outputs, sorted. Nil
// outputs are ignored.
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

// Outermost returns the top-level class of a jar entry, such as "kafka/cluster/Partition" for
// "kafka/cluster/Partition$$anonfun$1.class".
func Outermost(entry string) string {
	name := strings.TrimSuffix(entry, ".class")
	dir, base := path.Split(name)
	// A leading $ is part of the name, as in Scala's $plus.
	if i := strings.IndexByte(base[min(1, len(base)):], '$'); i >= 0 {
		base = base[:i+1]
	}
	return dir + base
}
