package gradle

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// BuildError reports that Gradle exited with a failure.
type BuildError struct {
	// Reason is Gradle's own summary, or the end of its output. It may have several lines.
	Reason string
	// Advice is the next step for the user.
	Advice string
	// LogFile is the path of the file with Gradle's complete output.
	LogFile string

	// unavailable is the reason why the build scripts that came with the sources cannot run on this machine, such as a
	// failed download. It is empty for other failures.
	unavailable string
}

// Error implements error.
func (e *BuildError) Error() string {
	return fmt.Sprintf("the Gradle build failed:\n  %s\n%s\nLog: %s",
		strings.ReplaceAll(e.Reason, "\n", "\n  "), e.Advice, e.LogFile)
}

// unavailableError reports that the tree's wrapper cannot be used on this machine.
type unavailableError struct {
	reason string
	advice string
}

func (e *unavailableError) Error() string { return e.reason + "\n" + e.advice }

// unavailableReason returns a one-line reason if err means that the source tree's build scripts cannot run on this
// machine. It returns "" for other errors, such as compile errors.
func unavailableReason(err error) string {
	if e, ok := errors.AsType[*unavailableError](err); ok {
		return e.reason
	}
	if e, ok := errors.AsType[*BuildError](err); ok {
		return e.unavailable
	}
	return ""
}

// fallbackError combines the error of the source tree's own build with the error of the generated fallback build. It
// returns nil if the fallback succeeded.
func fallbackError(treeErr, generatedErr error) error {
	if generatedErr == nil {
		return nil
	}
	return fmt.Errorf("the tree's own build cannot run (%s), and neither can the generated one: %w",
		unavailableReason(treeErr), generatedErr)
}

var (
	summary       = regexp.MustCompile(`(?s)\* What went wrong:\n(.*?)\n\n`)
	downloadError = regexp.MustCompile(`Plugin \[id: .* was not found|Could not (resolve|GET|HEAD|download|install)|` +
		`No cached version|java\.net\.\w+Exception|SSLHandshakeException|GradleWrapperMain|gradle-wrapper\.jar|` +
		`org\.gradle\.wrapper\.Download|Received status code \d+ from server`)
	// missingProgram matches the shell's error when a program that upstream's wrapper needs is not installed.
	missingProgram = regexp.MustCompile(`\b(curl|xargs)(: (command )?not found| is not available)`)
	memoryError    = regexp.MustCompile(`OutOfMemoryError|Java heap space|daemon disappeared|exit value 137`)
)

const reasonLines = 6

func (w *workspace) diagnose(result toolchain.Result) *BuildError {
	output := strings.TrimSpace(string(result.Stdout) + string(result.Stderr))
	e := &BuildError{Reason: fmt.Sprintf("exit code %d", result.Code), LogFile: w.LogFile}
	if m := summary.FindStringSubmatch(output); m != nil {
		lines := strings.Split(m[1], "\n")
		if len(lines) > reasonLines { // the root cause comes last
			lines = slices.Concat(lines[:reasonLines/2], []string{"..."}, lines[len(lines)-reasonLines/2:])
		}
		e.Reason = strings.Join(lines, "\n")
	} else if output != "" {
		lines := strings.Split(stackFrame.ReplaceAllString(output, ""), "\n")
		e.Reason = strings.Join(lines[max(0, len(lines)-reasonLines):], "\n")
	}

	sandbox := w.sandboxAdvice(output)
	switch {
	case strings.Contains(output, "No space left on device"):
		e.Advice = fmt.Sprintf("The disk is full. Free some space in %s, or set TMPDIR.", os.TempDir())
	case w.Tree.HasBuild && missingProgram.MatchString(output):
		program := missingProgram.FindStringSubmatch(output)[1]
		e.unavailable = "its wrapper needs " + program + ", which is not installed"
		e.Advice = "Install " + program + ", which the Gradle wrapper needs."
	case w.Tree.HasBuild && downloadError.MatchString(output):
		e.unavailable = fmt.Sprintf("a download failed: %s; see %s", strings.Join(strings.Fields(e.Reason), " "), e.LogFile)
		e.Advice = "Gradle, a plugin or a library could not be downloaded. Configure a proxy or mirror in your " +
			"Gradle user home."
		if sandbox != "" {
			e.unavailable += ". " + sandbox
			e.Advice = sandbox
		}
	case memoryError.MatchString(output):
		e.Advice = "Gradle ran out of memory or was killed. It needs up to 4 GB. Free some memory."
	default:
		e.Advice = "Fix the cause that the log shows."
		if w.Tree.HasBuild && sandbox != "" {
			e.Advice += "\n" + sandbox
		}
	}
	return e
}

var stackFrame = regexp.MustCompile(`\n\s+at .*`)
