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

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/source"
)

// timeout stops a build that hangs. Upstream's build takes about five CPU minutes, and far more under emulation.
const timeout = 2 * time.Hour

// Directories of a workspace. Gradle can write only below sandboxDir.
const (
	sandboxDir  = "sandbox"
	projectDir  = sandboxDir + "/project"
	tempDir     = sandboxDir + "/tmp"
	userHomeDir = sandboxDir + "/.gradle"
)

var (
	// userSettings are copied from the user's Gradle home, so that a build script cannot change the originals.
	userSettings = []string{"gradle.properties", "init.gradle", "init.gradle.kts", "init.d"}
	// downloads are the relocatable parts of a Gradle user home. They are kept between runs.
	downloads = []string{"caches/modules-2", "wrapper/dists"}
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

	// Limit the wrapper's curl, which would otherwise wait for minutes on each attempt if a firewall drops its packets
	// or a server throttles it.
	const curlOptions = "connect-timeout = 15\nretry-max-time = 15\n"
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
		// The downloads are moved rather than shared, because concurrent builds run as different users. If the move
		// fails, Gradle downloads them again.
		_ = move(w.cachePath(name), w.path(userHomeDir, name))
	}

	w.restoreWrapperJar()
	if !w.online() {
		return nil
	}
	return w.configureProxy()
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
		for _, name := range downloads {
			if w.Tree.HasBuild && root.Rename(path.Join(userHomeDir, name), path.Base(name)) == nil {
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

// run runs a program in the sandbox.
func (w *workspace) run(ctx context.Context, program string, args ...string) (toolchain.Result, error) {
	network := toolchain.Loopback // Gradle talks to its single-use daemon over TCP
	if w.online() {
		network = toolchain.Internet
	}

	watched, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	result, err := toolchain.Run(watched, toolchain.Command{
		Path:        program,
		Args:        args,
		Dir:         w.path(projectDir),
		Env:         w.environment(),
		Timeout:     timeout,
		Log:         &watchedLog{file: w.log, abort: abort},
		Line:        w.reportTask,
		Writable:    w.path(sandboxDir),
		Reads:       []string{w.jdk.Home},
		Secrets:     w.secrets,
		Network:     network,
		Descendants: true,
	})

	if cause := context.Cause(watched); cause != nil && ctx.Err() == nil {
		return result, cause
	}
	if errors.Is(err, toolchain.ErrUnconfined) {
		return result, keyExposed(err)
	}
	if _, failed := errors.AsType[*toolchain.ExitError](err); failed {
		err = errkind.WithRemedies(w.diagnose(result), withoutGradle)
	}
	if unavailableReason(err) != "" {
		err = errkind.WithRemedies(err, source.UseMaven)
	}
	return result, err
}

func (w *workspace) reportTask(line string) {
	// Tasks that had nothing to do have a suffix, such as NO-SOURCE.
	if task, ok := strings.CutPrefix(line, "> Task "); ok && w.Progress != nil && !strings.Contains(task, " ") {
		w.Progress(task)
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
