package cli

import (
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/upstream/release"
)

func newVersionsCommand(env *Env) *cobra.Command {
	var exprs []string
	var format format
	cmd := &cobra.Command{
		Use:     "versions",
		Short:   "List the supported releases, their modes and Scala versions",
		Example: "  observer-patch versions --version '>=3.7,<4' -o json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			m, err := env.matrix()
			if err != nil {
				return err
			}
			releases, err := m.Select(exprs...)
			if err != nil {
				return err
			}
			return printRows(env.Out, format, releases, table.Row{"version", "modes", "scala", "class files", "sources", "status"}, func(r release.Release) table.Row {
				return table.Row{r.Version, joined(r.Modes), joined(r.Scala), r.ClassRelease, joined(r.Sources), r.Status}
			})
		},
	}
	cmd.Flags().StringArrayVar(&exprs, "version", []string{release.All}, versionsHelp)
	format.flag(cmd)
	return cmd
}
