package compile

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// Compile starts a [Server], compiles u and stops the server; see [Server.Compile].
func Compile(ctx context.Context, jdk toolchain.JDK, u Unit) (Output, error) {
	server, err := Start(ctx, jdk, u.Options.Scalac)
	if err != nil {
		return Output{}, err
	}
	out, err := server.Compile(ctx, u)
	_, stopErr := server.Stop()
	return out, cmp.Or(err, stopErr)
}

// Compile compiles u. The output depends only on u and the JDK. Errors in the sources are returned as an [*Error].
func (s *Server) Compile(ctx context.Context, u Unit) (out Output, err error) {
	job := compilation{server: s, unit: u}
	if job.dir, err = os.MkdirTemp(s.dir, "unit-"); err != nil {
		return Output{}, err
	}

	job.out = filepath.Join(s.dir, "out", filepath.Base(job.dir))
	if err := job.write(); err != nil {
		return Output{}, err
	}

	out.Toolchain.Javac = "javac " + s.jdk.Version
	var java []string
	for _, file := range u.Files {
		if strings.HasSuffix(file.Path, ".java") {
			java = append(java, job.source(file))
		}
	}

	if len(java) < len(u.Files) {
		if len(u.Options.Scalac) == 0 {
			return Output{}, fmt.Errorf("module %s has Scala files, but no Scala compiler is given", u.Module)
		}
		out.Toolchain.Scalac = u.Options.Scala
		if err := job.scalac(ctx, &out); err != nil {
			return Output{}, err
		}
	}

	if len(java) > 0 {
		if err := job.javac(ctx, java, &out); err != nil {
			return Output{}, err
		}
	}

	root, err := os.OpenRoot(job.out)
	if err != nil {
		return Output{}, err
	}
	defer root.Close()

	out.Classes, err = ReadClasses(root, ".")
	return out, err
}

// compilation is a unit being compiled. The sources are in dir/src and the precompiled classes in dir/ahead. The
// compilers write their classes to out.
type compilation struct {
	server *Server
	unit   Unit
	dir    string
	out    string
}

// source returns the path of s relative to the server's working directory.
func (c *compilation) source(s Source) string {
	return filepath.Base(c.dir) + "/src/" + s.Path
}

// precompiledDir returns the directory with the classes of [Unit.Precompiled].
func (c *compilation) precompiledDir() string { return filepath.Join(c.dir, "ahead") }

func (c *compilation) write() error {
	// Create the directory even if it stays empty, because javac warns about missing class path entries.
	if err := os.Mkdir(c.precompiledDir(), 0o755); err != nil {
		return err
	}

	put := func(base, name string, text []byte) error {
		if !filepath.IsLocal(filepath.FromSlash(name)) {
			return fmt.Errorf("module %s: path %q escapes the source root", c.unit.Module, name)
		}
		path := filepath.Join(c.dir, base, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		return os.WriteFile(path, text, 0o644)
	}

	for _, s := range slices.Concat(c.unit.Files, c.unit.Signatures) {
		if err := put("src", s.Path, Relocate(s.Path, s.Text)); err != nil {
			return err
		}
	}

	for name, class := range c.unit.Precompiled {
		if err := put("ahead", name, class); err != nil {
			return err
		}
	}
	return makeReadable(c.dir)
}

// makeReadable makes dir world-readable regardless of the umask. This is needed only when running as root, because the
// compilers then run as an unprivileged user.
func makeReadable(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.Chmod(path, 0o755)
		}
		return os.Chmod(path, 0o644)
	})
}

// classpath joins directories of compiled classes and jars, in that order.
func classpath(jars []string, precompiled ...string) string {
	return strings.Join(append(precompiled, jars...), string(filepath.ListSeparator))
}

func (c *compilation) scalac(ctx context.Context, out *Output) error {
	jars, err := c.server.paths(c.unit.Classpath)
	if err != nil {
		return err
	}

	withoutSources, err := c.hideSources(jars)
	if err != nil {
		return err
	}

	// scalac executes macros from its class path by default. Keep patched classes off the macro class path.
	args := []string{
		"-Ymacro-classpath", classpath(jars),
		"-classpath", classpath(withoutSources, c.precompiledDir()),
		"-d", c.out,
	}

	args = append(args, c.unit.Options.ScalaFlags...)
	// scalac reads only the signatures in Java files; javac compiles them afterwards.
	for _, s := range slices.Concat(c.unit.Files, c.unit.Signatures) {
		args = append(args, c.source(s))
	}
	return c.run(ctx, "scalac", args, out)
}

func (c *compilation) javac(ctx context.Context, files []string, out *Output) error {
	jars, err := c.server.paths(c.unit.Classpath)
	if err != nil {
		return err
	}
	args := []string{"-cp", classpath(jars, c.out, c.precompiledDir()), "-d", c.out}
	return c.run(ctx, "javac", slices.Concat(args, c.unit.Options.JavaFlags, files), out)
}

// run invokes a compiler and appends its diagnostics to out.
func (c *compilation) run(ctx context.Context, compiler string, args []string, out *Output) error {
	output, succeeded, err := c.server.run(ctx, compiler, args)
	if err != nil {
		return fmt.Errorf("compile %s: %w", c.unit.Module, err)
	}

	diagnostics, other := parseDiagnostics(strings.ReplaceAll(output, c.source(Source{}), ""))
	out.Diagnostics = append(out.Diagnostics, diagnostics...)
	failed := &Error{Module: c.unit.Module}
	for _, d := range diagnostics {
		if d.Severity == SeverityError {
			failed.Diagnostics = append(failed.Diagnostics, HunkDiagnostic{Diagnostic: d})
		}
	}

	if len(failed.Diagnostics) > 0 {
		return failed
	}
	if !succeeded {
		return fmt.Errorf("compile %s: %s failed: %s", c.unit.Module, compiler, strings.Join(other, "\n"))
	}
	if len(other) > 0 {
		return fmt.Errorf("compile %s: unexpected compiler output: %s", c.unit.Module, strings.Join(other, "\n"))
	}
	return nil
}

// ReadClasses returns the files below a compiler's output directory by jar entry name. Anything but regular files
// and directories is an error; a missing directory is [fs.ErrNotExist].
func ReadClasses(root *os.Root, dir string) (map[string][]byte, error) {
	classes := map[string][]byte{}
	err := fs.WalkDir(root.FS(), dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if !d.Type().IsRegular() {
			return fmt.Errorf("the compiler left %s, which is not a regular file", name)
		}
		classes[strings.TrimPrefix(name, dir+"/")], err = root.ReadFile(name)
		return err
	})
	return classes, err
}
