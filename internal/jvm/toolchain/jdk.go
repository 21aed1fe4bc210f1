// Package toolchain locates JDKs and runs subprocesses, each in its own process group, with bounded output and an
// optional timeout and sandbox. A command that runs in the sandbox is called confined.
package toolchain

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/dustin/go-humanize/english"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
)

// JDK is an installed Java development kit.
type JDK struct {
	// Home is the directory that contains bin/javac and the JDK's "release" file.
	Home string
	// Version is JAVA_VERSION of the release file, e.g. 17.0.15.
	Version string
	// Major is the major version, such as 17. For Java 1.8 it is 8.
	Major int
	// Vendor is IMPLEMENTOR of the release file. It may be empty.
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

// FindJDK returns the JDK in want.Home, or else the first suitable one in JAVA_HOME, PATH and the usual
// directories. The error lists the JDKs found and required; it is [errkind.Invalid] if want.Home is unsuitable.
func FindJDK(want JDKRequirement) (JDK, error) {
	return findJDK(want, []string{
		"/usr/lib/jvm/*", "/usr/java/*", "/opt/java/*", "/opt/jdk*",
		"/Library/Java/JavaVirtualMachines/*/Contents/Home",
		filepath.Join(os.Getenv("HOME"), ".sdkman/candidates/java/*"),
		filepath.Join(os.Getenv("HOME"), ".jdks/*"),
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
			return JDK{}, fmt.Errorf("the jars were built with JDK %d, but this Kafka version supports JDK %s; "+
				"pass --any-jdk to verify them with JDK %[1]d", major, alternatives(majors))
		}
		required = []int{major}
	}

	jdks, found, err := installedJDKs(want.Home, patterns)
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

// notFoundError explains that none of the JDKs found has a required major version.
func (w JDKRequirement) notFoundError(required []int, found string, others bool) error {
	need := "JDK " + alternatives(required) + " is required"
	next := fmt.Sprintf("install it (Debian: apt-get install %s; "+
		"conda-forge: openjdk=%d) or select it with --jdk DIR", debianPackage(required), required[0])
	switch {
	case w.Recorded != "":
		need += " to verify these jars, which were built with it"
	case w.Scalac != "":
		need += " for this Kafka version (scalac " + w.Scalac + ")"
	}

	if others && w.Recorded == "" {
		next += "; --any-jdk tries an unsupported JDK"
	}
	if w.Home != "" {
		return errkind.Invalid.Errorf("%s, but --jdk is %s; %s", need, found, next)
	}
	return fmt.Errorf("%s, but JAVA_HOME, PATH and the usual directories contain %s; %s", need, found, next)
}

// debianPackage returns the name of a Debian package that provides one of the major versions. It prefers the default
// JDK package, because Debian 12 lacks JDK 21 and Debian 13 lacks JDK 17.
func debianPackage(majors []int) string {
	if lo.Every(majors, []int{17, 21}) {
		return "default-jdk-headless"
	}
	return fmt.Sprintf("openjdk-%d-jdk-headless", majors[0])
}

// alternatives formats one or more numbers as "17, 21 or 25".
func alternatives(numbers []int) string {
	return english.WordSeries(lo.Map(numbers, func(n, _ int) string { return strconv.Itoa(n) }), "or")
}

// installedJDKs returns the JDK in home or, if home is empty, all JDKs that it can find. found describes them for error
// messages, and includes broken installations.
func installedJDKs(home string, patterns []string) (jdks []JDK, found string, err error) {
	if home != "" {
		if home, err = filepath.Abs(home); err != nil {
			return nil, "", err
		}
		jdk, err := readJDK(home)
		if err != nil {
			return nil, "", errkind.Invalid.Errorf("--jdk: %w", err)
		}
		return []JDK{jdk}, jdk.String(), nil
	}

	var seen []string
	for _, home := range candidates(patterns) {
		jdk, err := readJDK(home)
		if err != nil {
			seen = append(seen, err.Error())
			continue
		}
		jdks = append(jdks, jdk)
		seen = append(seen, jdk.String())
	}
	return jdks, cmp.Or(strings.Join(seen, ", "), "no JDK"), nil
}

// candidates returns existing directories in the order they are tried, each once.
func candidates(patterns []string) []string {
	var out []string
	add := func(home string) {
		resolved, err := filepath.EvalSymlinks(home)
		if err == nil && !slices.Contains(out, resolved) {
			out = append(out, resolved)
		}
	}

	if home := os.Getenv("JAVA_HOME"); home != "" {
		add(home)
	}

	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if javac, err := filepath.EvalSymlinks(filepath.Join(dir, "javac")); err == nil {
			add(filepath.Dir(filepath.Dir(javac)))
		}
	}

	for _, p := range patterns {
		// The patterns are fixed and well formed; no match is not an error.
		homes, _ := filepath.Glob(p)
		for _, home := range homes {
			if _, err := os.Stat(filepath.Join(home, "bin", "javac")); err == nil {
				add(home)
			}
		}
	}
	return out
}

// readJDK identifies a JDK from its "release" file, which exists since JDK 7.
func readJDK(home string) (JDK, error) {
	if _, err := os.Stat(filepath.Join(home, "bin", "javac")); err != nil {
		return JDK{}, fmt.Errorf("%s is not a JDK: expected bin/javac: %w", home, err)
	}

	text, err := os.ReadFile(filepath.Join(home, "release"))
	if err != nil {
		return JDK{}, fmt.Errorf("%s is not a JDK: expected its release file: %w", home, err)
	}

	jdk := JDK{
		Home:    home,
		Version: property(string(text), "JAVA_VERSION"),
		Vendor:  property(string(text), "IMPLEMENTOR"),
	}

	if jdk.Major, err = majorOf(jdk.Version); err != nil {
		return JDK{}, fmt.Errorf("%s: JAVA_VERSION %w", filepath.Join(home, "release"), err)
	}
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

func property(text, name string) string {
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+"="); ok {
			return strings.Trim(value, `"`)
		}
	}
	return ""
}
