package maintaincmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/recipe"
	"observer-patch/internal/upstream/advisory"
)

func newRecipeCommand(env *cmdutil.Env) *cobra.Command {
	var file cmdutil.RecipeFlags
	var format cli.Format
	var osvURL string
	cmd := &cobra.Command{
		Use:   "recipe",
		Short: "Report what has become outdated in your observer-patch.yaml",
		Long: `Report what is outdated in your recipe: the Kafka version, the base image, unfixed CVEs, and patches or
library upgrades that are no longer needed. The command exits with 1 if you need to act, or if a check could not
run.`,
		Example: "  observer-patch sentinel recipe --osv-url " + advisory.OSV,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			project, err := file.Open(env)
			if err != nil {
				return err
			}
			findings, err := project.Review(cmd.Context(), osvURL)
			if err != nil {
				return err
			}

			done, err := format.EncodeJSON(env.Out, findings)
			if !done {
				_, err = io.WriteString(env.Out, findingsText(file.File, findings, project.Advisories.Date, osvURL != ""))
			}
			if needAction(findings) {
				return cmp.Or(err, cli.ErrReported)
			}
			return err
		},
	}

	cmd.Flags().StringVar(&osvURL, "osv-url", "", "also query this OSV server for CVEs newer than the built-in list")
	file.AddFlags(cmd)
	format.AddFlag(cmd)
	return cmd
}

func needAction(findings []recipe.Finding) bool {
	return slices.ContainsFunc(findings, func(f recipe.Finding) bool { return f.NeedsAction })
}

// findingsText returns a report that reads well both in a terminal and as Markdown.
func findingsText(file string, findings []recipe.Finding, advisoryDate string, asksOSV bool) string {
	var b strings.Builder
	for _, finding := range findings {
		level := "note"
		if finding.NeedsAction {
			level = "action"
		}
		fmt.Fprintf(&b, "- %s:%d: %s: %s\n", file, finding.Line, level, strings.ReplaceAll(finding.Message, "\n", "\n  "))
	}
	if !needAction(findings) {
		fmt.Fprintf(&b, "\nNothing in %s needs action.\n", file)
	}
	if slices.ContainsFunc(findings, func(f recipe.Finding) bool { return f.CVE != "" }) {
		fmt.Fprintf(&b, "\n%s.\n", recipe.AdvisoryHint)
	}

	fmt.Fprintf(&b, "\nThis tool knows Kafka's advisories up to %s. Use a scanner for libraries.\n", advisoryDate)
	if !asksOSV {
		fmt.Fprintf(&b, "To look for newer advisories, add --osv-url %s\n", advisory.OSV)
	}
	return b.String()
}
