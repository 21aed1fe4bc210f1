package maven

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// DownloadError reports that mvn failed.
type DownloadError struct {
	// Reason is Maven's own message, on one line.
	Reason string
	// NotFound is set if every repository answered that it does not have an artifact.
	NotFound bool
	// Unreachable is set if a repository has not answered at all.
	Unreachable bool
	// Ignored lists the user's configuration files that mvn was not allowed to read.
	Ignored []string
}

// Error implements error.
func (e *DownloadError) Error() string {
	text := "mvn: " + urlCredentials.ReplaceAllString(e.Reason, "://xxxxx@")
	if tooManyRequests.MatchString(e.Reason) {
		text += "\nThe repository limits your requests, and Maven's retries did not help. Try again later, keep " +
			"the cache between runs, or declare a mirror in settings.xml"
	}
	if len(e.Ignored) > 0 {
		text += "\nFor security, mvn ran without " + strings.Join(e.Ignored, " and ") + ", which can load unverified " +
			"code from the mirror. Declare repositories in settings.xml, and pass the jars of a required extension " +
			"with -Dmaven.ext.class.path in MAVEN_OPTS"
	}
	return text
}

// IsNotPublished reports whether err means that the user's repositories do not have an artifact, as opposed to a
// failed download.
func IsNotPublished(err error) bool {
	failed, ok := errors.AsType[*DownloadError](err)
	return ok && failed.NotFound
}

var (
	urlCredentials = regexp.MustCompile(`://[^/\s]+@`)
	color          = regexp.MustCompile("\x1b\\[[0-9;]*m")
	errorPrefix    = regexp.MustCompile(`(?m)^.*\[(ERROR|FATAL)\]`)
	// tooManyRequests matches HTTP status 429, for which Maven's HTTP clients have no common exception.
	tooManyRequests = regexp.MustCompile(`(?i)(code|status)\D{1,6}429\b`)
	// noise matches stack frames, Maven's help, and the JVM's echo of its options, which may include passwords.
	noise = regexp.MustCompile(`(?m)^\s+at .*|^(NOTE: )?Picked up \w+:.*|(?s:(-> \[Help 1\]|^usage: mvn).*)`)
)

// maxReasonLines limits how much of mvn's output an error quotes.
const maxReasonLines = 5

// startupError describes a failure that the extension could not report, such as invalid settings.
func startupError(result toolchain.Result) error {
	log, _ := os.ReadFile(userOption("-l", "--log-file", "-Dorg.slf4j.simpleLogger.logFile")) // the log file is optional
	var text string
	for _, output := range [][]byte{result.Stderr, result.Stdout, log} {
		text += string(noise.ReplaceAll(color.ReplaceAll(output, nil), nil)) + "\n"
	}
	if first := errorPrefix.FindStringIndex(text); first != nil {
		text = errorPrefix.ReplaceAllString(text[first[0]:], "")
	}

	var lines []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	message := strings.Join(lines[:min(len(lines), maxReasonLines)], " ")
	return &DownloadError{Reason: cmp.Or(message, fmt.Sprintf("exited with status %d and no message", result.Code))}
}
