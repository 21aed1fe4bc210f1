package cmdutil

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Format is the value of -o: table or json.
type Format string

// AddFlag registers -o, --output with the default "table".
func (f *Format) AddFlag(cmd *cobra.Command) {
	*f = "table"
	cmd.Flags().VarP(f, "output", "o", "table or json")
}

// Set implements pflag.Value.
func (f *Format) Set(text string) error {
	if text != "table" && text != "json" {
		return errors.New("expected table or json")
	}
	*f = Format(text)
	return nil
}

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *Format) Type() string { return "string" }

// EncodeJSON writes value as indented JSON if the format is json, and reports whether it is.
func (f Format) EncodeJSON(w io.Writer, value any) (done bool, err error) {
	if f != "json" {
		return false, nil
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return true, e.Encode(value)
}

// PrintRows prints rows as a JSON array, or as a borderless table whose cells come from row. The header may be nil.
func PrintRows[T any](w io.Writer, f Format, rows []T, header table.Row, row func(T) table.Row) error {
	if done, err := f.EncodeJSON(w, rows); done {
		return err
	}
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	style.Format.Header = 0
	t := table.NewWriter()
	t.SetStyle(style)
	if header != nil {
		t.AppendHeader(header)
	}
	for _, r := range rows {
		t.AppendRow(row(r))
	}
	for _, line := range strings.Split(t.Render(), "\n") {
		if _, err := fmt.Fprintln(w, strings.TrimRight(line, " ")); err != nil {
			return err
		}
	}
	return nil
}

// Sanitize replaces control characters other than newline and tab with U+FFFD. This prevents terminal escape injection
// through file names, topics, racks and jar contents.
func Sanitize(text string) string { return replaceControls(text, "\n\t") }

func replaceControls(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune(allowed, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// SanitizingWriter replaces control characters with U+FFFD before writing them.
type SanitizingWriter struct {
	io.Writer
	// Allowed lists the control characters to keep.
	Allowed string
}

// Write implements [io.Writer].
func (p SanitizingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(p.Writer, replaceControls(string(text), p.Allowed)); err != nil {
		return 0, err
	}
	return len(text), nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Join formats values as a space-separated list.
func Join[T any](values []T) string { return strings.Trim(fmt.Sprint(values), "[]") }

// Progress is a status line. It is rewritten in place on a terminal; elsewhere each change is a new line.
type Progress struct {
	Out  io.Writer
	last string
}

// Show replaces the line with the sanitized text.
func (p *Progress) Show(text string) {
	text = Sanitize(text)
	switch {
	case text == p.last:
	case isTerminal(p.Out):
		fmt.Fprintf(p.Out, "\r\x1b[K%s", text)
	default:
		fmt.Fprintln(p.Out, text)
	}
	p.last = text
}

// Clear removes the line.
func (p *Progress) Clear() {
	if p.last != "" && isTerminal(p.Out) {
		fmt.Fprint(p.Out, "\r\x1b[K")
	}
	p.last = ""
}
