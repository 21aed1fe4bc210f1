// Package maintaincmd implements the commands that maintainers use to keep the patch working as Kafka changes.
//
// The patch consists of hooks. Each hook inserts code (a hunk) at a place in Kafka's sources that is located by a
// pattern (an anchor). The sentinel is the scheduled job that checks the patch against every Kafka version.
package maintaincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// anchorRow is the result of matching one anchor in one target.
type anchorRow struct {
	Target string `json:"target"`
	Hook   string `json:"hook"`
	Path   string `json:"path"`
	// Line is the first matched line, 1-based; 0 unless Count is 1.
	Line  int    `json:"line"`
	Count int    `json:"count"`
	Place string `json:"place"`
	// Miss is set if the anchor does not match exactly once.
	Miss *anchor.Mismatch `json:"miss,omitempty"`
	// Lost is set if the anchor was not tried, because its version range ends before this untested version.
	Lost *anchor.LostHunk `json:"lostHunk,omitempty"`
}

// NewCheck returns the check command.
func NewCheck(env *cmdutil.Env) *cobra.Command {
	sel := cmdutil.TargetFlags{Variant: versions.Variant{Profile: versions.All}}
	var src cmdutil.SourceFlags
	var format cli.Format
	var verbose bool
	cmd := &cobra.Command{
		Use:   "check VERSION",
		Short: "Check that the patch applies to the sources of a Kafka version",
		Long: `Check that the patch applies to a Kafka version. Each change in the patch (a hook) is located by a search
pattern (an anchor). If an anchor does not match exactly once, the command prints the most similar lines and
exits with 3.`,
		Example: `  observer-patch check all
  observer-patch check 4.1.0 --verbose
  observer-patch check 4.1.0 --dir TREE`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, targets, err := src.Open(env, &sel)
			if err != nil {
				return err
			}

			c := checker{invocation: env.Invocation(), originFlags: src.OriginFlags(), rows: []anchorRow{}}
			checkErr := p.ForEach(cmd.Context(), targets, func(b *pipeline.Build) error { return c.check(cmd.Context(), b) })
			if format != "table" || verbose {
				header := table.Row{"target", "hook", "count", "file", "line"}
				err = cli.PrintRows(env.Out, format, c.rows, header, anchorRow.row)
			}
			if format == "table" && err == nil {
				err = c.writeSummary(env.Out, len(targets))
			}
			return errors.Join(checkErr, err)
		},
	}

	sel.AddFlagsAndArgs(cmd)
	src.AddFlags(cmd.Flags())
	src.AddExtraPatchFlag(cmd.Flags())
	format.AddFlag(cmd)
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "also print the file and line of every anchor")
	return cmd
}

// checker collects the results of all targets.
type checker struct {
	// invocation and originFlags repeat the user's flags in a suggested command.
	invocation  string
	originFlags string

	rows    []anchorRow
	summary strings.Builder
	// explain is the suggested 'anchors explain' command for the first target with a mismatched anchor, if any.
	explain string
	// applies counts the targets whose anchors all match.
	applies int
}

func (c *checker) check(ctx context.Context, b *pipeline.Build) error {
	err := b.Run(ctx, pipeline.Check)
	if err != nil && b.Source == nil {
		return fmt.Errorf("cannot check whether the patch applies to Kafka %s: %w", b.Target.Release, err)
	}

	if b.Plan != nil {
		c.addPlan(b.Plan)
	}

	// 'anchors explain' does not apply extra patches, so suggest it only if there are none.
	if errkind.Of(err) == errkind.Drift && len(b.ExtraPatches) == 0 && c.explain == "" {
		c.explain = fmt.Sprintf("%s anchors explain --version %s --mode %s%s",
			c.invocation, b.Target.Release, b.Target.Mode, c.originFlags)
	}
	return err
}

func (c *checker) addPlan(plan *patch.Plan) {
	c.rows = append(c.rows, anchorRows(plan)...)
	if len(plan.Lost) > 0 {
		fmt.Fprintf(&c.summary, "! %-29s %s\n", plan.Target, plan.Lost)
	}
	if len(plan.Mismatches) > 0 {
		fmt.Fprintf(&c.summary, "✗ %-29s does not apply: %d of %d anchors do not match exactly once\n",
			plan.Target, len(plan.Mismatches), len(plan.Mismatches)+len(plan.Matches))
		return
	}

	c.applies++
	summary := plan.Tree.Summary()
	verdict := "applies"
	if len(plan.ExtraPatches) > 0 {
		verdict += " with " + textutil.JoinAnd(plan.ExtraPatches.Names())
	}
	if len(plan.Skipped) > 0 {
		verdict += "; skipped, as not part of the jars: " + textutil.JoinFirst(plan.Skipped)
	}

	fmt.Fprintf(&c.summary, "✓ %-29s %s: %s in %s, %s\n", plan.Target, verdict, textutil.Count(len(plan.Matches), "hunk"),
		textutil.Count(summary.Files-summary.Added, "file"), textutil.Count(summary.Added, "new file"))
}

// writeSummary writes one line for each target, followed by a total if there are several targets.
func (c *checker) writeSummary(w io.Writer, targets int) error {
	text := c.summary.String()
	if targets > 1 {
		text += fmt.Sprintf("\nThe patch applies to %d of %d targets.\n", c.applies, targets)
	}
	if c.explain != "" {
		text += "\nNext: see what changed since the last Kafka version that matched:\n  " +
			c.explain + "\n"
	}

	_, err := io.WriteString(w, text)
	return err
}

func anchorRows(p *patch.Plan) []anchorRow {
	var rows []anchorRow
	target := p.Target.String()
	for _, f := range p.Tree.Files {
		if f.Before == nil {
			rows = append(rows, anchorRow{
				Target: target,
				Hook:   f.Edits[0].Owner,
				Path:   f.Path,
				Line:   1,
				Count:  1,
				Place:  "new file",
			})
		}
	}

	for _, match := range p.Matches {
		rows = append(rows, anchorRow{
			Target: target,
			Hook:   match.Hook,
			Path:   match.Path,
			Line:   match.Start,
			Count:  1,
			Place:  match.Place,
		})
	}

	for _, m := range p.Mismatches {
		rows = append(rows, anchorRow{
			Target: target,
			Hook:   m.Hook,
			Path:   m.Path,
			Count:  m.Count,
			Place:  string(m.Cause),
			Miss:   &m,
		})
	}

	for _, lost := range p.Lost {
		rows = append(rows, anchorRow{Target: target, Hook: lost.Hook, Path: lost.Path, Place: "lost", Lost: &lost})
	}

	slices.SortStableFunc(rows, func(a, b anchorRow) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), cmp.Compare(a.Line, b.Line))
	})
	return rows
}

func (r anchorRow) row() table.Row {
	if r.Line == 0 {
		return table.Row{r.Target, r.Hook, r.Count, r.Path, r.Place}
	}
	return table.Row{r.Target, r.Hook, r.Count, r.Path, r.Line}
}
