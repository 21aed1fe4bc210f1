package textutil

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// Width returns the number of columns of the terminal w, or else the variable COLUMNS, or else 0.
func Width(w io.Writer) int {
	if file, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			return width
		}
	}

	width, _ := strconv.Atoi(os.Getenv("COLUMNS"))
	return max(width, 0)
}

var (
	// label matches the prefix that determines a line's hanging indent: spaces, and then a bullet or a first column.
	label = regexp.MustCompile(`^ *(- |\S.*?  +)?`)
	// unbreakable matches a word or a shell command. Commands are never broken, so that users can copy them. A command
	// ends at its closing quote or at the end of the line.
	unbreakable = regexp.MustCompile(`\S*'observer(-patch|ctl) [^']*'\S*|(observer(-patch|ctl)|kafka-\S+\.sh) .*|\S+`)
)

// Wrap breaks the lines of text between words, so that they have at most width columns. Continuation lines are aligned
// with the text that they continue. Commands and table rows are not broken. A width of 0 changes nothing.
func Wrap(text string, width int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if width > 0 && utf8.RuneCountInString(line) > width {
			lines[i] = wrapLine(line, width)
		}
	}
	return strings.Join(lines, "\n")
}

func wrapLine(line string, width int) string {
	head := label.FindString(line)
	text := line[len(head):]
	if isTableRow := strings.Contains(text, "  "); isTableRow {
		return line
	}

	column := utf8.RuneCountInString(head)
	indent := min(column, width/2)

	var wrapped strings.Builder
	wrapped.WriteString(head)
	for i, word := range unbreakable.FindAllString(text, -1) {
		length := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+length <= width:
			wrapped.WriteString(" ")
			column++
		default:
			wrapped.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		}

		wrapped.WriteString(word)
		column += length
	}
	return wrapped.String()
}

// WrappingWriter applies [Wrap] to each write, which should consist of whole lines.
type WrappingWriter struct {
	io.Writer
	Width int
}

// Write implements [io.Writer].
func (w WrappingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, Wrap(string(text), w.Width)); err != nil {
		return 0, err
	}
	return len(text), nil
}
