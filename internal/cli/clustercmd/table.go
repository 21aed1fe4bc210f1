package clustercmd

import (
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/textutil"
)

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
