package maven

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"observer-patch/internal/jvm/toolchain"
)

// timeout bounds one run of mvn.
const timeout = 30 * time.Minute

// DownloadError reports that mvn failed.
type DownloadError struct {
	// Reason is the first error line of mvn's output.
	Reason string
	Err    error
}

// Error implements error.
func (e *DownloadError) Error() string { return "mvn: " + e.Reason }

// Unwrap returns the error of the process.
func (e *DownloadError) Unwrap() error { return e.Err }

// run downloads what the projects in dir/pom.xml ask for; see [readResolved].
func run(ctx context.Context, dir string, line func(string), args ...string) error {
	if err := compileExtension(ctx, dir); err != nil {
		return err
	}

	unlock, err := lockRepository(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	// No plugin is bound to the phase validate.
	_, err = mvn(ctx, dir, line, append(args, "-Dmaven.ext.class.path="+extensionDir, "validate")...)
	return err
}

// mvn runs in batch mode on dir/pom.xml, with the user's settings, mirrors and credentials. It creates an empty
// dir/.mvn, because mvn would otherwise load JVM options and extensions from any ancestor directory.
func mvn(ctx context.Context, dir string, line func(string), args ...string) (stdout string, err error) {
	path, err := exec.LookPath("mvn")
	if err != nil {
		return "", fmt.Errorf("mvn is not on PATH (%w): install Maven 3.6 or later (on Debian: "+
			"apt-get install maven), or use --offline with a populated cache", err)
	}
	if err := os.MkdirAll(filepath.Join(dir, ".mvn"), 0o755); err != nil {
		return "", err
	}

	r, err := toolchain.Run(ctx, toolchain.Command{
		Path:    path,
		Args:    append([]string{"-B", "-f", filepath.Join(dir, "pom.xml")}, args...),
		Dir:     dir,
		Env:     environment(),
		Timeout: timeout,
		Line:    line,
	})

	if failure, ok := errors.AsType[*toolchain.ExitError](err); ok {
		return "", &DownloadError{Reason: reason(string(r.Stdout), failure), Err: err}
	}
	return string(r.Stdout), err
}

// environment returns the environment of mvn. The user's own JVM options take precedence over those that it adds.
func environment() []string {
	// mvn ends before the optimizing JIT compiler pays off. Without it, a run takes about a quarter less CPU time.
	env := append(os.Environ(), "MAVEN_OPTS=-XX:TieredStopAtLevel=1 "+os.Getenv("MAVEN_OPTS"))

	// mvn has to read the settings in $HOME, if there are any. Java takes the home directory from the passwd entry,
	// which a user in a CI container often lacks.
	home := os.Getenv("HOME")
	if _, err := os.Stat(filepath.Join(home, ".m2", "settings.xml")); err != nil || !filepath.IsAbs(home) {
		return env
	}

	// Unlike MAVEN_OPTS, this variable can quote a path with spaces.
	return append(env, `JAVA_TOOL_OPTIONS="-Duser.home=`+home+`" `+os.Getenv("JAVA_TOOL_OPTIONS"))
}

var color = regexp.MustCompile("\x1b\\[[0-9;]*m")

// reason returns the first error line of mvn's output, without color, or the failure itself
// when mvn wrote none.
func reason(stdout string, failure error) string {
	for text := range strings.Lines(color.ReplaceAllString(stdout, "")) {
		if message, ok := strings.CutPrefix(strings.TrimSpace(text), "[ERROR] "); ok {
			return strings.TrimSpace(strings.TrimSuffix(message, "-> [Help 1]"))
		}
	}
	return failure.Error()
}

// fetchFiles downloads files without their dependencies, and returns the paths in the same order. fresh selects an
// empty local repository in dir, to bypass corrupt files in the user's.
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
