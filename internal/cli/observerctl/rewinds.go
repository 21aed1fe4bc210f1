package observerctl

import (
	"cmp"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/textutil"
)

// printRewinds prints a table, unless it would be empty. result describes the rewinds that have no problem.
func printRewinds(env *cmdutil.Env, rewinds []group.Rewind, result string) error {
	if len(rewinds) == 0 {
		return nil
	}
	header := table.Row{"group", "partition", "commit", "new commit", "result"}
	return cmdutil.PrintRows(env, true, rewinds, header, func(r group.Rewind) table.Row {
		var from any = r.From
		if r.From == group.NoCommit {
			from = "none"
		}
		return table.Row{textutil.Sanitize(r.Group), r.PartitionID, from, r.To, cmp.Or(r.Problem, result)}
	})
}
