package gradle

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// BuildError reports that Gradle exited with a failure.
type BuildError struct {
	// Reason is Gradle's own summary, or the end of its output. It may have several lines.
	Reason string
	// Advice is the next step for the user.
	Advice string
	// LogFile has the complete output.
	LogFile string
}

// Error implements error.
func (e *BuildError) Error() string {
	return fmt.Sprintf("the Gradle build failed:\n  %s\n%s\nLog: %s",
		strings.ReplaceAll(e.Reason, "\n", "\n  "), e.Advice, e.LogFile)
}

var (
	summary       = regexp.MustCompile(`(?s)\* What went wrong:\n(.*?)\n\n`)
	downloadError = regexp.MustCompile(`Plugin \[id: .* was not found|Could not (resolve|GET|HEAD|download|install)|` +
		`No cached version|java\.net\.\w+Exception|SSLHandshakeException|GradleWrapperMain|gradle-wrapper\.jar|` +
		`org\.gradle\.wrapper\.Download`)
	memoryError = regexp.MustCompile(`OutOfMemoryError|Java heap space|daemon disappeared|exit value 137`)
)

const reasonLines = 6

func (c *Compiler) diagnose(result toolchain.Result) *BuildError {
	output := strings.TrimSpace(string(result.Stdout) + string(result.Stderr))
	e := &BuildError{Reason: fmt.Sprintf("exit code %d", result.Code), LogFile: c.LogFile}
	if m := summary.FindStringSubmatch(output); m != nil {
		lines := strings.Split(m[1], "\n")
		e.Reason = strings.Join(lines[:min(len(lines), reasonLines)], "\n")
	} else if output != "" {
		lines := strings.Split(stackFrame.ReplaceAllString(output, ""), "\n")
		e.Reason = strings.Join(lines[max(0, len(lines)-reasonLines):], "\n")
	}
	switch {
	case strings.Contains(output, "No space left on device"):
		e.Advice = fmt.Sprintf("The disk is full. Free some space in %s, or set TMPDIR.", os.TempDir())
	case c.Tree.HasBuild && downloadError.MatchString(output):
		e.Advice = "Gradle, a plugin or a library could not be downloaded. Configure a proxy or mirror in your " +
			"Gradle user home, or add --source maven: that build needs no plugins."
	case memoryError.MatchString(output):
		e.Advice = "Gradle ran out of memory or was killed. It needs up to 4 GB; 'observer-patch build' needs less."
	default:
		e.Advice = "Fix the cause that the log shows, or use 'observer-patch build', which needs no Gradle."
	}
	return e
}

var stackFrame = regexp.MustCompile(`\n\s+at .*`)
