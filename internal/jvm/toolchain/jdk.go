// Package toolchain locates JDKs and runs subprocesses, each in its own process group, with bounded output and an
// optional timeout and sandbox. A command that runs in the sandbox is called confined.
package toolchain

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/dustin/go-humanize/english"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
)

// JDK is an installed Java development kit.
type JDK struct {
	// Home is the directory that contains bin/javac, without symbolic links.
	Home string
	// Version is the property java.version, e.g. 17.0.15.
	Version string
	// Major is the major version, such as 17. For Java 1.8 it is 8.
	Major int
	// Vendor is the property java.vendor. It may be empty.
	Vendor string
	// Supported is false if the JDK was accepted only because of [JDKRequirement.AnyVersion].
	Supported bool
}

// Tool returns the path of a JDK binary, such as "javac".
func (j JDK) Tool(name string) string { return filepath.Join(j.Home, "bin", name) }

// String returns "JDK <version> <vendor> in <home>".
func (j JDK) String() string {
	return strings.TrimSpace(fmt.Sprintf("JDK %s %s", j.Version, j.Vendor)) + " in " + j.Home
}

// supportedJDKs lists the JDKs that build Kafka, oldest first, each with the Scala compilers that work on it.
var supportedJDKs = []struct {
	major  int
	scalac string
}{
	{major: 17, scalac: "*"},
	{major: 21, scalac: "~2.12.18 || >=2.13.11"},
	{major: 25, scalac: "~2.12.21 || >=2.13.17"},
}

// OldestScalac is the oldest Scala compiler in versions.lock. A JDK that can run it can build every Kafka version.
const OldestScalac = "2.12.18"

// JDKRequirement describes which JDK FindJDK looks for. The zero value accepts JDK 17, 21 and 25.
type JDKRequirement struct {
	// Oldest is the lowest acceptable major version.
	Oldest int
	// Scalac is the version of the Scala compiler that must work on the JDK, e.g. 2.13.16. It is empty if no Scala is
	// compiled.
	Scalac string
	// Recorded is the JDK version with which a bundle, image or tarball was built, e.g. 21.0.4. If set, only that major
	// version is accepted, even with AnyVersion, because a different javac generates different bytes from the same
	// sources.
	Recorded string
	// Preferred is a major version to choose over the others, if it is installed and acceptable. Builds with extra
	// patches prefer the JDK that compiled upstream's jars.
	Preferred int
	// Suits, if not nil, is an additional preference, for example for versions on which Gradle runs. It is ignored if it
	// returns false for every acceptable JDK. It takes precedence over Preferred.
	Suits func(major int) bool
	// Home is the directory given by --jdk; if set, it is the only candidate.
	Home string
	// AnyVersion (--any-jdk) accepts an unsupported JDK if no candidate is supported.
	AnyVersion bool
}

// Majors returns the supported major versions that satisfy Oldest and Scalac, in ascending order.
func (w JDKRequirement) Majors() ([]int, error) {
	var majors []int
	for _, jdk := range supportedJDKs {
		works := true
		if w.Scalac != "" {
			scalac, versionErr := semver.NewVersion(w.Scalac)
			compatible, constraintErr := semver.NewConstraint(jdk.scalac)
			if err := cmp.Or(versionErr, constraintErr); err != nil {
				return nil, fmt.Errorf("scalac version %q: %w", w.Scalac, err)
			}
			works = compatible.Check(scalac)
		}

		if works && jdk.major >= w.Oldest {
			majors = append(majors, jdk.major)
		}
	}

	if len(majors) == 0 {
		return nil, fmt.Errorf("no supported JDK >= %d can run scalac %s; check versions.lock", w.Oldest, w.Scalac)
	}
	return majors, nil
}

// FindJDK returns the JDK in want.Home, or else the first suitable one in JAVA_HOME, PATH and the usual directories, or
// else the JDK that mvn uses. The error lists the JDKs found and required; it is [errkind.Invalid] if want.Home is
// unsuitable.
func FindJDK(want JDKRequirement) (JDK, error) {
	const macOS = "/Library/Java/JavaVirtualMachines/*/Contents/Home"
	home := os.Getenv("HOME")
	return findJDK(want, []string{
		"/usr/lib/jvm/*", "/usr/java/*", "/opt/java/*", "/opt/jdk*",
		macOS, home + macOS,
		cmp.Or(os.Getenv("HOMEBREW_PREFIX"), "/opt/homebrew") + "/opt/openjdk*", "/usr/local/opt/openjdk*",
		home + "/.sdkman/candidates/java/*", home + "/.jdks/*",
	})
}

func findJDK(want JDKRequirement, patterns []string) (JDK, error) {
	majors, err := want.Majors()
	if err != nil {
		return JDK{}, err
	}

	required := majors
	if want.Recorded != "" {
		major, err := majorOf(want.Recorded)
		if err != nil {
			return JDK{}, errkind.Integrity.Errorf("the recorded JDK %w", err)
		}
		if !slices.Contains(majors, major) && !want.AnyVersion {
			return JDK{}, errkind.WithRemedies(fmt.Errorf(
				"the jars were built with JDK %d, but this Kafka version supports JDK %s", major, alternatives(majors)), anyJDK)
		}
		required = []int{major}
	}

	jdks, found, err := installedJDKs(want.Home, patterns, required)
	if err != nil {
		return JDK{}, err
	}

	suitable := lo.Filter(jdks, func(j JDK, _ int) bool {
		return want.Suits != nil && want.Suits(j.Major) && slices.Contains(required, j.Major)
	})

	if len(suitable) > 0 {
		jdks = suitable
	}

	hasPreferred := slices.ContainsFunc(jdks, func(j JDK) bool { return j.Major == want.Preferred })
	if hasPreferred && slices.Contains(required, want.Preferred) {
		required = []int{want.Preferred}
	}

	for _, jdk := range jdks {
		if slices.Contains(required, jdk.Major) {
			jdk.Supported = slices.Contains(majors, jdk.Major)
			return jdk, nil
		}
	}

	if want.AnyVersion && want.Recorded == "" && len(jdks) > 0 {
		return jdks[0], nil
	}
	return JDK{}, want.notFoundError(required, found, len(jdks) > 0)
}

var (
	otherJDK = errkind.Remedy{Purpose: "select a JDK in another directory", Flag: "--jdk DIR"}
	anyJDK   = errkind.Remedy{Purpose: "try an unsupported JDK", Flag: "--any-jdk"}
)

// notFoundError explains that none of the JDKs found has a required major version.
func (w JDKRequirement) notFoundError(required []int, found string, others bool) error {
	need := "JDK " + alternatives(required) + " is required"
	switch {
	case w.Recorded != "":
		need += " to verify these jars, which were built with it"
	case w.Scalac != "":
		need += " for this Kafka version (scalac " + w.Scalac + ")"
	}

	next := jdkPackage(required).Advice()
	err := fmt.Errorf("%s, but JAVA_HOME, PATH and the usual directories contain %s; %s", need, found, next)
	if w.Home != "" {
		err = errkind.Invalid.Errorf("%s, but --jdk is %s; %s", need, found, next)
	}
	if others && w.Recorded == "" {
		return errkind.WithRemedies(err, otherJDK, anyJDK)
	}
	return errkind.WithRemedies(err, otherJDK)
}

// alternatives formats one or more numbers as "17, 21 or 25".
func alternatives(numbers []int) string {
	return english.WordSeries(lo.Map(numbers, func(n, _ int) string { return strconv.Itoa(n) }), "or")
}

// installedJDKs returns the JDK in home or, if home is empty, all JDKs that it can find. found describes them for error
// messages, and includes broken installations.
func installedJDKs(home string, patterns []string, required []int) (jdks []JDK, found string, err error) {
	if home != "" {
		if _, err := os.Stat(home + "/Contents/Home"); err == nil { // a macOS bundle
			home += "/Contents/Home"
		}
		jdk, err := identifyJDK(JDK{Home: home}.Tool("javac"))
		if err != nil {
			return nil, "", errkind.Invalid.Errorf("--jdk: %w", err)
		}
		return []JDK{jdk}, jdk.String(), nil
	}

	var seen []string
	for _, javac := range compilers(patterns) {
		jdk, err := identifyJDK(javac)
		if err != nil {
			seen = append(seen, err.Error())
			continue
		}
		jdks = append(jdks, jdk)
		seen = append(seen, jdk.String())
	}

	// A wrapper script or a mavenrc file can give mvn a JDK of its own. Asking takes a second, so it is the last resort.
	if !slices.ContainsFunc(jdks, func(j JDK) bool { return slices.Contains(required, j.Major) }) {
		if jdk, err := askJVM("mvn", "--version"); err == nil {
			jdks = append(jdks, jdk)
			seen = append(seen, jdk.String())
		}
	}
	return jdks, cmp.Or(strings.Join(lo.Uniq(seen), ", "), "no JDK"), nil
}

// compilers returns the paths of javac in the order in which they are tried.
func compilers(patterns []string) (paths []string) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		paths = append(paths, JDK{Home: home}.Tool("javac"))
	}
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if javac, err := exec.LookPath(filepath.Join(dir, "javac")); err == nil && filepath.IsAbs(dir) {
			paths = append(paths, javac)
		}
	}
	for _, pattern := range patterns {
		matches, _ := filepath.Glob(JDK{Home: pattern}.Tool("javac")) // a malformed pattern matches nothing
		paths = append(paths, matches...)
	}
	return lo.Uniq(paths)
}

// identifyJDK returns the JDK that a javac command runs. The command may be a link into the JDK, as with Homebrew, or a
// program that selects a JDK, as with macOS and version managers.
func identifyJDK(javac string) (JDK, error) {
	javac, err := filepath.Abs(javac)
	if err != nil {
		return JDK{}, err
	}
	resolved, err := filepath.EvalSymlinks(javac)
	if err != nil {
		return JDK{}, fmt.Errorf("%s is not a JDK: expected bin/javac: %w", filepath.Dir(filepath.Dir(javac)), err)
	}

	home := filepath.Dir(filepath.Dir(resolved))
	release := filepath.Join(home, "release")
	text, err := os.ReadFile(release)
	if err != nil {
		return askJVM(javac, "-J"+showProperties, "-version")
	}

	jdk := JDK{Home: home, Version: property(text, "JAVA_VERSION"), Vendor: property(text, "IMPLEMENTOR")}
	if jdk.Major, err = majorOf(jdk.Version); err != nil {
		return JDK{}, fmt.Errorf("%s: JAVA_VERSION %w", release, err)
	}
	return jdk, nil
}

// showProperties makes the launcher of a JVM print the system properties to standard error.
const showProperties = "-XshowSettings:properties"

// askJVM runs a program that starts a JVM, and returns the JDK to which that JVM belongs.
func askJVM(program string, args ...string) (JDK, error) {
	env := append(os.Environ(), "JDK_JAVA_OPTIONS="+showProperties)
	// The error is dropped, because it would quote the properties, which may include passwords.
	result, _ := Run(context.Background(), Command{Path: program, Args: args, Env: env, Timeout: time.Minute})
	output := slices.Concat(result.Stderr, result.Stdout)

	jdk := JDK{
		Home:    property(output, "java.home"),
		Version: property(output, "java.version"),
		Vendor:  property(output, "java.vendor"),
	}
	major, versionErr := majorOf(jdk.Version)
	if _, err := os.Stat(jdk.Tool("javac")); err != nil || versionErr != nil {
		return JDK{}, fmt.Errorf("%s does not start a JDK", program)
	}
	jdk.Major = major
	return jdk, nil
}

// majorOf returns 17 for 17.0.15, and 8 for 1.8.0_412.
func majorOf(version string) (int, error) {
	number := strings.TrimPrefix(version, "1.")
	if i := strings.IndexFunc(number, func(r rune) bool { return r < '0' || r > '9' }); i >= 0 {
		number = number[:i]
	}
	major, err := strconv.Atoi(number)
	if err != nil {
		return 0, fmt.Errorf("%q: expected a version such as 17.0.15", version)
	}
	return major, nil
}

// property returns a value from a release file or from the output of [showProperties], or "" if it is missing.
func property(text []byte, name string) string {
	match := regexp.MustCompile(`(?m)^ *` + regexp.QuoteMeta(name) + ` ?=(.*)`).FindSubmatch(text)
	if match == nil {
		return ""
	}
	return strings.Trim(strings.TrimSpace(string(match[1])), `"`)
}
