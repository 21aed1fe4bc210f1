package maintaincmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

// NewAnchors returns the anchors command, which helps a maintainer repair the patch after Kafka's sources change. An
// anchor is a pattern that locates the place in a source file where the patch makes a change.
func NewAnchors(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "anchors",
		Short: "Diagnose and repair the patch after Kafka's sources have changed",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newExplainCommand(env), newImportCommand(env))
	return cmd
}

// allHunks selects the full profile, which has the anchors of the minimal one too.
func allHunks() cmdutil.TargetFlags {
	return cmdutil.TargetFlags{Variant: versions.Variant{Profile: string(versions.Full)}}
}

type explainOptions struct {
	sel    cmdutil.TargetFlags
	src    cmdutil.SourceFlags
	format cli.Format
}

func newExplainCommand(env *cmdutil.Env) *cobra.Command {
	o := explainOptions{sel: allHunks()}
	cmd := &cobra.Command{
		Use:   "explain VERSION",
		Short: "Show the upstream change that broke each anchor",
		Long: `An anchor is a pattern that locates one change of the patch in Kafka's sources. For each anchor that no
longer matches, show how Kafka's code has changed, and suggest a new anchor. Nothing is written.`,
		Example: `  observer-patch anchors explain 4.4.0
  observer-patch anchors explain 4.3.1 --dir TREE`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	o.sel.AddFlagsAndArgs(cmd)
	o.src.AddFlags(cmd.Flags())
	o.format.AddFlag(cmd)
	return cmd
}

func (o *explainOptions) run(ctx context.Context, env *cmdutil.Env) error {
	if len(o.sel.Versions) == 0 {
		return errkind.Invalid.Errorf("expected one Kafka version, such as 4.1.0")
	}

	// Open rejects --dir together with --git-url, so set the directory afterwards. This command needs both: the directory
	// holds the sources to explain, and the repository holds the earlier versions to compare them with.
	published := o.src
	published.Dir = ""
	p, targets, err := published.Open(env, &o.sel)
	if err != nil {
		return err
	}
	p.Upstream.Dir = o.src.Dir

	repairs, err := sentinel.ProposeRepairs(ctx, p, targets)
	if err != nil {
		return err
	}

	drifts := []sentinel.Drift{}
	var text strings.Builder
	for _, r := range repairs {
		drifts = append(drifts, r.Drift())
		writeExplanation(&text, r)
	}

	if done, err := o.format.EncodeJSON(env.Out, drifts); done {
		return err
	}

	if len(drifts) == 0 {
		fmt.Fprintf(&text, "every anchor of %s matches exactly once\n", targets[0].Release)
	} else {
		text.WriteString("To repair these anchors, see 'observer-patch anchors import --help'.\n")
	}

	_, err = io.WriteString(env.Out, text.String())
	return err
}

// writeExplanation renders a mismatch with the upstream change that caused it.
func writeExplanation(b *strings.Builder, e sentinel.Explanation) {
	fmt.Fprintf(b, "%s\n", e.Miss.String())
	if len(e.Elsewhere) > 0 {
		fmt.Fprintf(b, "perhaps now in %s\n", strings.Join(e.Elsewhere, ", "))
	}

	if e.BaselineError != "" {
		fmt.Fprintln(b, e.BaselineError)
	}

	switch {
	case e.LastGood == "" && e.BaselineError != "":
	case e.LastGood == "":
		b.WriteString("the anchor matches in no supported Kafka version, so it is either new or wrong\n")
	case e.Member != "":
		fmt.Fprintf(b, "last found in %s, in: %s\n", e.LastGood, e.Member)
	default:
		fmt.Fprintf(b, "last found in %s\n", e.LastGood)
	}

	b.WriteString(e.Drift().Suggestion())
	if len(e.Diff) > 0 {
		fmt.Fprintf(b, "\n%s", e.Diff)
	} else if e.Member != "" {
		b.WriteString("that declaration is unchanged\n")
	}
	b.WriteString("\n")
}

func newImportCommand(env *cmdutil.Env) *cobra.Command {
	sel := allHunks()
	var src cmdutil.SourceFlags
	var from string
	cmd := &cobra.Command{
		Use:   "import VERSION --from TREE",
		Short: "Copy your edits of a patched tree into anchors/ and patches/",
		Long: `Update the patch from a source tree that 'apply' wrote and you have edited. The changes are written to
anchors/ and patches/ in the --data directory.

Mark each change to one of Kafka's own files with a comment above it: '// OBSERVER PATCH: NAME: REASON'. The
command refuses unmarked changes. See 'observer-patch help anchors.md'.`,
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
				return errkind.Invalid.Errorf("--from holds a single source tree; select exactly one Kafka version and mode")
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

				changes, err := b.Plan.Import(b.Source.FS, edited.FS, env.Data, p.Upstream.Matrix.Releases)
				if err != nil {
					return errkind.Refused.Wrap(err)
				}
				changed, err := patch.ChangedCatalog(env.Data, changes)
				if err != nil {
					return err
				}
				if err := sentinel.CheckImport(cmd.Context(), p, changed, b.Target.Release); err != nil {
					return err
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

// writeChanges writes the changed files to the --data directory, and prints their paths.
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

// warnAboutLayers logs a warning if patches/series.yaml is incomplete. That file assigns each hook (a change to Kafka's
// code) and each added class to a layer (a feature of the patch). The maintainer must add new hooks and classes to it
// manually.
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
