package smoke

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// failure is an error that a log may explain.
type failure struct {
	err error
	// logs lists the paths of the logs, the likeliest first. They need not exist.
	logs []string
	// atStart is set if a process has ended or has not started. Its last lines then matter even if they have no error.
	atStart bool
	advice  string
}

var (
	// errorLine matches the ways in which Kafka and the JVM report an error.
	errorLine = regexp.MustCompile(`\b(ERROR|FATAL)\b|\b[a-z]+\.\w*Error\b|^Error|BindException`)
	// routineLine matches the lines that rarely explain a failure, including stack frames and the dump of the settings.
	routineLine = regexp.MustCompile(`\b(TRACE|DEBUG|INFO|WARN)\b|^\s+(at |\.\.\. |\S+ = |\(\S+\)$)|` +
		`^Picked up JAVA_TOOL_OPTIONS: -Djava.io.tmpdir=\S+$`)
)

const (
	shownLines = 10

	portAdvice = "The three brokers share this machine's network, so they cannot all open the same port, as a JMX " +
		"agent does. Turn it off for this test, for example with --env JMX_PORT= or --env KAFKA_OPTS=. If a start " +
		"script sets the port, move that setting to the environment of your service."
)

// explain returns the error, followed by the last lines of the most relevant log, its path, and advice.
func (f failure) explain() error {
	var log string
	var lines []string
	for _, candidate := range f.logs {
		text, err := os.ReadFile(candidate)
		if err != nil {
			continue
		}
		found := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
		if slices.ContainsFunc(found, errorLine.MatchString) {
			log, lines = candidate, found
			break
		}
		if log == "" {
			log = candidate
			if f.atStart {
				lines = found
			}
		}
	}
	if log == "" {
		return f.err
	}

	var b strings.Builder
	summary, _, _ := strings.Cut(f.err.Error(), "\n") // the rest is a tool's output, which the log has too
	b.WriteString(summary)
	if unusual := slices.DeleteFunc(slices.Clone(lines), routineLine.MatchString); len(unusual) > 0 {
		lines = unusual
	}
	for _, line := range lines[max(0, len(lines)-shownLines):] {
		fmt.Fprintf(&b, "\n  | %.300s", line)
	}
	b.WriteString("\n  log: " + log)

	advice := f.advice
	if slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "BindException") }) {
		advice = portAdvice
	}
	if advice != "" {
		b.WriteString("\n" + advice)
	}
	return loggedError(b.String())
}

// loggedError is an error that gives the path of a log, which must therefore be kept.
type loggedError string

func (e loggedError) Error() string { return string(e) }
