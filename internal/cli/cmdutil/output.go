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

// EncodeJSON writes a value as JSON. It reports false for a table.
func (f Format) EncodeJSON(w io.Writer, value any) (done bool, err error) {
	if f != "json" {
		return false, nil
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return true, e.Encode(value)
}

// PrintRows prints a result in the format. A table has no frame; row returns the cells of one row.
func PrintRows[T any](w io.Writer, f Format, rows []T, header table.Row, row func(T) table.Row) error {
	if done, err := f.EncodeJSON(w, rows); done {
		return err
	}
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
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

// Sanitize replaces control characters. Names of files, topics and racks, and texts in jars may be an attacker's, and a
// terminal would obey them.
func Sanitize(text string) string { return without(text, "\n\t") }

func without(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune(allowed, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// SanitizingWriter passes on what is written to it, but no control characters except those that are allowed.
type SanitizingWriter struct {
	io.Writer
	// Allowed lists the control characters to keep.
	Allowed string
}

// Write replaces control characters.
func (p SanitizingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(p.Writer, without(string(text), p.Allowed)); err != nil {
		return 0, err
	}
	return len(text), nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Join returns the elements with blanks between them.
func Join[T any](values []T) string { return strings.Trim(fmt.Sprint(values), "[]") }

// Progress shows how far a command is: in one line on a terminal, otherwise whenever the text has changed.
type Progress struct {
	Out  io.Writer
	last string
}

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
