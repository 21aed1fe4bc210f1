package maintaincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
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
	var o explainOptions
	cmd := &cobra.Command{
		Use:   "explain --version V | --ref REF",
		Short: "Show, for each broken anchor, what upstream changed around it",
		Long: `For each anchor that does not match exactly once, show what happened to it since the last release in which it
matched, how upstream changed the enclosing method, and the likely new anchor, in any broker module.
Nothing is written.

The release does not have to be in versions.yaml. With --ref, use a branch or tag of upstream's git.`,
		Example: `  observer-patch anchors explain --version 4.4.0
  observer-patch anchors explain --ref trunk --hook reassignment
  observer-patch anchors explain --version 4.3.1 --dir TREE`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	f := cmd.Flags()
	o.sel.AddFlags(f)
	o.src.AddFlags(f)
	o.format.AddFlag(cmd)
	f.StringVar(&o.ref, "ref", "", "a branch (trunk, 4.3) or tag of upstream's git, instead of --version")
	f.StringArrayVar(&o.hooks, "hook", nil, "only this hook (repeatable)")
	return cmd
}

func (o *explainOptions) run(ctx context.Context, env *cmdutil.Env) error {
	byVersion := len(o.sel.Versions) == 1 && o.ref == ""
	byRef := len(o.sel.Versions) == 0 && o.ref != "" && o.src.Dir == ""
	if !byVersion && !byRef {
		return errkind.Invalid.Errorf("expected --version with one release, or --ref without --dir")
	}

	p, err := o.src.NewPipeline(env)
	if err != nil {
		return err
	}

	known := func(ctx context.Context, r release.Release) (*source.Tree, error) {
		return p.Upstream.Fetch(ctx, r, upstream.ScopeOf(r, p.Catalog.Modules(r)...))
	}

	p.Repair = true
	tree, targets, err := o.open(ctx, p)
	if err != nil {
		return err
	}

	seen := map[string]bool{}
	drifts := []explained{}
	var text strings.Builder
	for _, t := range targets {
		plan, err := patch.NewPlan(tree.FS, p.Catalog, t)
		if err != nil {
			return err
		}

		for _, m := range plan.Mismatches {
			selected := len(o.hooks) == 0 || slices.Contains(o.hooks, m.Hook)
			if seen[m.Pos] || !selected {
				continue
			}

			seen[m.Pos] = true
			e, err := sentinel.Explain(ctx, p.Upstream.Matrix, p.Catalog, known, tree.FS, t, m)
			if err != nil {
				return err
			}

			proposal, err := propose(tree.FS, p.Catalog, t, e)
			if err != nil {
				return err
			}

			drifts = append(drifts, explained{Drift: e.Drift(), Proposal: proposal})
			writeExplanation(&text, e)
			if proposal != nil {
				fmt.Fprintf(&text, "proposed anchor, for line %d of %s:\n%s\n", proposal.Line, proposal.Path, proposal.Entry)
			}
		}
	}

	if done, err := o.format.EncodeJSON(env.Out, drifts); done {
		return err
	}

	if len(drifts) == 0 {
		fmt.Fprintf(&text, "every anchor of %s matches exactly once\n", targets[0].Release)
	} else {
		text.WriteString("To repair them in a tree, see 'observer-patch anchors import --help'.\n")
	}

	_, err = io.WriteString(env.Out, text.String())
	return err
}

// explained is the JSON output of explain for one anchor.
type explained struct {
	sentinel.Drift
	Proposal *anchor.Proposal `json:"proposal,omitempty"`
}

// propose returns the likely new anchor of the hook that has a mismatch, or nil.
func propose(tree fs.FS, catalog *anchor.Catalog, t release.Target, e sentinel.Explanation) (*anchor.Proposal, error) {
	m := e.Miss
	hooks := lo.FlatMap(catalog.For(t), func(f anchor.FileHooks, _ int) []anchor.Hook { return f.Hooks })
	hook, found := lo.Find(hooks, func(h anchor.Hook) bool { return h.Pos == m.Pos })
	if !found || m.Cause == anchor.Present || m.Cause == anchor.Patched {
		return nil, nil
	}

	src, err := fs.ReadFile(tree, m.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	// If the comparison with the earlier release shows that the code was deleted, similar lines in this file are
	// unrelated.
	deleted := e.LastGood != "" && m.Cause == anchor.Deleted
	if proposal := anchor.Propose(m.Path, src, hook, t); proposal != nil && !deleted {
		return proposal, nil
	}
	return anchor.ProposeElsewhere(tree, m.Path, hook, t)
}

// open returns the selected source tree and its targets.
func (o *explainOptions) open(ctx context.Context, p *pipeline.Pipeline) (*source.Tree, []release.Target, error) {
	if o.ref == "" {
		targets, err := o.sel.Targets(p.Upstream.Matrix)
		if err != nil {
			return nil, nil, err
		}
		tree, err := p.Sources(ctx, targets[0].Release)
		return tree, targets, err
	}

	candidates, err := sentinel.FindCandidates(ctx, p.Upstream, []string{o.ref})
	if err != nil {
		return nil, nil, err
	}

	tree, err := candidates[0].Sources(ctx, p)
	if err != nil {
		return nil, nil, err
	}

	candidateRelease, err := candidates[0].Release(p.Upstream.Matrix)
	if err != nil {
		return nil, nil, err
	}

	one := release.Matrix{Releases: []release.Release{candidateRelease}}
	targets, err := one.Targets([]string{release.All}, o.sel.Variant)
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
edit and add files of this patch, and edit or move any hunk with its OBSERVER PATCH comment. For a new hook, in any
broker module, write '// OBSERVER PATCH: NAME: REASON' above the lines that you insert, or the line that you change.

A hunk that is new or has moved gets the shortest unique anchor. If its old anchor does not match, as with the
conflicts of 'apply --partial', earlier releases keep their anchor and their code.

Any other edit is refused with its file and line, and nothing is written. If the tree was made with --with-patch,
undo that patch first: 'patch -R -p1 <fix.diff' in the tree.`,
		Example: `  observer-patch --data . apply 4.1.0 --no-build --partial --source maven --out patched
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

			p.Repair = true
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
				if err := writeChanges(env, changes); err != nil {
					return err
				}
				return warnAboutLayers(env)
			})
		},
	}

	sel.AddFlagsAndArgs(cmd)
	src.AddFlags(cmd.Flags())
	cmd.Flags().StringVar(&from, "from", "", "the patched tree with your edits")
	return cmd
}

// writeChanges writes files into the directory of --data, and prints their paths.
func writeChanges(env *cmdutil.Env, changes patch.Tree) error {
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
}

// warnAboutLayers names the new hooks and classes, whose layer only the maintainer can choose.
func warnAboutLayers(env *cmdutil.Env) error {
	catalog, err := anchor.ReadCatalog(env.Data)
	if err != nil {
		return err
	}
	if _, err := catalog.Layers(); err != nil {
		env.Log.Warn("'generate --series' fails until you update the layers", "error", err)
	}
	return nil
}
