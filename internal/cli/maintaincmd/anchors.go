package maintaincmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
)

// NewAnchors returns the anchors command.
func NewAnchors(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "anchors",
		Short: "Explain anchors that no longer match, and copy edits of a patched tree into the hooks",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newExplainCommand(env), newImportCommand(env))
	return cmd
}

type explainOptions struct {
	sel    cmdutil.TargetFlags
	src    cmdutil.SourceFlags
	format cmdutil.Format
	ref    string
	hooks  []string
}

func newExplainCommand(env *cmdutil.Env) *cobra.Command {
	var s explainOptions
	cmd := &cobra.Command{
		Use:   "explain --version V | --ref REF",
		Short: "Show, for each broken anchor, what upstream changed around it",
		Long: `For each anchor that does not match exactly once, show what happened to it since the last release in which it
matched, and how upstream changed the enclosing method. Nothing is written.

The release does not have to be in versions.yaml. With --ref, use a branch or tag of upstream's git.`,
		Example: `  observer-patch anchors explain --version 4.4.0
  observer-patch anchors explain --ref trunk --hook reassignment
  observer-patch anchors explain --version 4.3.1 --dir TREE`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd.Context(), env) },
	}
	f := cmd.Flags()
	s.sel.AddFlags(f)
	s.src.AddFlags(f)
	s.format.AddFlag(cmd)
	f.StringVar(&s.ref, "ref", "", "a branch (trunk, 4.3) or tag of upstream's git, instead of --version")
	f.StringArrayVar(&s.hooks, "hook", nil, "only this hook (repeatable)")
	return cmd
}

func (s *explainOptions) run(ctx context.Context, env *cmdutil.Env) error {
	if (s.ref == "") == (len(s.sel.Versions) == 0) || len(s.sel.Versions) > 1 || s.ref != "" && s.src.Dir != "" {
		return errkind.Invalid.Errorf("expected --version with one release, or --ref without --dir")
	}
	p, err := s.src.NewPipeline(env)
	if err != nil {
		return err
	}
	known := func(ctx context.Context, r release.Release) (*source.Tree, error) {
		return p.Upstream.Fetch(ctx, r, upstream.HookedModules)
	}
	tree, targets, err := s.open(ctx, p)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	drifts := []sentinel.Drift{}
	var text strings.Builder
	for _, t := range targets {
		plan, err := patch.NewPlan(tree.FS, p.Catalog, t)
		if err != nil {
			return err
		}
		for _, m := range plan.Mismatches {
			if seen[m.Pos] || len(s.hooks) > 0 && !slices.Contains(s.hooks, m.Hook) {
				continue
			}
			seen[m.Pos] = true
			e, err := sentinel.Explain(ctx, p.Upstream.Matrix, p.Catalog, known, tree.FS, t, m)
			if err != nil {
				return err
			}
			drifts = append(drifts, e.Drift())
			writeExplanation(&text, e)
		}
	}
	if done, err := s.format.EncodeJSON(env.Out, drifts); done {
		return err
	}
	if len(drifts) == 0 {
		fmt.Fprintf(&text, "every anchor of %s matches exactly once\n", targets[0].Release)
	}
	_, err = io.WriteString(env.Out, text.String())
	return err
}

// open returns the selected source tree and its targets.
func (s *explainOptions) open(ctx context.Context, p *pipeline.Pipeline) (*source.Tree, []release.Target, error) {
	if s.ref == "" {
		targets, err := s.sel.Targets(p.Upstream.Matrix)
		if err != nil {
			return nil, nil, err
		}
		tree, err := p.Sources(ctx, targets[0].Release)
		return tree, targets, err
	}
	list, err := sentinel.FindCandidates(ctx, p.Upstream, []string{s.ref})
	if err != nil {
		return nil, nil, err
	}
	tree, err := list[0].Sources(ctx, p.Upstream)
	if err != nil {
		return nil, nil, err
	}
	as, err := list[0].Release(p.Upstream.Matrix)
	if err != nil {
		return nil, nil, err
	}
	one := release.Matrix{Releases: []release.Release{as}}
	targets, err := one.Targets([]string{release.All}, s.sel.Mode, s.sel.Scala)
	return tree, targets, err
}

// writeExplanation renders a mismatch with the upstream change that caused it.
func writeExplanation(b *strings.Builder, e sentinel.Explanation) {
	fmt.Fprintf(b, "%s\n", e.Miss.String())
	if len(e.Elsewhere) > 0 {
		fmt.Fprintf(b, "perhaps now in %s\n", strings.Join(e.Elsewhere, ", "))
	}
	switch {
	case e.LastGood == "":
		b.WriteString("no release of the matrix has it: the anchor is new, or wrong\n")
	case e.Member != "":
		fmt.Fprintf(b, "last found in %s, in: %s\n", e.LastGood, e.Member)
	default:
		fmt.Fprintf(b, "last found in %s\n", e.LastGood)
	}
	if len(e.Diff) > 0 {
		fmt.Fprintf(b, "\n%s", e.Diff)
	} else if e.Member != "" {
		b.WriteString("nothing in it changed\n")
	}
	b.WriteString("\n")
}

func newImportCommand(env *cmdutil.Env) *cobra.Command {
	var sel cmdutil.TargetFlags
	var src cmdutil.SourceFlags
	var from string
	cmd := &cobra.Command{
		Use:   "import VERSION --from TREE",
		Short: "Copy your edits of a patched tree into anchors/ and patches/",
		Long: `Copy what you changed in a tree of 'apply' into anchors/ and patches/ in the --data directory. You can
edit this patch's own files, add new ones, and edit the code between an OBSERVER PATCH comment and
upstream's next line.

Any other edit is refused with its file and line, and nothing is written. If the tree was made with --with-patch,
undo that patch first: 'patch -R -p1 <fix.diff' in the tree.`,
		Example: `  observer-patch --data . apply 4.1.0 --no-build --source maven --out patched
  observer-patch --data . anchors import 4.1.0 --from patched/source`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if env.DataDir == "" || from == "" {
				return errkind.Invalid.Errorf("expected --data with the directory to change, and --from with the patched tree")
			}
			p, targets, err := src.Open(env, &sel)
			if err != nil {
				return err
			}
			if len(targets) != 1 {
				return errkind.Invalid.Errorf("--from is the tree of one release and mode")
			}
			edited, err := upstream.OpenDir(from)
			if err != nil {
				return err
			}
			return p.ForEach(cmd.Context(), targets, func(b *pipeline.Build) error {
				if err := b.Run(cmd.Context(), pipeline.Check); err != nil {
					return err
				}
				changes, err := b.Plan.Import(b.Source.FS, edited.FS, env.Data)
				if err != nil {
					return errkind.Refused.Wrap(err)
				}
				for _, f := range changes.Files {
					file := filepath.Join(env.DataDir, filepath.FromSlash(f.Path))
					if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
						return err
					}
					if err := renameio.WriteFile(file, f.After, 0o644); err != nil {
						return err
					}
					fmt.Fprintln(env.Out, f.Path)
				}
				return nil
			})
		},
	}
	sel.AddFlagsAndArgs(cmd)
	src.AddFlags(cmd.Flags())
	cmd.Flags().StringVar(&from, "from", "", "the patched tree with your edits")
	return cmd
}
