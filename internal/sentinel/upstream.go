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
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// FindCandidates returns a candidate for each git ref or, if refs is empty, for each Kafka version on Maven that
// versions.yaml does not list. An unknown ref is an [errkind.Invalid] error.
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
		c := Candidate{Name: ref}
		if commit, ok := list.Branches[ref]; ok {
			c.Branch = ref
			c.Commit = commit
		} else if commit, ok := list.Tags[ref]; ok {
			c.Tag = ref
			c.Commit = commit
		} else {
			return nil, errkind.Invalid.Errorf("--ref %q: %s has %d branches and %d tags, none of that name",
				ref, source.Redacted(client.Repository()), len(list.Branches), len(list.Tags))
		}
		out = append(out, c)
	}
	return out, nil
}

// Sources fetches the candidate's tree, and fills in c.Commit or c.Version from it.
func (c *Candidate) Sources(ctx context.Context, p *pipeline.Pipeline) (*source.Tree, error) {
	client := p.Upstream
	if c.Published {
		rel, err := c.Release(client.Matrix)
		if err != nil {
			return nil, err
		}
		tree, err := client.Sources(ctx, rel, p.Scope(rel))
		if err != nil {
			return tree, err
		}

		c.Commit = cmp.Or(tree.Commit, c.Commit)
		return tree, nil
	}

	tree, err := client.Clone(ctx, source.GitSpec{Tag: c.Tag, Branch: c.Branch, Commit: c.Commit})
	if err != nil {
		return nil, err
	}

	if c.Version == "" {
		if c.Version, err = source.VersionOf(tree.FS); err != nil {
			return nil, err
		}
	}

	if c.isPrerelease() && !strings.Contains(c.Tag, "-rc") {
		client.Log.Warn("tag name differs from the version in gradle.properties", "tag", c.Tag, "version", c.Version)
	}
	return tree, nil
}

// AddReleases adds the verified candidates to versions.yaml, versions.lock and outputs.lock in dir. Each file is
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
	for _, c := range candidates {
		if !c.Verified() {
			continue
		}
		rel, err := c.Release(client.Matrix)
		if err != nil {
			return err
		}
		if !strings.Contains(c.Entry, "maven") {
			rel.Sources = nil
		}
		if err := resolver.Relock(ctx, []versions.Release{rel}, client.Lock); err != nil {
			return err
		}
		locked := client.Lock.Releases[rel.String()]
		locked.Commit = cmp.Or(locked.Commit, c.Commit)

		text = versions.AddEntry(text, rel.Version, c.Entry)
		for _, t := range c.Targets {
			outputs.Put(t.Target, bundle.LockedOutput{
				JDK:        t.JDK,
				Generation: versions.Generation,
				Catalog:    t.catalog,
				Diff:       t.Diff,
				Jars:       t.Jars,
			})
		}
		added = append(added, c.Version)
	}

	if len(added) == 0 {
		return nil
	}
	if _, err := versions.ReadMatrix(text, "versions.yaml"); err != nil {
		return err
	}

	for name, text := range map[string][]byte{"versions.yaml": text, "versions.lock": client.Lock.Format()} {
		if err := renameio.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}

	client.Log.Info("added to versions.yaml, versions.lock and "+bundle.OutputsFile, "versions", strings.Join(added, ", "))
	return outputs.Write(filepath.Join(dir, bundle.OutputsFile))
}
