// Package gradle compiles whole modules of a patched source tree with Gradle.
//
// A tree with its own build, such as upstream's tag, is built by that build, unchanged. A tree made from Maven's
// sources jars gets a small generated build that works offline. A build script is arbitrary code, so Gradle runs
// on a temporary copy of the tree, in the sandbox that docs/security.md describes.
package gradle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/Masterminds/semver/v3"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/source"
)

// Options configure a run of Gradle.
type Options struct {
	// Path names a Gradle launcher or installation directory. If it is empty, the tree's wrapper is used. For a
	// tree without one it is the Gradle on PATH or, failing that, the one that 'make kafka' installed.
	Path string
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
}

// Compile builds the modules that the patch touches and returns all their classes. No process outlives the call,
// even if ctx is canceled. If Gradle runs and fails, the error is a [*BuildError].
func (c *Compiler) Compile(ctx context.Context, in compile.Inputs) (_ *compile.Result, err error) {
	launchers, err := c.launchers()
	if err != nil {
		return nil, err
	}
	w, err := newWorkspace(c, in.JDK)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.populate(ctx, in); err != nil {
		return nil, err
	}
	launcher, version, err := w.firstUsable(ctx, launchers)
	if err != nil {
		return nil, err
	}
	output, err := w.run(ctx, launcher, c.arguments(in)...)
	if err != nil {
		return nil, err
	}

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
		"--console=plain",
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

const (
	wrapper      = "./gradlew"
	howToInstall = "run 'make gradle' to install one, name one with --gradle, " +
		"or use 'observer-patch build', which gives the same jars without Gradle"
)

// Launcher returns the command with which a user would run Gradle in the tree.
func (c *Compiler) Launcher() string {
	launchers, err := c.launchers()
	if err != nil {
		return "gradle"
	}
	return launchers[len(launchers)-1] // ours is installed only if the one on PATH is too old
}

// launchers returns the candidates in order of preference.
func (c *Compiler) launchers() ([]string, error) {
	if c.Path != "" {
		found := executables(c.Path, filepath.Join(c.Path, "bin", "gradle"))
		if len(found) == 0 {
			return nil, errkind.Invalid.Errorf(
				"--gradle %s: not found; expected the gradle executable or a directory with bin/gradle", c.Path)
		}
		return found[:1], nil
	}
	if _, err := fs.Stat(c.Tree.FS, path.Clean(wrapper)); err == nil && c.Tree.HasBuild {
		return []string{wrapper}, nil
	}
	found := executables("gradle", filepath.Join(c.CacheDir, "tools", "gradle", "bin", "gradle"))
	if len(found) == 0 {
		return nil, errors.New("no Gradle on PATH, and the sources have no wrapper; " + howToInstall)
	}
	return found, nil
}

// executables returns the absolute paths of those names that can be executed.
func executables(names ...string) (found []string) {
	for _, name := range names {
		file, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		if absolute, err := filepath.Abs(file); err == nil {
			found = append(found, absolute)
		}
	}
	return found
}

// firstUsable returns the first launcher that is recent enough for the JDK, as a path that the sandbox can
// execute, and its version. If there is none, it returns the error of the first.
func (w *workspace) firstUsable(ctx context.Context, launchers []string) (staged, version string, err error) {
	var errs []error
	for _, launcher := range launchers {
		if staged, err = w.stage(launcher); err != nil {
			return "", "", err
		}
		output, err := w.run(ctx, staged, "--version")
		if err == nil {
			version, err = checkVersion(launcher, output.Stdout, w.jdk.Major)
		}
		if err == nil || ctx.Err() != nil {
			return staged, version, err
		}
		errs = append(errs, err)
	}
	return "", "", errs[0]
}

var versionLine = regexp.MustCompile(`(?m)^Gradle (\d[\w.+-]*)\s*$`)

// checkVersion returns the version in the output of 'gradle --version', or an error if it is too old for the JDK.
func checkVersion(launcher string, output []byte, jdk int) (string, error) {
	var text string
	if m := versionLine.FindSubmatch(output); m != nil {
		text = string(m[1])
	}
	version, err := semver.NewVersion(text)
	if err != nil {
		return "", fmt.Errorf("'%s --version' printed no Gradle version; %s", launcher, howToInstall)
	}
	oldest := oldestFor(jdk)
	if !version.LessThan(semver.MustParse(oldest)) {
		return text, nil
	}
	next := howToInstall
	if launcher == wrapper {
		next = "name an older JDK with --jdk, or build Maven's sources with --source maven"
	}
	return "", fmt.Errorf("%s is Gradle %s, which is too old: JDK %d needs %s or newer; %s",
		launcher, text, jdk, oldest, next)
}

// oldestFor returns the oldest Gradle that we accept on a JDK, following Gradle's compatibility matrix.
func oldestFor(jdk int) string {
	switch {
	case jdk >= 25:
		return "9.1"
	case jdk >= 21:
		return "8.5"
	}
	return "8.0"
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
