package gradle

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// ErrUnavailable means that this machine has no Gradle that can run a build.
var ErrUnavailable = errors.New("no usable Gradle")

// BuildError reports that Gradle or its wrapper was started, and did not finish.
type BuildError struct {
	// Cause is one line, usually from the build's output.
	Cause string
	// LogFile is the path of the file with the complete output.
	LogFile string

	advice string // empty, or a line that begins with a line break
}

// Error implements error.
func (e *BuildError) Error() string {
	return fmt.Sprintf("the Gradle build failed: %s; see %s%s", e.Cause, e.LogFile, e.advice)
}

var (
	// summary matches the paragraph in which Gradle explains a failure.
	summary = regexp.MustCompile(`(?s)\* What went wrong:\n(.*?)\n\n`)
	// jvmNotice matches the line with which every JVM acknowledges JAVA_TOOL_OPTIONS.
	jvmNotice = regexp.MustCompile(`(?m)^Picked up \w+:.*$`)
)

// causeOf returns one line that says why a build has failed.
func causeOf(result toolchain.Result) string {
	if result.Code < 0 {
		return "the process was killed"
	}

	// Gradle's summary begins with what failed, and ends with the root cause.
	if match := summary.FindSubmatch(result.Stderr); match != nil {
		lines := strings.Split(string(match[1]), "\n")
		ends := slices.Compact([]string{lines[0], lines[len(lines)-1]})
		return strings.Join(strings.Fields(strings.Join(ends, " ")), " ")
	}

	// Gradle has not started. Kafka's wrapper continues after a failed download, so later errors are only consequences.
	complaints := strings.TrimSpace(jvmNotice.ReplaceAllString(string(result.Stderr), ""))
	if first, _, _ := strings.Cut(complaints, "\n"); first != "" {
		return first
	}
	return fmt.Sprintf("exit code %d", result.Code)
}
