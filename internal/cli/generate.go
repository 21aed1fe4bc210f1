package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/operate"
	"observer-patch/internal/outdir"
	"observer-patch/internal/patch"
)

// written is one line of generate's and apply's output.
type written struct {
	Target string `json:"target"`
	// Out is the file or folder; empty for a dry run.
	Out string `json:"out,omitempty"`
	// Whole is false for a tree that upstream's own build cannot run in.
	Whole bool `json:"wholeTree"`
	patch.Summary
}

func newGenerateCommand(env *Env) *cobra.Command {
	var sel selection
	var src sourceFlags
	var format format
	var out string
	cmd := &cobra.Command{
		Use:     "generate VERSION",
		Short:   "Write the patch as a diff, for patch -p1 or git apply",
		Example: "  observer-patch generate 4.1.0 --out 4.1.0.diff",
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := newUpstream(env, &src, &sel)
			if err != nil {
				return err
			}
			var rows []written
			err = u.each(cmd.Context(), func(p planned) error {
				text, err := diffText(env.Version, p.Plan)
				if err != nil {
					return err
				}
				file := filepath.Join(out, p.name()+".diff")
				if len(u.targets) == 1 && filepath.Ext(out) == ".diff" {
					file = out
				}
				if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
					return err
				}
				if err := outdir.WriteFile(file, text); err != nil {
					return err
				}
				rows = append(rows, written{Target: p.name(), Out: file, Whole: p.tree.Whole, Summary: p.Tree.Summary()})
				return nil
			})
			return errors.Join(err, printWritten(env, format, rows))
		},
	}
	sel.of(cmd)
	src.flags(cmd.Flags())
	src.withFlag(cmd.Flags())
	format.flag(cmd)
	cmd.Flags().StringVar(&out, "out", "dist", "folder for the diffs, <target>.diff each; or, for one release, a file that ends in .diff")
	return cmd
}

// diffText returns the diff file of a plan as a version of this tool writes it, with its header. A plan with misses is an
// error.
func diffText(version string, p *patch.Plan) ([]byte, error) {
	if err := p.Err(); err != nil {
		return nil, err
	}
	text, err := p.Tree.Diff()
	return append([]byte(p.Tree.Header(p.Target, version)), text...), err
}

// printWritten prints a line about the patch and the output of each target.
func printWritten(env *Env, f format, rows []written) error {
	if len(rows) == 0 {
		return nil
	}
	if done, err := f.encode(env.Out, rows); done {
		return err
	}
	var out strings.Builder
	partial := false
	for _, r := range rows {
		partial = partial || !r.Whole && r.Out != "" && filepath.Ext(r.Out) != ".diff"
		fmt.Fprintf(&out, "✓ %-24s %s   %s\n", r.Target, addedLines(r.Summary), cmp.Or(r.Out, "(nothing was written)"))
	}
	if partial {
		out.WriteString("\nGradle cannot build these sources: Maven has only a part of them. For the whole tree, add --dir or --git-url.\n")
	}
	_, err := io.WriteString(env.Out, out.String())
	return err
}

func addedLines(s patch.Summary) string {
	text := operate.Count(s.Inserted, "added line") + " in " + operate.Count(s.Files, "file")
	if s.Added > 0 {
		text += fmt.Sprintf(", %d of them new", s.Added)
	}
	return text
}
