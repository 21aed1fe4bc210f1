package gradle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/stall"
)

// timeout stops a build that hangs. Upstream's build takes about five CPU minutes, and far more under emulation. A
// single task can be silent for most of that time.
const timeout = 2 * time.Hour

// startupSilence is how long a launcher may print nothing before Gradle has started. A wrapper prints a dot for each
// megabyte that it downloads. Tests shorten it.
var startupSilence = time.Minute

// curlOptions apply to the curl with which Kafka's wrapper script downloads its jar, in up to three attempts. They make
// curl report an HTTP error instead of saving the error page, and end each attempt after about ten seconds.
const curlOptions = "fail\nconnect-timeout = 10\nspeed-time = 10\nretry-max-time = 1\n"

// Directories of a workspace. Gradle can write only below sandboxDir.
const (
	sandboxDir  = "sandbox"
	projectDir  = sandboxDir + "/project"
	tempDir     = sandboxDir + "/tmp"
	userHomeDir = sandboxDir + "/.gradle"
)

// distributions is the directory of a Gradle user home into which a wrapper downloads Gradle.
const distributions = "wrapper/dists"

var (
	// userSettings are copied from the user's Gradle home, so that a build script cannot change the originals.
	userSettings = []string{"gradle.properties", "init.gradle", "init.gradle.kts", "init.d"}
	// downloads are the relocatable parts of a Gradle user home. They are kept between runs.
	downloads = []string{"caches/modules-2", distributions}
	// userVariable matches the environment variables that are passed to the source tree's own build. All others are
	// withheld, because they may contain CI tokens or cloud credentials.
	userVariable = regexp.MustCompile(
		`^((?i:(https?|all|no)_proxy)|GRADLE_\w+|ORG_GRADLE_\w+|JAVA_OPTS|SSL_CERT_\w+|CURL_CA_BUNDLE)=`)
)

// userHome returns the user's own Gradle home.
func userHome() string {
	return cmp.Or(os.Getenv("GRADLE_USER_HOME"), filepath.Join(os.Getenv("HOME"), ".gradle"))
}

// workspace is the temporary directory of one build.
type workspace struct {
	*Compiler
	jdk toolchain.JDK
	dir string
	log io.Writer
	// noexec is set if nothing in dir can be executed, or loaded as a native library.
	noexec bool
	// secrets is the value of [toolchain.Command.Secrets].
	secrets []string
	// borrowed lists the downloads that close returns to the cache.
	borrowed []string
}

func newWorkspace(c *Compiler, jdk toolchain.JDK, log io.Writer) (*workspace, error) {
	dir, err := toolchain.MkdirTemp("observer-patch-gradle-")
	if err != nil {
		return nil, err
	}
	probe := filepath.Join(dir, "executable")
	if err := os.WriteFile(probe, nil, 0o700); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &workspace{Compiler: c, jdk: jdk, dir: dir, log: log, noexec: unix.Access(probe, unix.X_OK) != nil}, nil
}

func (w *workspace) path(elem ...string) string { return filepath.Join(w.dir, filepath.Join(elem...)) }

func (w *workspace) cachePath(download string) string {
	return filepath.Join(w.CacheDir, "gradle", path.Base(download))
}

func (w *workspace) mkdirs(dirs ...string) (err error) {
	for _, dir := range dirs {
		err = cmp.Or(err, os.MkdirAll(w.path(dir), 0o700)) // the settings may hold credentials
	}
	return err
}

// populate writes the project and, for a tree's own build, the user's settings and earlier downloads.
func (w *workspace) populate(ctx context.Context, in compile.Inputs) error {
	if err := w.mkdirs(tempDir, userHomeDir); err != nil {
		return err
	}

	if err := WriteProject(ctx, w.Tree, in, w.path(projectDir)); err != nil || !w.Tree.HasBuild {
		return err
	}

	if err := os.WriteFile(w.path(sandboxDir, ".curlrc"), []byte(curlOptions), 0o644); err != nil {
		return err
	}

	for _, name := range userSettings {
		err := toolchain.CopyTree(filepath.Join(userHome(), name), w.path(userHomeDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read Gradle settings: %w", err)
		}
	}

	for _, name := range downloads {
		w.borrow(name)
	}

	w.restoreWrapperJar()
	if !w.online() {
		return nil
	}
	return w.configureProxy()
}

// borrow moves one of the downloads from the cache into the workspace. Downloads are moved rather than shared, because
// concurrent builds run as different users. If the move fails, the workspace simply lacks the download.
func (w *workspace) borrow(download string) {
	w.borrowed = append(w.borrowed, download)
	_ = move(w.cachePath(download), w.path(userHomeDir, download))
}

// close moves Gradle's downloads back to the cache on a best-effort basis, and removes the workspace.
func (w *workspace) close() error {
	if root, err := os.OpenRoot(w.dir); err == nil {
		defer root.Close()
		// Make the directories writable, because the build may have left some read-only. If that fails, RemoveAll reports the
		// error.
		_ = fs.WalkDir(root.FS(), sandboxDir, func(name string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				_ = root.Chmod(name, 0o700)
			}
			return nil
		})

		w.saveWrapperJar(root)
		for _, name := range w.borrowed {
			// A failed download must not take the place of one that a concurrent build is about to return.
			isFailed := name == distributions && len(unpacked(os.DirFS(w.path(userHomeDir, name)))) == 0
			if !isFailed && root.Rename(path.Join(userHomeDir, name), path.Base(name)) == nil {
				_ = move(w.path(path.Base(name)), w.cachePath(name))
			}
		}
	}
	return os.RemoveAll(w.dir)
}

// move renames a directory, or copies it between file systems. It follows no symbolic links, and the destination
// appears atomically.
func move(from, to string) error {
	if info, err := os.Lstat(from); err != nil || !info.IsDir() {
		return cmp.Or(err, error(syscall.ENOTDIR))
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if err := os.Rename(from, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}

	tmp, err := os.MkdirTemp(filepath.Dir(to), ".move-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)

	if err := os.CopyFS(tmp, os.DirFS(from)); err != nil {
		return err
	}
	if err := os.Rename(tmp, to); err != nil {
		return err
	}
	return os.RemoveAll(from)
}

// run runs a program in the sandbox. If the program fails, is killed or hangs, the error is a [*BuildError].
func (w *workspace) run(ctx context.Context, program string, args ...string) (toolchain.Result, error) {
	network := toolchain.Loopback // Gradle talks to its single-use daemon over TCP
	if w.online() {
		network = toolchain.Internet
	}

	logged, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	watched, startup := stall.Watch(logged, startupSilence)
	defer startup.Stop()
	result, err := toolchain.Run(watched, toolchain.Command{
		Path:    program,
		Args:    args,
		Dir:     w.path(projectDir),
		Env:     w.environment(),
		Timeout: timeout,
		Log:     io.MultiWriter(startup, abortingLog{file: w.log, abort: abort}),
		Line: func(line string) {
			if versionLine.MatchString(line) {
				startup.Disarm()
			}
			w.reportTask(line)
		},
		Writable:    w.path(sandboxDir),
		Reads:       []string{w.jdk.Home},
		Secrets:     w.secrets,
		Network:     network,
		Descendants: true,
	})

	failure := &BuildError{LogFile: w.LogFile, advice: w.sandboxAdvice(string(result.Stdout) + string(result.Stderr))}
	_, exited := errors.AsType[*toolchain.ExitError](err)
	switch {
	case logged.Err() != nil:
		return result, context.Cause(logged)
	case errors.Is(err, toolchain.ErrUnconfined):
		return result, keyExposed(err)
	case watched.Err() != nil:
		failure.Cause = fmt.Sprintf("Gradle did not start, and %s printed nothing for %.0f s",
			filepath.Base(w.Launcher()), startupSilence.Seconds())
	case exited:
		failure.Cause = causeOf(result)
	default:
		return result, err
	}
	return result, failure
}

func (w *workspace) reportTask(line string) {
	// Tasks that had nothing to do have a suffix, such as NO-SOURCE.
	if task, ok := strings.CutPrefix(line, "> Task "); ok && w.OnTask != nil && !strings.Contains(task, " ") {
		w.OnTask(task)
	}
}

// environment returns Gradle's environment. Of two entries with the same name, the later one wins.
func (w *workspace) environment() []string {
	env := toolchain.CompilerEnv()
	jvmOptions := fmt.Sprintf(`-XX:-UsePerfData "-Djava.io.tmpdir=%s" "-Duser.home=%s"`,
		w.path(tempDir), w.path(sandboxDir))
	if w.noexec {
		// Gradle and Zinc would unpack native libraries into the workspace, where they cannot be loaded.
		jvmOptions += " -Dorg.gradle.native=false -Dsbt.io.jdktimestamps=true"
	}

	// Disable the optimizing JIT in Gradle's client JVM. The client only relays the daemon's output, and its JIT would
	// take CPU time from the compilers.
	env = append(env, "GRADLE_OPTS=-XX:TieredStopAtLevel=1")
	if w.Tree.HasBuild {
		jvmOptions = os.Getenv("JAVA_TOOL_OPTIONS") + " " + jvmOptions
		for _, entry := range os.Environ() {
			if userVariable.MatchString(entry) {
				env = append(env, entry)
			}
		}
	}

	return append(env,
		"HOME="+w.path(sandboxDir),
		"TMPDIR="+w.path(tempDir),
		"GRADLE_USER_HOME="+w.path(userHomeDir),
		"JAVA_HOME="+w.jdk.Home,
		"JAVA_TOOL_OPTIONS="+jvmOptions,
	)
}
