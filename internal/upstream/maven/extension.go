package maven

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
)

// extensionSource is a Maven extension that downloads artifacts. Maven's dependency plugin could do the same, but mvn
// would download that plugin and run it unverified, so a malicious mirror could read the user's signing key. With the
// extension, mvn runs no downloaded code.
//
//go:embed Download.java
var extensionSource []byte

// The files through which this package communicates with the extension. They are in the directory of the pom.xml.
const (
	extensionDir = "extension"
	// wantedFile has one line of the form GROUP:ARTIFACT:CLASSIFIER:EXTENSION:VERSION for each artifact.
	wantedFile = "wanted.txt"
	// resolvedFile uses the format of wantedFile, with a colon and the file's local path appended to each line.
	resolvedFile = "resolved.txt"
	// failureFile has "missing", "unreachable" or "failed" on its first line, and Maven's message on the second. Unlike
	// mvn's output, it does not depend on the user's logging options.
	failureFile = "failure.txt"
)

const (
	// projectVariable is the environment variable that gives the extension the directory of our pom.xml.
	projectVariable = "OBSERVER_PATCH_MAVEN_PROJECT"
	// placeholderGoal is replaced by the extension. If the extension is not loaded, Maven rejects this goal instead of
	// building the user's own project.
	placeholderGoal = "observer-patch-download"
)

var homeProperty = regexp.MustCompile(`(?m)^ +(maven|java|user)\.home = (.+)$`)

var baseDirProperty = regexp.MustCompile(`(?m)^ +maven\.multiModuleProjectDirectory = (.+)$`)

// homes are the directories of Maven, of the Java runtime that it uses, and of its user.
type homes struct{ maven, java, user string }

// findHomes reads the JVM's properties, because mvn may be a wrapper script, and options such as --quiet change what
// Maven prints. It returns an error if mvn would load extensions that cannot be hidden from it.
func findHomes(ctx context.Context, mvn toolchain.Command) (homes, error) {
	mvn.Args = []string{"--version"}
	mvn.Env = slices.Clone(mvn.Env)
	// Set both variables, because a mavenrc file may overwrite MAVEN_OPTS, and Java 8 ignores JDK_JAVA_OPTIONS.
	for _, name := range []string{"MAVEN_OPTS", "JDK_JAVA_OPTIONS"} {
		mvn.Env = append(mvn.Env, name+"="+quickJIT+" "+os.Getenv(name)+" -XshowSettings:properties")
	}
	result, err := toolchain.Run(ctx, mvn)

	properties := string(result.Stderr) + "\n" + string(result.Stdout)
	if match := baseDirProperty.FindStringSubmatch(properties); match != nil {
		if file := filepath.Join(match[1], ".mvn", extensionsFile); exists(file) {
			return homes{}, errkind.Refused.Errorf("this mvn would download and run the extensions in %s without "+
				"verifying them; use another working directory, and do not set MAVEN_BASEDIR in a mavenrc file", file)
		}
	}

	if err := checkVersion(mvn.Path, result.Stdout); err != nil {
		return homes{}, err
	}

	found := map[string]string{}
	for _, match := range homeProperty.FindAllStringSubmatch(properties, -1) {
		found[match[1]] = match[2]
	}
	_, exited := errors.AsType[*toolchain.ExitError](err)
	switch {
	case err != nil && !exited:
		return homes{}, err
	case found["maven"] != "": // if mvn failed, the next run reports why
		return homes{maven: found["maven"], java: found["java"], user: found["user"]}, checkInstallation(found["maven"])
	case exited && len(found) == 0: // quote the output only if it has no properties, which may hold passwords
		return homes{}, startupError(result)
	}
	return homes{}, fmt.Errorf("%s did not start a JVM with the property maven.home; "+
		"put the bin directory of Maven 3.9 first on PATH", mvn.Path)
}

// checkInstallation refuses a Maven that is set up to load extensions, as is possible from Maven 3.10.
func checkInstallation(mavenHome string) error {
	if file := filepath.Join(mavenHome, "conf", extensionsFile); exists(file) {
		return errkind.Refused.Errorf("this mvn would download and run the extensions in %s without verifying them; "+
			"put another installation of Maven first on PATH", file)
	}
	return nil
}

// oldestMaven is the oldest version that 'make test-maven' tests. Maven 4 is rejected, because it loads extensions from
// more places than [safeBaseDir] hides.
var oldestMaven = semver.MustParse("3.6.3")

// versionLine matches the output of 'mvn --version', with and without --quiet.
var versionLine = regexp.MustCompile(`(?m)^(?:Apache Maven )?(\d+\.\d+\.\d+)`)

// checkVersion returns an error if the output of 'mvn --version' shows an unsupported version.
func checkVersion(mvn string, output []byte) error {
	match := versionLine.FindSubmatch(color.ReplaceAll(output, nil))
	if match == nil {
		return nil
	}
	version, err := semver.NewVersion(string(match[1]))
	if err == nil && (version.LessThan(oldestMaven) || version.Major() != oldestMaven.Major()) {
		return fmt.Errorf("%s is Maven %s, but downloads need %s to 3.x; put the bin directory of Maven 3.9 first on PATH",
			mvn, version, oldestMaven)
	}
	return nil
}

// compileExtension compiles the extension into dir, against the libraries that mvn uses.
func compileExtension(ctx context.Context, home homes, dir string) error {
	index := filepath.Join(dir, extensionDir, "META-INF", "sisu", "javax.inject.Named")
	source := filepath.Join(dir, extensionDir, "Download.java")
	err := errors.Join(
		os.MkdirAll(filepath.Dir(index), 0o755),
		os.WriteFile(index, []byte("Download\n"), 0o644),
		os.WriteFile(source, extensionSource, 0o644),
	)
	if err != nil {
		return err
	}

	if !exists(filepath.Join(home.java, "bin", "javac")) { // Maven itself needs only a JRE
		if jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{}); err == nil {
			home.java = jdk.Home
		}
	}
	java := filepath.Join(home.java, "bin", "java")
	libraries := filepath.Join(home.maven, "lib", "*")
	args := []string{
		quickJIT, "-cp", libraries, "com.sun.tools.javac.Main", "-proc:none",
		"-source", "8", "-target", "8", // Maven silently ignores class files with a version that it does not support
		source,
	}
	env := append(os.Environ(), toolchain.Locale, "JDK_JAVAC_OPTIONS=") // the user's options can conflict with ours
	if _, err := toolchain.Run(ctx, toolchain.Command{Path: java, Args: args, Env: env}); err != nil {
		return fmt.Errorf("compile the Maven download extension: %w; set JAVA_HOME to a JDK 17", err)
	}
	return nil
}

func writeWanted(dir string, files []Coordinates) error {
	var text []byte
	for _, f := range files {
		text = fmt.Appendf(text, "%s:%s:%s:%s:%s\n", f.Group, f.Artifact, f.Classifier, f.Ext(), f.Version)
	}
	return os.WriteFile(filepath.Join(dir, wantedFile), text, 0o644)
}

// readFailure returns the error that the extension has reported in dir, or nil.
func readFailure(dir string) error {
	text, _ := os.ReadFile(filepath.Join(dir, failureFile)) // the file exists only after a failure
	kind, message, found := strings.Cut(strings.TrimSpace(string(text)), "\n")
	if !found {
		return nil
	}
	return &DownloadError{
		Reason: message, NotFound: kind == "missing", Unreachable: kind == "unreachable", Ignored: ignoredFiles(),
	}
}

// readResolved returns what mvn has downloaded for the project in dir, and the paths in the same order.
func readResolved(dir string) (files []Coordinates, paths []string, err error) {
	text, err := os.ReadFile(filepath.Join(dir, resolvedFile))
	if err != nil {
		return nil, nil, fmt.Errorf("mvn succeeded, but its list of files is missing: %w", err)
	}

	for line := range strings.Lines(string(text)) {
		field := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 6)
		if len(field) != 6 {
			return nil, nil, fmt.Errorf("mvn resolved %q; expected coordinates and a path", line)
		}

		files = append(files, Coordinates{
			Group:      field[0],
			Artifact:   field[1],
			Classifier: field[2],
			Extension:  field[3],
			Version:    field[4],
		})
		paths = append(paths, field[5])
	}
	return files, paths, nil
}
