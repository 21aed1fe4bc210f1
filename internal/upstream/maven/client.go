package maven

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
	"golang.org/x/sys/unix"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/cache"
)

// timeout bounds one run of mvn.
const timeout = 30 * time.Minute

// silenceLimit is how long a repository may send nothing. Maven's default is 30 minutes. Tests change it.
var silenceLimit = time.Minute

// quickJIT disables the optimizing JIT compiler, which saves a short run of mvn about a quarter of its CPU time.
const quickJIT = "-XX:TieredStopAtLevel=1"

// run runs mvn with the extension in Download.java, which downloads the artifacts of the projects in dir/pom.xml. Use
// [readResolved] to read the result.
//
// mvn runs in the user's working directory and without -f, so that .mvn and relative paths resolve as they do when the
// user runs mvn. The extension then switches to dir/pom.xml.
func (r *Resolver) run(ctx context.Context, dir string, line func(string), args ...string) error {
	mvn, err := command(dir)
	if err != nil {
		return err
	}
	if r.homes.Load() == nil {
		found, err := findHomes(ctx, mvn)
		if err != nil {
			return err
		}
		r.homes.Store(&found)
	}
	home := *r.homes.Load()
	if err := compileExtension(ctx, home, dir); err != nil {
		return err
	}
	safeHome, err := withoutExtensions(home.user, ".m2", filepath.Join(dir, "home"))
	if err != nil {
		return err
	}
	if safeHome != home.user { // this variable overrides all other options of the JVM
		mvn.Env = append(mvn.Env, fmt.Sprintf(`_JAVA_OPTIONS=%s "-Duser.home=%s"`, os.Getenv("_JAVA_OPTIONS"), safeHome))
	}

	unlock, err := lockRepository(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	extensions := filepath.Join(dir, extensionDir)
	if others := userOption("-Dmaven.ext.class.path"); others != "" {
		extensions += string(filepath.ListSeparator) + others
	}
	mvn.Args = slices.Concat(
		strings.Fields(os.Getenv("MAVEN_CLI_OPTS")), // GitLab's templates pass this variable to every mvn
		args,
		[]string{"-B", "-Dmaven.ext.class.path=" + extensions, placeholderGoal},
	)
	mvn.Line = line
	result, err := toolchain.Run(ctx, mvn)
	if _, exited := errors.AsType[*toolchain.ExitError](err); err != nil && !exited {
		return err
	}
	if failure := readFailure(dir); failure != nil { // with --fail-never, the exit status is 0
		return failure
	}
	if err != nil {
		return startupError(result)
	}
	return nil
}

// command returns the mvn command for the project in dir, without arguments.
func command(dir string) (toolchain.Command, error) {
	path, err := exec.LookPath("mvn")
	if err != nil {
		return toolchain.Command{}, fmt.Errorf("downloads need Maven, but mvn is not on PATH; %s",
			toolchain.MavenPackage.Advice())
	}
	if err := toolchain.CheckJavaPath(dir); err != nil {
		return toolchain.Command{}, fmt.Errorf("%w; set %s to another directory", err, cache.Variable)
	}
	base, err := safeBaseDir(dir)
	if err != nil {
		return toolchain.Command{}, err
	}
	env := append(environment(dir), "MAVEN_BASEDIR="+base, projectVariable+"="+dir)
	return toolchain.Command{Path: path, Env: env, Timeout: timeout}, nil
}

// environment returns the environment for mvn. The user's JVM options take precedence over the options added here.
func environment(scratch string) []string {
	// Unlike MAVEN_OPTS, JAVA_TOOL_OPTIONS can quote a path with spaces, and survives a typical mavenrc file. The
	// timeouts are for the HTTP clients of Maven 3.10, of 3.9 and of earlier versions.
	options := fmt.Sprintf(`"-Duser.home=%s" -Daether.transport.http.requestTimeout=%d `+
		`-Daether.connector.requestTimeout=%[2]d -Dmaven.wagon.rto=%[2]d`,
		cmp.Or(userHome(), scratch), silenceLimit.Milliseconds())

	// Docker creates .m2 as root in order to mount a settings.xml into it. The downloads are cached elsewhere anyway.
	if dirs := LocalRepositories(); len(dirs) == 1 && !isWritable(dirs[0]) {
		options += ` "-Dmaven.repo.local=` + filepath.Join(scratch, "repository") + `"`
	}
	return append(os.Environ(),
		"JAVA_TOOL_OPTIONS="+options+" "+os.Getenv("JAVA_TOOL_OPTIONS"),
		"MAVEN_OPTS="+quickJIT+" "+os.Getenv("MAVEN_OPTS"),
		toolchain.Locale,
	)
}

// userHome returns the parent directory of .m2, or "" if the user has no usable home directory.
//
// Java ignores $HOME and reads the passwd entry, which a user in a container often lacks. $HOME is therefore preferred,
// unless only the other directory has settings. Ignoring those would bypass the user's mirror.
func userHome() string {
	homes := []string{os.Getenv("HOME")}
	if account, err := user.LookupId(strconv.Itoa(os.Getuid())); err == nil {
		homes = append(homes, account.HomeDir)
	}
	return chooseHome(homes)
}

// chooseHome returns the first directory that has Maven settings, or else the first that is writable, or else "".
func chooseHome(homes []string) string {
	configured, _ := lo.Find(homes, func(home string) bool {
		return filepath.IsAbs(home) && exists(filepath.Join(home, ".m2", "settings.xml"))
	})
	writable, _ := lo.Find(homes, func(home string) bool {
		return filepath.IsAbs(home) && isWritable(filepath.Join(home, ".m2"))
	})
	return cmp.Or(configured, writable)
}

// isWritable reports whether the user can write to a path, or create it.
func isWritable(path string) bool {
	err := unix.Access(path, unix.W_OK)
	return err == nil || errors.Is(err, unix.ENOENT) && isWritable(filepath.Dir(path))
}

// fetchFiles downloads files without their dependencies, and returns the paths in the same order. fresh selects an
// empty local repository in dir, to bypass corrupt files in the user's local repository.
func (r *Resolver) fetchFiles(
	ctx context.Context, dir string, files []Coordinates, fresh bool, line func(string),
) ([]string, error) {
	if err := errors.Join(writePOM(dir, newProject("inputs")), writeWanted(dir, files)); err != nil {
		return nil, err
	}

	var args []string
	if fresh {
		args = append(args, "-Dmaven.repo.local="+filepath.Join(dir, "repository"))
	}
	if err := r.run(ctx, dir, line, args...); err != nil {
		return nil, err
	}

	_, paths, err := readResolved(dir)
	if err == nil && len(paths) != len(files) {
		return nil, fmt.Errorf("mvn succeeded, but resolved %d files instead of %d", len(paths), len(files))
	}
	return paths, err
}
