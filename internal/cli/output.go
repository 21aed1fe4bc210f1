package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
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

// EncodeJSON writes value as indented JSON and returns true if the format is json. Otherwise it does nothing.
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

// Join formats values as a space-separated list.
func Join[T any](values []T) string { return strings.Trim(fmt.Sprint(values), "[]") }
