package buildcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/textutil"
)

// generateResult is the output of generate for one target.
type generateResult struct {
	Target string `json:"target"`
	// Out is the path of the diff, or of the directory of the series.
	Out string `json:"out,omitempty"`
	patch.Summary
	// Lost lists the hunks that the preceding supported version gets, but this untested version does not.
	Lost anchor.LostHunks `json:"lostHunks,omitempty"`
	// Patches are the files of the series, in order.
	Patches []pipeline.SeriesPatch `json:"patches,omitempty"`
}

// NewGenerate returns the generate command.
func NewGenerate(env *cmdutil.Env) *cobra.Command {
	var sel cmdutil.TargetFlags
	var src cmdutil.SourceFlags
	var format cli.Format
	var out string
	var series bool
	cmd := &cobra.Command{
		Use:   "generate VERSION",
		Short: "Write the patch as a diff, for patch -p1 or git apply",
		Example: `  observer-patch generate 4.1.0 --out 4.1.0.diff
  observer-patch generate 4.1.0 --series`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			outIsFile := filepath.Ext(out) == ".diff"
			if series && outIsFile {
				return errkind.Invalid.Errorf("--out %s is a file name, but --series writes several files; pass a directory", out)
			}

			p, targets, err := src.Open(env, &sel)
			if err != nil {
				return err
			}
			var rows []generateResult
			err = p.ForEach(cmd.Context(), targets, func(b *pipeline.Build) error {
				if err := b.Run(cmd.Context(), pipeline.Apply); err != nil {
					return err
				}

				row := generateResult{Target: b.Name(), Summary: b.Tree.Summary(), Lost: b.Plan.Lost}
				var err error
				switch {
				case series:
					row.Out = filepath.Join(out, b.Name()+"-series")
					row.Patches, err = b.WriteSeries(cmd.Context(), row.Out)
				case outIsFile && len(targets) == 1:
					row.Out = out
					err = writeDiff(b, row.Out)
				default:
					row.Out = filepath.Join(out, b.Name()+".diff")
					err = writeDiff(b, row.Out)
				}
				if err != nil {
					return err
				}

				rows = append(rows, row)
				return nil
			})
			return errors.Join(err, printGenerated(env, format, rows))
		},
	}

	sel.AddFlagsAndArgs(cmd)
	src.AddFlags(cmd.Flags())
	src.AddExtraPatchFlag(cmd.Flags())
	format.AddFlag(cmd)
	cmd.Flags().StringVar(&out, "out", "dist",
		"output directory, or the name of a .diff file")
	cmd.Flags().BoolVar(&series, "series", false,
		"write one patch per feature, for git am")
	return cmd
}

func writeDiff(b *pipeline.Build, file string) error {
	diff, err := b.SourceDiff()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return outdir.WriteFile(file, diff)
}

// printGenerated prints the size of the patch and the output path for each target.
func printGenerated(env *cmdutil.Env, f cli.Format, rows []generateResult) error {
	if len(rows) == 0 {
		return nil
	}
	if done, err := f.EncodeJSON(env.Out, rows); done {
		return err
	}

	var out strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&out, "✓ %-29s %s   %s\n", r.Target, addedLines(r.Summary), r.Out)
		if len(r.Lost) > 0 {
			fmt.Fprintf(&out, "! %-29s %s\n", r.Target, r.Lost)
		}
		for _, p := range r.Patches {
			fmt.Fprintf(&out, "  %-32s %+5d  %s\n", p.File, p.Inserted, p.Subject)
		}
	}

	_, err := io.WriteString(env.Out, out.String())
	return err
}

func addedLines(s patch.Summary) string {
	text := textutil.Count(s.Inserted, "added line") + " in " + textutil.Count(s.Files, "file")
	if s.Added > 0 {
		text += fmt.Sprintf(", %d of them new", s.Added)
	}
	return text
}
