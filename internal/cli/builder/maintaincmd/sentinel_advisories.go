package maintaincmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/Masterminds/semver/v3"
	"github.com/google/renameio/v2"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/versions"
)

type advisoriesOptions struct {
	server string
	add    bool
	format cli.Format
}

func newAdvisoriesCommand(env *cmdutil.Env) *cobra.Command {
	var o advisoriesOptions
	cmd := &cobra.Command{
		Use:   "advisories",
		Short: "Propose updates to the list of Kafka's CVEs, from OSV",
		Long: `Query the OSV vulnerability database, and list the Kafka CVEs that are missing or outdated in
advisories.yaml. Confirm each entry against Kafka's announcements, and then update the date in that file.`,
		Example: `  observer-patch sentinel advisories --data . --add`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	cmd.Flags().StringVar(&o.server, "osv-url", advisory.OSV, "the OSV server, or a mirror of it")
	cmd.Flags().BoolVar(&o.add, "add", false, "append the new entries to advisories.yaml in the --data directory")
	o.format.AddFlag(cmd)
	return cmd
}

func (o *advisoriesOptions) run(ctx context.Context, env *cmdutil.Env) error {
	if o.add && env.DataDir == "" {
		return errkind.Invalid.Errorf("--add writes advisories.yaml into a directory; specify it with --data")
	}

	list, err := env.Advisories()
	if err != nil {
		return err
	}
	matrix, err := env.Matrix()
	if err != nil {
		return err
	}

	releases := lo.Map(matrix.Releases, func(r versions.Release, _ int) *semver.Version { return r.Version })
	proposal, err := list.Propose(ctx, o.server, releases)
	if err != nil {
		return err
	}

	if o.add {
		if err := addAdvisories(filepath.Join(env.DataDir, advisory.FileName), proposal); err != nil {
			return err
		}
	}
	if printed, err := o.format.EncodeJSON(env.Out, proposal); printed {
		return err
	}

	fmt.Fprintf(env.Out, "\n## Advisories\n\nOSV reports %s missing from the list dated %s.\n\n",
		textutil.Count(len(proposal.New), "CVE"), list.Date)
	for _, a := range proposal.New {
		fmt.Fprintf(env.Out, "- [%s](%s) affects `%s`: %s\n", a.ID, a.Source, a.Affected, a.Summary)
	}
	for _, a := range proposal.Wider {
		fmt.Fprintf(env.Out, "- [%s](%s) is listed, but OSV reports the wider range `%s`.\n", a.ID, a.Source, a.Affected)
	}
	return nil
}

func addAdvisories(path string, proposal advisory.Proposal) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	if text, err = proposal.AppendTo(text); err != nil {
		return err
	}
	return renameio.WriteFile(path, text, 0o644)
}
