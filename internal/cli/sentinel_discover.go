package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/bundle"
	"observer-patch/internal/exit"
	"observer-patch/internal/release"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/source"
)

type discoverFlags struct {
	sentinelFlags
	refs []string
	add  bool
}

func newDiscoverCommand(env *Env) *cobra.Command {
	var d discoverFlags
	cmd := &cobra.Command{
		Use:   "discover",
		Short: "Check whether the patch fits new releases and branches of upstream",
		Long: `Look for releases on Maven that versions.yaml does not have, and try the newest hooks on each. The report says whether the patch works, which anchors moved, and what to add to versions.yaml and
versions.lock. With --ref, try a branch before there is a release.

Branches are checked but not built, because there are no published jars to compile against. The exit codes are
those of 'sentinel', and 1 if a release cannot be tried.`,
		Example: `  observer-patch sentinel discover
  observer-patch sentinel discover --steps build,proof
  observer-patch sentinel discover --ref trunk --ref 4.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd.Context(), env) },
	}
	f := cmd.Flags()
	f.StringArrayVar(&d.refs, "ref", nil, "try this branch (trunk, 4.3) or tag, instead of looking for new releases; may be given several times")
	f.StringVar(&d.src.gitURL, "git-url", "", "upstream's repository: a URL or a path")
	f.BoolVar(&d.add, "add", false, "write the releases that were built and proven into versions.yaml, versions.lock and outputs.lock in the folder of --data")
	d.flags(cmd, []string{"check", "generate"})
	return cmd
}

func (d *discoverFlags) run(ctx context.Context, env *Env) error {
	steps, err := d.check()
	if err != nil {
		return err
	}
	if d.add && (env.DataDir == "" || !slices.Contains(steps, sentinel.Proof)) {
		return exit.With(exit.Usage, errors.New("--add writes releases that were proven into the folder of --data: it needs --data . and --steps proof"))
	}
	u, err := newUpstream(env, &d.src, nil)
	if err != nil {
		return err
	}
	r := sentinel.Report{Tool: env.Version, Generation: release.Generation, Started: now(), Steps: steps}
	if r.Newcomers, err = u.newcomers(ctx, d.refs); err != nil {
		return err
	}
	scout := &sentinel.Scout{Matrix: u.matrix, Catalog: u.catalog, Known: u.releaseTree, New: u.newcomerTree, Changes: u.changes,
		Checker: func(n sentinel.Newcomer) *sentinel.Checker {
			if n.Published {
				return d.checker(u, steps)
			}
			return d.checker(u, slices.DeleteFunc(slices.Clone(steps), func(s sentinel.Step) bool { // there are no jars to compile against
				return !slices.Contains([]sentinel.Step{sentinel.Source, sentinel.Check, sentinel.Generate}, s)
			}))
		}}
	for i := range r.Newcomers {
		n := &r.Newcomers[i]
		if err := scout.Try(ctx, n); err != nil {
			return err
		}
		env.Log.Info("tried", "newcomer", n.Name, "verdict", n.Verdict)
	}
	if err := d.report(env, &r); err != nil {
		return err
	}
	if len(r.Newcomers) == 0 {
		env.Log.Info("upstream has nothing that versions.yaml does not have")
	}
	if d.add {
		if err := u.addReleases(ctx, r.Newcomers); err != nil {
			return err
		}
	}
	return r.Err()
}

// addReleases writes the releases that were built and proven into versions.yaml, versions.lock and outputs.lock.
func (u *upstream) addReleases(ctx context.Context, newcomers []sentinel.Newcomer) error {
	outputs, err := bundle.ReadOutputs(u.env.Data)
	if err != nil {
		return err
	}
	text, err := fs.ReadFile(u.env.Data, "versions.yaml")
	if err != nil {
		return err
	}
	var added []string
	for _, n := range newcomers {
		if !n.Proven() {
			continue
		}
		as, err := n.As(u.matrix)
		if err != nil {
			return err
		}
		if !strings.Contains(n.Entry, "maven") {
			as.Sources = nil
		}
		if err := u.maven.Relock(ctx, []release.Release{as}, u.lock); err != nil {
			return err
		}
		text = release.AddEntry(text, as.Version, n.Entry)
		t := n.Targets[0]
		result := bundle.LockedOutput{JDK: t.JDK, Generation: release.Generation, Diff: t.Diff, Jars: t.Jars}
		outputs.Put(t.Target, result)
		added = append(added, n.Version)
	}
	if len(added) == 0 {
		return nil
	}
	if _, err := release.ReadMatrix(text, "versions.yaml"); err != nil {
		return err
	}
	for name, text := range map[string][]byte{"versions.yaml": text, "versions.lock": u.lock.Format()} {
		if err := renameio.WriteFile(filepath.Join(u.env.DataDir, name), text, 0o644); err != nil {
			return err
		}
	}
	u.env.Log.Info("added to versions.yaml, versions.lock and "+bundle.OutputsFile, "releases", strings.Join(added, ", "))
	return outputs.Write(filepath.Join(u.env.DataDir, bundle.OutputsFile))
}

// newcomers returns the named refs, or what Maven has and the matrix has not.
func (u *upstream) newcomers(ctx context.Context, refs []string) ([]sentinel.Newcomer, error) {
	if len(refs) > 0 {
		return u.findRefs(ctx, refs)
	}
	versions, err := u.maven.Published(ctx, u.matrix.Releases[len(u.matrix.Releases)-1].String())
	return sentinel.NewVersions(u.matrix, versions), err
}

// findRefs returns branches and tags of upstream by their names.
func (u *upstream) findRefs(ctx context.Context, refs []string) ([]sentinel.Newcomer, error) {
	list, err := source.ListRefs(ctx, u.repository())
	if err != nil {
		return nil, err
	}
	var out []sentinel.Newcomer
	for _, ref := range refs {
		n := sentinel.Newcomer{Name: ref}
		if commit, ok := list.Branches[ref]; ok {
			n.Branch, n.Commit = ref, commit
		} else if commit, ok := list.Tags[ref]; ok {
			n.Tag, n.Commit = ref, commit
		} else {
			return nil, exit.With(exit.Usage, fmt.Errorf("--ref %q: %s has %d branches and %d tags, none of that name", ref, source.Redacted(u.repository()), len(list.Branches), len(list.Tags)))
		}
		out = append(out, n)
	}
	return out, nil
}

// newcomerTree returns a newcomer's tree: the published sources, else git's.
func (u *upstream) newcomerTree(ctx context.Context, n *sentinel.Newcomer) (*source.Tree, error) {
	if n.Published {
		as, err := n.As(u.matrix)
		if err != nil {
			return nil, err
		}
		tree, err := u.releaseTree(ctx, as)
		if err == nil {
			n.Commit = cmp.Or(tree.Commit, n.Commit)
		}
		return tree, err
	}
	spec := u.gitSpec()
	spec.Tag, spec.Branch, spec.Commit = n.Tag, n.Branch, n.Commit
	tree, err := source.Git(ctx, spec)
	if err != nil {
		return nil, err
	}
	if n.Version == "" {
		if n.Version, err = sentinel.VersionOf(tree.FS); err != nil {
			return nil, err
		}
	}
	if n.Tag != "" && strings.TrimPrefix(n.Tag, "v") != n.Version && !strings.Contains(n.Tag, "-rc") {
		u.env.Log.Warn("the tag's name is not the version that its files have", "tag", n.Tag, "version", n.Version)
	}
	return tree, nil
}
