package maven

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/jvm/toolchain"
)

// timeout bounds one run of mvn.
const timeout = 30 * time.Minute

// quickJIT disables the optimizing JIT compiler, which saves a short run of mvn about a quarter of its CPU time.
const quickJIT = "-XX:TieredStopAtLevel=1"

// run runs mvn with the extension in Download.java, which downloads the artifacts of the projects in dir/pom.xml. Use
// [readResolved] to read the result.
//
// mvn runs in the user's working directory and without -f, so that .mvn and relative paths resolve as they do when the
// user runs mvn. The extension then switches to dir/pom.xml.
func run(ctx context.Context, dir string, line func(string), args ...string) error {
	mvn, err := command(dir)
	if err != nil {
		return err
	}
	if err := compileExtension(ctx, mvn, dir); err != nil {
		return err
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
		return toolchain.Command{}, fmt.Errorf("mvn is not on PATH (%w): install Maven 3.6 or later (on Debian: "+
			"apt-get install maven), or use --offline with a populated cache", err)
	}
	base, err := safeBaseDir(dir)
	if err != nil {
		return toolchain.Command{}, err
	}
	env := append(environment(), "MAVEN_BASEDIR="+base, projectVariable+"="+dir)
	return toolchain.Command{Path: path, Env: env, Timeout: timeout}, nil
}

// environment returns the environment for mvn. The user's JVM options take precedence over the options added here.
func environment() []string {
	env := append(os.Environ(), "MAVEN_OPTS="+quickJIT+" "+os.Getenv("MAVEN_OPTS"))

	// Set user.home so that mvn finds the settings in $HOME. By default Java takes the home directory from the passwd
	// entry, which a user in a CI container often lacks.
	home := os.Getenv("HOME")
	if _, err := os.Stat(filepath.Join(home, ".m2", "settings.xml")); err != nil || !filepath.IsAbs(home) {
		return env
	}

	// Unlike MAVEN_OPTS, this variable can quote a path with spaces.
	return append(env, `JAVA_TOOL_OPTIONS="-Duser.home=`+home+`" `+os.Getenv("JAVA_TOOL_OPTIONS"))
}

// fetchFiles downloads files without their dependencies, and returns the paths in the same order. fresh selects an
// empty local repository in dir, to bypass corrupt files in the user's local repository.
func fetchFiles(ctx context.Context, dir string, files []Coordinates, fresh bool, line func(string)) ([]string, error) {
	if err := errors.Join(writePOM(dir, newProject("inputs")), writeWanted(dir, files)); err != nil {
		return nil, err
	}

	var args []string
	if fresh {
		args = append(args, "-Dmaven.repo.local="+filepath.Join(dir, "repository"))
	}
	if err := run(ctx, dir, line, args...); err != nil {
		return nil, err
	}

	_, paths, err := readResolved(dir)
	if err == nil && len(paths) != len(files) {
		return nil, fmt.Errorf("mvn succeeded, but resolved %d files instead of %d", len(paths), len(files))
	}
	return paths, err
}
