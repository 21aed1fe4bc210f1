package clustercmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/textutil"
)

// nextStep is a complete command or a literal instruction, with its forecast.
type nextStep struct{ action, forecast string }

// printSteps prints steps that are to be followed in order, if there are any.
func printSteps(env *cmdutil.Env, heading string, steps ...nextStep) {
	if len(steps) > 0 {
		fmt.Fprintf(env.Out, "\n%s\n", heading)
	}
	for _, s := range steps {
		fmt.Fprintln(env.Out, strings.TrimRight(fmt.Sprintf("  %-32s   %s", s.action, s.forecast), " "))
	}
}

// commandLine returns an invocation of this tool, quoted for a shell.
func commandLine(words ...string) string {
	line := "observer-patch"
	for _, word := range words {
		line += " " + textutil.ShellQuote(word)
	}
	return line
}

// printFirstRows prints a table that fits a screen, unless all is set.
func printFirstRows[T any](env *cmdutil.Env, all bool, rows []T, header table.Row, row func(T) table.Row) error {
	const screenful = 20
	if all || len(rows) <= screenful {
		return cmdutil.PrintRows(env.Out, "table", rows, header, row)
	}
	err := cmdutil.PrintRows(env.Out, "table", rows[:screenful], header, row)
	fmt.Fprintf(env.Out, "and %s, which -v lists\n", textutil.Count(len(rows)-screenful, "more row"))
	return err
}

// sortedIDs returns the distinct broker IDs that the elements yield.
func sortedIDs[T any](all []T, of func(T) []int32) []int32 {
	var ids []int32
	for _, element := range all {
		ids = append(ids, of(element)...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
