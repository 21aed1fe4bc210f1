package buildcmd

import (
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/upstream/release"
)

// NewVersions returns the versions command.
func NewVersions(env *cmdutil.Env) *cobra.Command {
	var exprs []string
	var format cmdutil.Format
	cmd := &cobra.Command{
		Use:     "versions",
		Short:   "List the supported releases, their modes and Scala versions",
		Example: "  observer-patch versions --version '>=3.7,<4' -o json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			m, err := env.Matrix()
			if err != nil {
				return err
			}
			releases, err := m.Select(exprs...)
			if err != nil {
				return err
			}
			header := table.Row{"version", "modes", "scala", "class files", "sources", "status"}
			return cmdutil.PrintRows(env.Out, format, releases, header, releaseRow)
		},
	}
	cmd.Flags().StringArrayVar(&exprs, "version", []string{release.All}, cmdutil.VersionsHelp)
	format.AddFlag(cmd)
	return cmd
}

func releaseRow(r release.Release) table.Row {
	return table.Row{
		r.Version, cmdutil.Join(r.Modes), cmdutil.Join(r.Scala), r.ClassRelease, cmdutil.Join(r.Sources), r.Status,
	}
}
