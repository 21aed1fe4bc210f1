package compile

import (
	"regexp"
	"strconv"
	"strings"
)

// diagnosticLine matches the first line of a javac or scalac diagnostic.
var diagnosticLine = regexp.MustCompile(`^((?:[^\s:]+/)*[^\s:/]+\.(?:java|scala)):(\d+): (warning|error): (.*)$`)

// summaryLine matches the totals and notes that refer to no file.
var summaryLine = regexp.MustCompile(`^(?:\d+ (?:warnings?|errors?)|(?:one|two|three|four|five|\d+) ` +
	`(?:warnings?|errors?) found|Note: .*|warning: \[options\] .*)$`)

// parseDiagnostics parses javac and scalac output. rest holds the unrecognized lines before the first diagnostic,
// which is where a compiler reports other failures.
func parseDiagnostics(text string) (list []Diagnostic, rest []string) {
	var detail []string
	finishDetail := func() {
		if len(list) > 0 {
			list[len(list)-1].Detail = strings.Join(detail, "\n")
		}
		detail = nil
	}

	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		m := diagnosticLine.FindStringSubmatch(line)
		switch {
		case m != nil:
			finishDetail()
			n, err := strconv.Atoi(m[2])
			if err != nil {
				rest = append(rest, line)
				continue
			}
			// javac's "[lint]" prefix stays in the message.
			list = append(list, Diagnostic{Severity: m[3], Path: m[1], Line: n, Message: m[4]})
		case summaryLine.MatchString(line):
		case len(list) > 0:
			detail = append(detail, line)
		case strings.TrimSpace(line) != "":
			rest = append(rest, line)
		}
	}

	finishDetail()
	return list, rest
}
