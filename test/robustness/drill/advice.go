package drill

import (
	"strconv"
	"strings"
)

// step is one line of advice.
type step struct{ instruction, forecast string }

// procedure is a sequence of steps.
type procedure []step

// parseAdvice returns the alternatives in a command's output. A line that ends with a colon introduces a procedure,
// whose steps are indented further. Under "one of these", each step is a procedure of its own.
func parseAdvice(output string) (alternatives []procedure) {
	heading := ""
	headingIndent := 0
	first := false
	for line := range strings.Lines(output) {
		text := strings.TrimSpace(line)
		indent := len(line) - len(strings.TrimLeft(line, " "))
		if indent <= headingIndent || !strings.HasSuffix(heading, ":") {
			heading = text
			headingIndent = indent
			first = true
			continue
		}
		if first || strings.Contains(heading, "one of these") {
			alternatives = append(alternatives, nil)
			first = false
		}
		instruction, forecast, _ := strings.Cut(text, "   ")
		last := &alternatives[len(alternatives)-1]
		*last = append(*last, step{instruction, strings.TrimSpace(forecast)})
	}
	return alternatives
}

// is reports whether the instruction begins with the given words.
func (s step) is(words string) bool { return strings.HasPrefix(s.instruction, words) }

func (s step) startsNodes() bool {
	return s.is("start broker") || s.is("start controller") || s.is("start the offline controllers")
}

// parseIDs returns the numbers in a text such as "start brokers 1, 2 and 3".
func parseIDs(text string) (ids []int32) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		if id, err := strconv.ParseInt(word, 10, 32); err == nil {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// countAfter returns the number of partitions that follows a phrase. The name of a partition counts as 1.
func countAfter(text, phrase string) (n int, found bool) {
	_, rest, found := strings.Cut(text, phrase)
	word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	if n, err := strconv.Atoi(strings.ReplaceAll(word, ",", "")); err == nil {
		return n, found
	}
	return 1, found
}
