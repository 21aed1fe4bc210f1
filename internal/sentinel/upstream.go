package sentinel

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
)

// FindCandidates returns the named git refs or, without any, the Maven releases that are missing from the matrix.
// An unknown ref is an [errkind.Invalid] error.
func FindCandidates(ctx context.Context, client *upstream.Client, refs []string) ([]Candidate, error) {
	if len(refs) > 0 {
		return findRefs(ctx, client, refs)
	}
	resolver, err := client.Maven()
	if err != nil {
		return nil, err
	}
	versions, err := resolver.Published(ctx, client.Matrix.Releases[len(client.Matrix.Releases)-1].String())
	return NewVersions(client.Matrix, versions), err
}

// findRefs returns branches and tags of upstream by their names.
func findRefs(ctx context.Context, client *upstream.Client, refs []string) ([]Candidate, error) {
	list, err := source.ListRefs(ctx, client.Repository())
	if err != nil {
		return nil, err
	}
	var out []Candidate
	for _, ref := range refs {
		n := Candidate{Name: ref}
		if commit, ok := list.Branches[ref]; ok {
			n.Branch = ref
			n.Commit = commit
		} else if commit, ok := list.Tags[ref]; ok {
			n.Tag = ref
			n.Commit = commit
		} else {
			return nil, errkind.Invalid.Errorf("--ref %q: %s has %d branches and %d tags, none of that name",
				ref, source.Redacted(client.Repository()), len(list.Branches), len(list.Tags))
		}
		out = append(out, n)
	}
	return out, nil
}

// Sources fetches the candidate's tree, and fills in n.Commit or n.Version from it.
func (n *Candidate) Sources(ctx context.Context, client *upstream.Client) (*source.Tree, error) {
	if n.Published {
		rel, err := n.Release(client.Matrix)
		if err != nil {
			return nil, err
		}
		tree, err := client.Sources(ctx, rel, upstream.HookedModules)
		if err == nil {
			n.Commit = cmp.Or(tree.Commit, n.Commit)
		}
		return tree, err
	}
	tree, err := client.Clone(ctx, source.GitSpec{Tag: n.Tag, Branch: n.Branch, Commit: n.Commit})
	if err != nil {
		return nil, err
	}
	if n.Version == "" {
		if n.Version, err = source.VersionOf(tree.FS); err != nil {
			return nil, err
		}
	}
	if n.isPrerelease() && !strings.Contains(n.Tag, "-rc") {
		client.Log.Warn("tag name differs from the version in gradle.properties", "tag", n.Tag, "version", n.Version)
	}
	return tree, nil
}

// AddReleases adds the proven candidates to versions.yaml, versions.lock and outputs.lock in dir. Each file is
// replaced atomically.
func AddReleases(ctx context.Context, p *pipeline.Pipeline, dir string, candidates []Candidate) error {
	client := p.Upstream
	resolver, err := client.Maven()
	if err != nil {
		return err
	}
	outputs, err := bundle.ReadOutputs(os.DirFS(dir))
	if err != nil {
		return err
	}
	text, err := fs.ReadFile(os.DirFS(dir), "versions.yaml")
	if err != nil {
		return err
	}
	var added []string
	for _, n := range candidates {
		if !n.Proven() {
			continue
		}
		rel, err := n.Release(client.Matrix)
		if err != nil {
			return err
		}
		if !strings.Contains(n.Entry, "maven") {
			rel.Sources = nil
		}
		if err := resolver.Relock(ctx, []release.Release{rel}, client.Lock); err != nil {
			return err
		}
		text = release.AddEntry(text, rel.Version, n.Entry)
		for _, t := range n.Targets {
			outputs.Put(t.Target, bundle.LockedOutput{
				JDK:        t.JDK,
				Generation: release.Generation,
				Catalog:    p.Catalog.Digest(),
				Diff:       t.Diff,
				Jars:       t.Jars,
			})
		}
		added = append(added, n.Version)
	}
	if len(added) == 0 {
		return nil
	}
	if _, err := release.ReadMatrix(text, "versions.yaml"); err != nil {
		return err
	}
	for name, text := range map[string][]byte{"versions.yaml": text, "versions.lock": client.Lock.Format()} {
		if err := renameio.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	client.Log.Info("added to versions.yaml, versions.lock and "+bundle.OutputsFile, "releases", strings.Join(added, ", "))
	return outputs.Write(filepath.Join(dir, bundle.OutputsFile))
}
