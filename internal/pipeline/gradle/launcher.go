package gradle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
)

const (
	wrapper           = "./gradlew"
	wrapperProperties = "gradle/wrapper/gradle-wrapper.properties"
)

// The generated build accepts Gradle from oldestGradle up to, but not including, the major version nextGradle. 'make
// test-hosts' tests both ends. The range does not apply to Kafka's own build, which may need an older Gradle.
const (
	oldestGradle = "8.9"
	nextGradle   = 10
)

// WithoutGradle is the remedy for a Gradle build that fails, or that cannot run.
var WithoutGradle = errkind.Remedy{
	Purpose: "get the same jars without Gradle",
	Flag:    "--no-gradle",
	Setting: "gradle: false",
}

var otherGradle = errkind.Remedy{Purpose: "select an installed Gradle", Flag: "--gradle PATH"}

// unusableError returns the error for a missing or unsuitable installation of Gradle.
func unusableError(reason string) error {
	err := fmt.Errorf("%w: %s; put Gradle 9 on PATH", ErrUnavailable, reason)
	return errkind.WithRemedies(err, otherGradle)
}

// launcher is a command that starts Gradle.
type launcher struct {
	path string
	// version is empty if it cannot be determined without running the command, as with a version manager's shim.
	version string
	// isDownloaded is set if path is in the sandbox, where earlier builds could have changed it.
	isDownloaded bool
}

// String names the launcher for a message.
func (l launcher) String() string {
	if l.isDownloaded {
		return "the wrapper's download"
	}
	return l.path
}

// Launcher returns the command with which a user would run Gradle in the tree.
func (c *Compiler) Launcher() string {
	launchers, _ := c.launchers() // launchers can fail only if c.Path is set
	if len(launchers) == 0 {
		return "gradle"
	}
	// Prefer the last candidate. Gradle is installed in the cache only if the Gradle on PATH is missing or too old.
	return launchers[len(launchers)-1].path
}

// Installations describes each Gradle that could run the build, by its path and its version or modification time.
func (c *Compiler) Installations() []string {
	launchers, _ := c.launchers() // Compile reports this error
	return lo.Map(launchers, func(l launcher, _ int) string {
		if info, err := os.Stat(l.path); err == nil && l.version == "" {
			return fmt.Sprintln(l.path, info.ModTime().UnixNano())
		}
		return fmt.Sprintln(l.path, l.version)
	})
}

// launchers returns the commands that could start Gradle, in order of preference. The list may be empty.
func (c *Compiler) launchers() ([]launcher, error) {
	if c.Path != "" {
		found := installed(c.Path, filepath.Join(c.Path, "bin", "gradle"))
		if len(found) == 0 {
			return nil, errkind.Invalid.Errorf(
				"--gradle %s: not found; expected the gradle executable or a directory with bin/gradle", c.Path)
		}
		return found[:1], nil
	}

	if c.usesWrapper() {
		return []launcher{c.wrapper()}, nil
	}
	return installed("gradle", filepath.Join(c.CacheDir, "tools", "gradle", "bin", "gradle")), nil
}

func (c *Compiler) wrapper() launcher {
	properties, _ := fs.ReadFile(c.Tree.FS, wrapperProperties) // if the file is unreadable, the wrapper fails later
	return launcher{path: wrapper, version: versionIn(distributionURL, string(properties))}
}

func (c *Compiler) usesWrapper() bool {
	_, err := fs.Stat(c.Tree.FS, path.Clean(wrapper))
	return err == nil && c.Tree.HasBuild && c.Path == ""
}

// installed returns a launcher for each of names that is an executable program.
func installed(names ...string) (found []launcher) {
	for _, name := range names {
		file, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		if absolute, err := filepath.Abs(file); err == nil {
			_, version := distributionOf(absolute)
			found = append(found, launcher{path: absolute, version: version})
		}
	}
	return found
}

// distributionOf returns the directory and version of the Gradle distribution whose bin directory contains file. Both
// are empty if file is not part of a distribution.
func distributionOf(file string) (home, version string) {
	resolved, err := filepath.EvalSymlinks(file)
	if err != nil {
		return "", ""
	}
	home = filepath.Dir(filepath.Dir(resolved))
	jars, _ := fs.Glob(os.DirFS(home), "lib/gradle-launcher-*.jar") // the pattern is well formed
	if len(jars) == 0 {
		return "", ""
	}
	return home, versionIn(launcherJar, jars[0])
}

// These patterns find Gradle's version in the wrapper's properties, in an installation, and in Gradle's output.
var (
	distributionURL = regexp.MustCompile(`(?m)^\s*distributionUrl\b.*/gradle-(\d[\w.+-]*)-(?:bin|all)\.zip\s*$`)
	launcherJar     = regexp.MustCompile(`gradle-launcher-(\d.*)\.jar$`)
	versionLine     = regexp.MustCompile(`(?m)^Gradle (\d[\w.+-]*)\s*$`)
)

// versionIn returns the first group of pattern in text, or "" if that is not a version.
func versionIn(pattern *regexp.Regexp, text string) string {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	if _, err := semver.NewVersion(match[1]); err != nil {
		return ""
	}
	return match[1]
}

// check returns an error if the launcher is known to be unsuitable for the build or for a major version of the JDK.
func (c *Compiler) check(l launcher, jdk int) error {
	if l.version == "" {
		return nil
	}
	version := semver.MustParse(l.version)
	isInRange := !version.LessThan(semver.MustParse(oldestGradle)) && version.Major() < nextGradle
	if !c.Tree.HasBuild && !isInRange {
		return unusableError(fmt.Sprintf("%s is Gradle %s, but the generated build needs %s to %d.x",
			l, l.version, oldestGradle, nextGradle-1))
	}

	oldest := oldestFor(jdk)
	if !version.LessThan(semver.MustParse(oldest)) {
		return nil
	}
	reason := fmt.Sprintf("%s is Gradle %s, which is too old: JDK %d needs %s or newer", l, l.version, jdk, oldest)
	if l.path == wrapper {
		return fmt.Errorf("%w: %s; install JDK 17", ErrUnavailable, reason)
	}
	return unusableError(reason)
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

// FindJDK is like [toolchain.FindJDK], but prefers a JDK that the available Gradle version supports. It does not run
// Gradle.
func (c *Compiler) FindJDK(want toolchain.JDKRequirement) (toolchain.JDK, error) {
	launchers, err := c.launchers()
	if err != nil {
		return toolchain.JDK{}, err
	}

	runsGradle := func(jdk int) bool {
		return slices.ContainsFunc(launchers, func(l launcher) bool { return c.check(l, jdk) == nil })
	}

	// Try the caller's preference first, such as the JDK that observer-patch.lock records.
	if jdk, err := toolchain.FindJDK(want); err == nil && runsGradle(jdk.Major) {
		return jdk, nil
	}

	want.Suits = runsGradle
	return toolchain.FindJDK(want)
}

// CheckInstallation returns an error that wraps [ErrUnavailable] if [Compiler.Compile] would find no usable Gradle. It
// runs only a launcher whose version is unknown, such as Homebrew's script.
func (c *Compiler) CheckInstallation(ctx context.Context, jdk toolchain.JDK) (err error) {
	if c.mayInstall() {
		return nil
	}
	if c.usesWrapper() {
		return c.check(c.wrapper(), jdk.Major)
	}

	w, err := newWorkspace(c, jdk, io.Discard)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := cmp.Or(w.mkdirs(projectDir, tempDir), w.hideKey()); err != nil {
		return err
	}

	_, err = w.findLauncher(ctx)
	return err
}

func (c *Compiler) mayInstall() bool { return c.Install != nil && c.Path == "" && !c.usesWrapper() }

// findLauncher returns the launcher that the user or the tree has selected. Without one, it tries an installed Gradle,
// a Gradle that a wrapper has downloaded, and [Options.Install], in that order.
func (w *workspace) findLauncher(ctx context.Context) (launcher, error) {
	if w.usesWrapper() {
		return w.wrapper(), w.check(w.wrapper(), w.jdk.Major)
	}

	launchers, err := w.launchers()
	if err != nil {
		return launcher{}, err
	}
	found, err := w.firstUsable(ctx, launchers)
	if errors.Is(err, ErrUnavailable) && w.UseDownloaded {
		found, err = w.firstUsable(ctx, append(w.downloaded(), launchers...))
	}
	if !errors.Is(err, ErrUnavailable) || !w.mayInstall() {
		return found, err
	}

	if err := w.Install(ctx); err != nil {
		return launcher{}, cmp.Or(ctx.Err(), fmt.Errorf("%w: its installation failed: %w", ErrUnavailable, err))
	}
	launchers, _ = w.launchers() // cannot fail without Path
	return w.firstUsable(ctx, launchers)
}

// firstUsable returns the first launcher that supports the build and the JDK. If none does, it returns the error for
// the first one.
func (w *workspace) firstUsable(ctx context.Context, launchers []launcher) (launcher, error) {
	var firstErr error
	for _, l := range launchers {
		var err error
		if l.version == "" {
			l.version, err = w.askVersion(ctx, l)
		}
		err = cmp.Or(err, w.check(l, w.jdk.Major))
		if !errors.Is(err, ErrUnavailable) {
			return l, err
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return launcher{}, cmp.Or(firstErr, unusableError("none is installed"))
}

// downloaded returns the launchers of the distributions that wrappers have downloaded in earlier builds. Their versions
// are left unknown, so that a damaged one fails when it is asked.
func (w *workspace) downloaded() (found []launcher) {
	w.borrow(distributions)
	dists := os.DirFS(w.path(userHomeDir, distributions))
	for _, dir := range unpacked(dists) {
		scripts, _ := fs.Glob(dists, dir+"/*/bin/gradle") // a malformed name matches nothing
		for _, script := range scripts {
			found = append(found, launcher{path: w.path(userHomeDir, distributions, script), isDownloaded: true})
		}
	}
	return found
}

// unpacked returns the directories in which a wrapper has marked a download as complete.
func unpacked(dists fs.FS) []string {
	markers, _ := fs.Glob(dists, "*/*/*.zip.ok") // the pattern is well formed
	return lo.Map(markers, func(marker string, _ int) string { return path.Dir(marker) })
}

func (w *workspace) askVersion(ctx context.Context, l launcher) (string, error) {
	output, err := w.launch(ctx, l, "--version")
	if failed, ok := errors.AsType[*BuildError](err); ok {
		return "", unusableError(fmt.Sprintf("%s does not start in the sandbox, which has its own HOME: %s",
			l, failed.Cause))
	}
	if err != nil {
		return "", err
	}
	version := versionIn(versionLine, string(output.Stdout))
	if version == "" {
		return "", unusableError(fmt.Sprintf("%s printed no Gradle version", l))
	}
	return version, nil
}

// launch runs a launcher in the sandbox. A distribution in a private directory, such as root's home, is first linked
// into the workspace.
func (w *workspace) launch(ctx context.Context, l launcher, args ...string) (toolchain.Result, error) {
	if l.path == wrapper {
		return w.runScript(ctx, w.path(projectDir, wrapper), args)
	}
	if l.isDownloaded {
		return w.run(ctx, "/bin/sh", append([]string{l.path}, args...)...)
	}

	home, _ := distributionOf(l.path)
	if home == "" {
		return w.run(ctx, l.path, args...)
	}

	exposed, err := toolchain.Expose(home, w.dir)
	if err != nil {
		return toolchain.Result{}, err
	}
	if exposed == home {
		return w.run(ctx, l.path, args...)
	}
	return w.runScript(ctx, filepath.Join(exposed, "bin", "gradle"), args)
}

// runScript runs a script in the workspace through its interpreter, because TMPDIR may be mounted with noexec.
func (w *workspace) runScript(ctx context.Context, script string, args []string) (toolchain.Result, error) {
	text, err := os.ReadFile(script)
	if err != nil {
		return toolchain.Result{}, err
	}

	firstLine, _, _ := strings.Cut(string(text), "\n")
	interpreter, hasShebang := strings.CutPrefix(firstLine, "#!")
	command := strings.Fields(interpreter)
	if !hasShebang || len(command) == 0 {
		command = []string{"/bin/sh"}
	}
	return w.run(ctx, command[0], slices.Concat(command[1:], []string{script}, args)...)
}
