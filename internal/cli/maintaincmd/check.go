// Package maintaincmd implements the commands that keep the patch in step with upstream.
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
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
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
	// Miss describes what happened when Count is not 1.
	Miss *anchor.Mismatch `json:"miss,omitempty"`
	// Bytecode is set if the row is not about an anchor, but about a symbol that the patch needs in a release whose
	// sources were not read. Count is then 1 if the symbol is present, and 0 otherwise.
	Bytecode *drift.Finding `json:"bytecode,omitempty"`
}

// NewCheck returns the check command.
func NewCheck(env *cmdutil.Env) *cobra.Command {
	var sel cmdutil.TargetFlags
	var src cmdutil.SourceFlags
	var format cmdutil.Format
	var verbose, bytecode bool
	cmd := &cobra.Command{
		Use:   "check VERSION",
		Short: "Check that the patch applies to the sources of a release",
		Long: `Match every anchor against upstream's sources. If one does not match exactly once, print the cause and the
most similar lines, and exit with code 3.

If a new release has jars but its sources cannot be fetched, compile the patch for the release before it, and
report every class, method and field that it needs and that is gone or has changed its type in those jars. That
needs a JDK, and is weaker than a build.`,
		Example: `  observer-patch check all
  observer-patch check 4.1.0 --verbose
  observer-patch check 4.1.0 --dir TREE
  observer-patch check 4.4.0 --bytecode`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, targets, err := src.Open(env, &sel)
			if err != nil {
				return err
			}
			if bytecode && (src.Dir != "" || len(src.ExtraPatches) > 0) {
				return errkind.Invalid.Errorf("--bytecode reads no sources of the release; remove it, or --dir and --with-patch")
			}

			c := checker{pipeline: p, bytecode: bytecode, originFlags: src.OriginFlags(), rows: []anchorRow{}}
			if env.DataDir != "" {
				c.dataFlag = " --data " + textutil.ShellQuote(env.DataDir)
			}

			checkErr := p.ForEach(cmd.Context(), targets, func(b *pipeline.Build) error { return c.check(cmd.Context(), b) })
			if format != "table" || verbose {
				header := table.Row{"target", "hook", "count", "file", "line"}
				err = cmdutil.PrintRows(env.Out, format, c.rows, header, anchorRow.row)
			}
			if format == "table" && err == nil {
				err = c.writeSummary(env.Out, len(targets))
			}
			return errors.Join(append(c.breaks, checkErr, err)...)
		},
	}

	sel.AddFlagsAndArgs(cmd)
	src.AddFlags(cmd.Flags())
	src.AddExtraPatchFlag(cmd.Flags())
	format.AddFlag(cmd)
	cmd.Flags().BoolVar(&bytecode, "bytecode", false, "check the published jars of a new release, even if it has sources")
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "also print the file and line of every anchor")
	return cmd
}

// checker collects the results of all targets.
type checker struct {
	pipeline *pipeline.Pipeline
	bytecode bool
	// dataFlag and originFlags repeat the user's flags in a suggested command.
	dataFlag    string
	originFlags string

	rows    []anchorRow
	summary strings.Builder
	// explain is the command that explains the first target with drift, if there is one.
	explain string
	// applies counts the targets whose anchors all match, and withoutSources those whose bytecode was checked instead.
	applies        int
	withoutSources int
	// breaks has the drift errors of bytecode checks. The method check does not return them, because an error for a
	// target without sources would make ForEach skip the remaining targets.
	breaks []error
}

func (c *checker) check(ctx context.Context, b *pipeline.Build) error {
	if c.bytecode {
		return c.checkBytecode(ctx, b.Target, "")
	}

	err := b.Run(ctx, pipeline.Check)
	unavailable, ok := errors.AsType[*upstream.UnavailableError](err)
	if ok && b.Target.Release.Status == release.Untested && len(b.ExtraPatches) == 0 {
		if bytecodeErr := c.checkBytecode(ctx, b.Target, unavailable.Note); bytecodeErr != nil {
			return errors.Join(err, bytecodeErr)
		}
		c.pipeline.Log.Warn("the sources could not be fetched, so only the bytecode was checked; name them with --dir "+
			"or --git-url", "release", b.Target.Release.String(), "git", unavailable.Git)
		return nil
	}

	if b.Plan != nil {
		c.addPlan(b.Plan)
	}

	// 'anchors explain' does not apply extra patches, so suggest it only if there are none.
	if errkind.Of(err) == errkind.Drift && len(b.ExtraPatches) == 0 && c.explain == "" {
		c.explain = fmt.Sprintf("observer-patch%s anchors explain --version %s --mode %s%s",
			c.dataFlag, b.Target.Release, b.Target.Mode, c.originFlags)
	}
	return err
}

// checkBytecode checks the published jars of a target, and records the result. note is an optional line for the
// summary.
func (c *checker) checkBytecode(ctx context.Context, target release.Target, note string) error {
	result, err := c.pipeline.CheckBytecode(ctx, target)
	if err != nil {
		return err
	}

	c.withoutSources++
	for _, finding := range result.Findings {
		c.rows = append(c.rows, anchorRow{
			Target:   target.String(),
			Hook:     finding.Hook,
			Path:     finding.Path,
			Count:    lo.Ternary(finding.Outcome == drift.Present, 1, 0),
			Place:    finding.Title(),
			Bytecode: &finding,
		})
	}

	mark := "!"
	if err := result.Err(); err != nil {
		mark = "✗"
		c.breaks = append(c.breaks, fmt.Errorf("%s:\n%w", target, err))
	}

	fmt.Fprintf(&c.summary, "%s %-29s sources not checked; %s\n", mark, target, result.Summary())
	if note != "" {
		fmt.Fprintf(&c.summary, "  %s\n", note)
	}
	return nil
}

func (c *checker) addPlan(plan *patch.Plan) {
	c.rows = append(c.rows, anchorRows(plan)...)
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

// writeSummary writes one line for each target, and a verdict if the sources of several were to be checked.
func (c *checker) writeSummary(w io.Writer, targets int) error {
	text := c.summary.String()
	if c.withoutSources > 0 {
		text += "\n" + drift.WeakerThanBuild + "\n"
	}
	if withSources := targets - c.withoutSources; withSources > 1 {
		text += fmt.Sprintf("\nThe patch applies to %d of %d targets.\n", c.applies, withSources)
	}
	if c.explain != "" {
		text += "\nNext: compare with the last release that matched, which tells more about each change:\n  " +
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
