package buildcmd

import (
	"cmp"
	"fmt"

	"github.com/Masterminds/semver/v3"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/versions"
)

// versionInfo is a row of the versions command.
type versionInfo struct {
	versions.Release
	Advisories advisory.Assessment `json:"advisories"`
}

// NewVersions returns the versions command.
func NewVersions(env *cmdutil.Env) *cobra.Command {
	var exprs []string
	var format cli.Format

	cmd := &cobra.Command{
		Use:   "versions",
		Short: "List the supported Kafka versions and their known CVEs",
		Long: `List the supported Kafka versions and their known CVEs. Select a single version to see the details. CVEs
in third-party libraries, and CVEs newer than the date shown, are not listed.`,
		Example: `  observer-patch versions --version 4.1.0
  observer-patch versions --version '>=3.7,<4' -o json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return listVersions(env, format, exprs) },
	}

	cmd.Flags().StringArrayVar(&exprs, "version", []string{versions.All}, cmdutil.VersionsHelp)
	format.AddFlag(cmd)
	return cmd
}

func listVersions(env *cmdutil.Env, format cli.Format, exprs []string) error {
	matrix, err := env.Matrix()
	if err != nil {
		return err
	}
	releases, err := matrix.Select(exprs...)
	if err != nil {
		return err
	}
	advisories, err := env.Advisories()
	if err != nil {
		return err
	}

	rows := lo.Map(releases, func(r versions.Release, _ int) versionInfo {
		return versionInfo{Release: r, Advisories: advisories.Assess(r.Version, nil)}
	})
	header := table.Row{"version", "modes", "scala", "class files", "sources", "status", "open CVEs"}
	if err := cli.PrintRows(env.Out, format, rows, header, versionRow); err != nil || format != "table" {
		return err
	}

	fmt.Fprintf(env.Out, "\nThese are Kafka's own CVEs as of %s. Newer ones, and those of libraries, are not listed.\n",
		advisories.Date)
	if len(rows) > 1 {
		fmt.Fprintln(env.Out, "For details of the CVEs, select a single version with --version.")
		return nil
	}

	for _, a := range rows[0].Advisories.Open {
		fixed := lo.Map(a.Fixed, func(v *semver.Version, _ int) string { return advisories.UpgradeTo(v).String() })
		fixedIn := cmp.Or(textutil.JoinAnd(fixed), fmt.Sprintf("no code change; it applies to %s", a.Affected))
		fmt.Fprintf(env.Out, "\n%s  %s.\n  fixed in: %s\n  %s\n", a.ID, a.Summary, fixedIn, a.Source)
	}
	return nil
}

func versionRow(r versionInfo) table.Row {
	return table.Row{
		r.Version, cli.Join(r.Modes), cli.Join(r.Scala), r.ClassRelease, cli.Join(r.Sources), r.Status,
		r.Advisories.Brief(),
	}
}
