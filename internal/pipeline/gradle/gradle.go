// Package gradle compiles whole modules of a patched source tree with Gradle.
//
// A git checkout of Kafka is built with its own, unmodified build scripts. A tree made from Maven's sources jars has no
// build scripts, so it gets a small generated build that works offline. A build script can run arbitrary code, so
// Gradle runs on a temporary copy of the tree, in the sandbox that docs/ship/security.md describes.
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

	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/source"
)

// Options configure a run of Gradle.
type Options struct {
	// Path is a Gradle executable or installation directory. If it is empty, the tree's wrapper is used. A tree without a
	// wrapper uses the first suitable Gradle on PATH or from ci/prerequisites.
	Path string
	// Install, if not nil, installs Gradle on PATH or in the cache. It is called only if the build finds no usable one.
	Install func(context.Context) error
	// SigningKey is the path of a key that Gradle must not read. If it is set and this system cannot confine Gradle,
	// the build fails with an [errkind.Refused] error before Gradle starts.
	SigningKey string
	// LogFile is the file to which Gradle's output is appended. Unless it is empty, it is kept even if the build fails.
	LogFile string
}

// Compiler runs Gradle on one source tree.
type Compiler struct {
	Options
	// Tree holds the unpatched sources.
	Tree *source.Tree
	// CacheDir is the tool's cache. It holds Gradle's downloads between runs.
	CacheDir string
	// Offline denies network access to a tree's own build. The generated build is always offline.
	Offline bool
	// UseDownloaded lets a tree without a wrapper use a Gradle that a wrapper has downloaded, if none is installed. The
	// build scripts that ran then could have changed that Gradle.
	UseDownloaded bool
	// OnTask, if not nil, is called with the path of each task that Gradle reports, such as ":core:compileScala".
	OnTask func(task string)
}

// Compile builds the modules that the patch touches and returns all their classes. No process outlives the call,
// even if ctx is canceled. If there is no Gradle that can run the build, the error wraps [ErrUnavailable].
func (c *Compiler) Compile(ctx context.Context, in compile.Inputs) (_ *compile.Result, err error) {
	log, err := openLog(c.LogFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeLog(log, err != nil)) }()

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
	run := compile.GradleRun{Version: version, Build: compile.GeneratedBuild, Unconfined: output.Unconfined}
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
			settings, _ := fs.ReadFile(c.Tree.FS, "settings.gradle") // if the file is unreadable, Gradle fails later
			if bytes.Contains(settings, []byte("storage-api")) {     // the project's name in newer Kafka versions
				name = "storage:storage-api"
			}
		}
		args = append(args, ":"+name+":classes")
	}
	return args
}

// classes returns the class files that Gradle compiled for a module, by jar entry name.
func (w *workspace) classes(module string) (map[string][]byte, error) {
	root, err := os.OpenRoot(w.dir) // os.Root keeps symbolic links left by the build from escaping w.dir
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
