// Package javaconf reads and writes Java properties, and parses JAAS configurations. Both hold secrets, so errors
// never quote the input. `make suite NAME=e2e/login` compares the parsers with Java's on random input.
package javaconf

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/samber/lo"
	"golang.org/x/text/encoding/charmap"
)

var (
	lineBreak      = regexp.MustCompile(`\r\n|\r|\n`)
	propertyEntry  = regexp.MustCompile(`^((?:[^\\=: \t\f]|\\.)*)[ \t\f]*[=:]?[ \t\f]*(.*)$`)
	propertyEscape = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4})+|\\.`)
)

// ReadProperties is like [ParseProperties], for the bytes of a file. Like Properties.load(InputStream), which Kafka
// uses, it decodes them as ISO 8859-1.
func ReadProperties(data []byte) (map[string]string, error) {
	text, _ := charmap.ISO8859_1.NewDecoder().Bytes(data) // every byte is valid
	return ParseProperties(string(text))
}

// ParseProperties parses decoded text as java.util.Properties.load does, except that it drops an entry with an empty
// key. The only error is a malformed \u escape.
func ParseProperties(text string) (map[string]string, error) {
	entries, err := ParseEntries(text)
	if err != nil {
		return nil, err
	}
	return Values(entries), nil
}

// Entry is the value of a key, and its place in the file.
type Entry struct {
	Value               string
	FirstLine, LastLine int
	// EndsInEscapedBlank is set if a blank follows the last backslash, which therefore does not continue the line.
	EndsInEscapedBlank bool
}

// Lines returns "line 3" or "lines 3 to 5".
func (e Entry) Lines() string {
	if e.FirstLine == e.LastLine {
		return fmt.Sprintf("line %d", e.FirstLine)
	}
	return fmt.Sprintf("lines %d to %d", e.FirstLine, e.LastLine)
}

// Values returns the value of each entry.
func Values(entries map[string]Entry) map[string]string {
	return lo.MapValues(entries, func(e Entry, _ string) string { return e.Value })
}

// ParseEntries is like [ParseProperties], and also returns where each value stands.
func ParseEntries(text string) (map[string]Entry, error) {
	entries := map[string]Entry{}
	logical := ""
	firstLine := 0
	// The empty line at the end completes an entry whose last line has a continuation.
	for i, line := range append(lineBreak.Split(text, -1), "") {
		line = strings.TrimLeft(line, blanks)
		if logical == "" {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			firstLine = i + 1
		}
		if isContinued(line) {
			logical += line[:len(line)-1]
			continue
		}

		entry := propertyEntry.FindStringSubmatch(logical + line)
		key, keyOK := unescapeProperty(entry[1])
		value, valueOK := unescapeProperty(entry[2])
		if !keyOK || !valueOK {
			return nil, fmt.Errorf(`line %d: malformed \uXXXX escape; write a literal backslash as \\`, i+1)
		}

		entries[key] = Entry{value, firstLine, i + 1, isContinued(strings.TrimRight(line, blanks))}
		logical = ""
	}

	delete(entries, "")
	return entries, nil
}

const blanks = " \t\f"

func isContinued(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

func unescapeProperty(text string) (string, bool) {
	ok := true
	text = propertyEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if i := strings.IndexByte("tnrf", escape[1]); i >= 0 {
			return "\t\n\r\f"[i : i+1]
		}
		if escape[1] != 'u' {
			return escape[1:]
		}

		var units []uint16
		for digits := range strings.SplitSeq(escape[2:], `\u`) {
			unit, err := strconv.ParseUint(digits, 16, 16)
			ok = ok && err == nil
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
	return text, ok
}

// FormatProperties returns one line for each property, in the order of the keys. It escapes only the values.
func FormatProperties(properties map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		text.WriteString(key + "=")
		for i, unit := range utf16.Encode([]rune(properties[key])) {
			if unit < ' ' || unit > '~' || unit == '\\' || unit == ' ' && i == 0 {
				fmt.Fprintf(&text, `\u%04x`, unit)
			} else {
				text.WriteByte(byte(unit))
			}
		}
		text.WriteByte('\n')
	}
	return text.String()
}
