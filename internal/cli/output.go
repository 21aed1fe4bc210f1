package cli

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

// format is the value of -o: table or json.
type format string

func (f *format) flag(cmd *cobra.Command) {
	*f = "table"
	cmd.Flags().VarP(f, "output", "o", "table or json")
}

// Set implements pflag.Value.
func (f *format) Set(text string) error {
	if text != "table" && text != "json" {
		return errors.New("expected table or json")
	}
	*f = format(text)
	return nil
}

// String implements pflag.Value.
func (f *format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *format) Type() string { return "string" }

// encode writes a value as JSON. It reports false for a table.
func (f format) encode(w io.Writer, value any) (done bool, err error) {
	if f != "json" {
		return false, nil
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return true, e.Encode(value)
}

// printRows prints a result in the format. A table has no frame; row returns the cells of one row.
func printRows[T any](w io.Writer, f format, rows []T, header table.Row, row func(T) table.Row) error {
	if done, err := f.encode(w, rows); done {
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

// printable replaces control characters. Names of files, topics and racks, and texts in jars may be an attacker's, and a
// terminal would obey them.
func printable(text string) string { return without(text, "\n\t") }

func without(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune(allowed, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// plainText passes on what is written to it, but no control characters except those that are allowed.
type plainText struct {
	io.Writer
	allowed string
}

// Write replaces control characters.
func (p plainText) Write(text []byte) (int, error) {
	if _, err := io.WriteString(p.Writer, without(string(text), p.allowed)); err != nil {
		return 0, err
	}
	return len(text), nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// writeStep writes a line about one step of a command: ✓ for done, ! for left out.
func writeStep(w io.Writer, mark, what, result string) {
	fmt.Fprintf(w, "  %s %-22s %s\n", mark, what, result)
}

// joined returns the elements with blanks between them.
func joined[T any](values []T) string { return strings.Trim(fmt.Sprint(values), "[]") }

// progress shows how far a command is: in one line on a terminal, otherwise whenever the text has changed.
type progress struct {
	w    io.Writer
	last string
}

func (p *progress) show(text string) {
	text = printable(text)
	switch {
	case text == p.last:
	case isTerminal(p.w):
		fmt.Fprintf(p.w, "\r\x1b[K%s", text)
	default:
		fmt.Fprintln(p.w, text)
	}
	p.last = text
}

// end removes the line.
func (p *progress) end() {
	if p.last != "" && isTerminal(p.w) {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
	p.last = ""
}
