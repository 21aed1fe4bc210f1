// Package gradle compiles whole modules of a patched source tree with Gradle.
//
// A tree with its own build, such as upstream's tag, is built by that build, unchanged. A tree made from Maven's
// sources jars gets a small generated build that works offline. A build script is arbitrary code, so Gradle runs
// on a temporary copy of the tree, in the sandbox that docs/reference/security.md describes.
package gradle

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
	"testing/fstest"

	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/source"
)

// Options configure a run of Gradle.
type Options struct {
	// Path names a Gradle launcher or installation directory. If it is empty, the tree's wrapper is used. For a
	// tree without one it is the Gradle on PATH or, failing that, the one that ci/prerequisites installed.
	Path string
	// Install, if not nil, installs Gradle on PATH or in the cache. It is called only when a build is about to need
	// one, and none is usable.
	Install func(context.Context) error
	// OnFallback, if not nil, is called with one line that says why the generated build replaces the tree's own.
	OnFallback func(reason string)
	// SigningKey is the path of a key that Gradle must not read. If it is set and this system cannot confine Gradle,
	// the build fails with an [errkind.Refused] error before Gradle starts.
	SigningKey string
	// LogFile receives all of Gradle's output. It is kept whether or not the build succeeds.
	LogFile string
	// Progress, if not nil, is called with the path of each task that Gradle reports, such as ":core:compileScala".
	Progress func(task string)
}

// Compiler is the [compile.Compiler] that runs Gradle.
type Compiler struct {
	Options
	// Tree has the unpatched sources.
	Tree *source.Tree
	// CacheDir is the tool's cache. It holds Gradle's downloads between runs.
	CacheDir string
	// Offline denies network access to a tree's own build. The generated build never has any.
	Offline bool
	// NoFallback forbids the generated build for a tree that has its own.
	NoFallback bool
}

// Compile builds the modules that the patch touches and returns all their classes. No process outlives the call,
// even if ctx is canceled. If Gradle runs and fails, the error is a [*BuildError].
//
// If the tree's own build lacks a download, or its wrapper is too old for the JDK, the generated build compiles the
// same sources.
func (c *Compiler) Compile(ctx context.Context, in compile.Inputs) (_ *compile.Result, err error) {
	log, err := createLog(c.LogFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()

	result, err := c.build(ctx, in, log)
	if ctx.Err() != nil || !c.mayFallBack(err) {
		return result, err
	}
	if c.OnFallback != nil {
		c.OnFallback(unavailableReason(err))
	}

	sources, fallbackErr := sourcesOf(c.Tree, in.Modules())
	if fallbackErr != nil {
		return result, fallbackError(err, fallbackErr)
	}

	generated := *c
	generated.Tree = sources
	result, fallbackErr = generated.build(ctx, in, log)
	return result, fallbackError(err, fallbackErr)
}

func (c *Compiler) mayFallBack(err error) bool {
	return c.Tree.HasBuild && !c.NoFallback && unavailableReason(err) != ""
}

// sourcesOf returns a tree like the one from the modules' sources jars: without build scripts, resources and tests.
func sourcesOf(tree *source.Tree, modules []string) (*source.Tree, error) {
	files := fstest.MapFS{}
	for _, module := range modules {
		err := fs.WalkDir(tree.FS, module+"/src/main", func(name string, d fs.DirEntry, err error) error {
			language := strings.TrimPrefix(path.Ext(name), ".")
			isCompiled := language == "java" || language == "scala"
			if err != nil || d.IsDir() || !isCompiled {
				return err
			}
			text, err := fs.ReadFile(tree.FS, name)
			files[name] = &fstest.MapFile{Data: text, Mode: 0o644}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the patch may add all files of a module
			return nil, err
		}
	}
	return &source.Tree{FS: files}, nil
}

// build runs Gradle once, in a workspace of its own.
func (c *Compiler) build(ctx context.Context, in compile.Inputs, log *os.File) (_ *compile.Result, err error) {
	w, err := newWorkspace(c, in.JDK, log)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.populate(ctx, in); err != nil {
		return nil, err
	}
	if err := w.hideKey(); err != nil {
		return nil, err
	}

	found, err := w.findLauncher(ctx)
	if err != nil {
		return nil, err
	}
	output, err := w.launch(ctx, found, c.arguments(in)...)
	if err != nil {
		return nil, err
	}

	version := cmp.Or(versionIn(versionLine, string(output.Stdout)), found.version)
	run := &compile.GradleRun{Version: version, Build: compile.GeneratedBuild, Unconfined: output.Unconfined}
	if c.Tree.HasBuild {
		run.Build = compile.TreeBuild
	}
	result := &compile.Result{Gradle: run}
	for _, name := range in.Modules() {
		classes, err := w.classes(name)
		if err != nil {
			return nil, fmt.Errorf("read Gradle's output for module %s: %w", name, err)
		}
		result.Modules = append(result.Modules, compile.Module{Name: name, Patched: compile.Output{Classes: classes}})
	}
	return result, nil
}

func (c *Compiler) online() bool { return c.Tree.HasBuild && !c.Offline }

func (c *Compiler) arguments(in compile.Inputs) []string {
	args := []string{
		"--no-daemon", "--no-build-cache", "--no-configuration-cache", "--no-scan", "--no-watch-fs", "--rerun-tasks",
		"--console=plain", "--show-version",
		"-Dorg.gradle.java.home=" + in.JDK.Home,
		"-PscalaVersion=" + in.Scala,
	}

	if !c.online() {
		args = append(args, "--offline")
	}

	for _, name := range projectPaths(in.Modules()) {
		if name == "storage:api" && c.Tree.HasBuild {
			settings, _ := fs.ReadFile(c.Tree.FS, "settings.gradle") // Gradle reports it if the file is unreadable
			if bytes.Contains(settings, []byte("storage-api")) {     // newer releases rename the project
				name = "storage:storage-api"
			}
		}
		args = append(args, ":"+name+":classes")
	}
	return args
}

// classes returns the class files that Gradle compiled for a module, by jar entry name.
func (w *workspace) classes(module string) (map[string][]byte, error) {
	root, err := os.OpenRoot(w.dir) // the build may have left symbolic links
	if err != nil {
		return nil, err
	}
	defer root.Close()

	classes := map[string][]byte{}
	for _, language := range []string{"java", "scala"} {
		found, err := compile.ReadClasses(root, path.Join(projectDir, module, "build/classes", language, "main"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		maps.Copy(classes, found)
	}

	maps.DeleteFunc(classes, func(name string, _ []byte) bool { return !strings.HasSuffix(name, ".class") })
	return classes, nil
}
