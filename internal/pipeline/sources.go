package pipeline

import (
	"context"
	"errors"
	"slices"

	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
)

// Sources returns the tree of a release, with every module that the configured patches affect. If an untested
// release has no sources, the [*upstream.UnavailableError] describes what its jars reveal.
func (p *Pipeline) Sources(ctx context.Context, r release.Release) (*source.Tree, error) {
	tree, err := p.Upstream.Sources(ctx, r, p.scope())
	if unavailable, ok := errors.AsType[*upstream.UnavailableError](err); ok && r.Status == release.Untested {
		if changes, err := p.UpstreamChanges(ctx, r); err == nil {
			unavailable.Note = "Its jars are published. " + changes.Summary()
		}
	}
	return tree, err
}

// scope returns the modules that the configured patches can affect.
func (p *Pipeline) scope() upstream.Scope {
	unhooked := func(module string) bool { return module != "core" && module != "metadata" }
	if len(p.ExtraPatches) > 0 {
		return upstream.AllModules
	}
	if p.CustomPatch != nil && slices.ContainsFunc(compile.ModulesIn(p.CustomPatch.Text), unhooked) {
		return upstream.AllModules
	}
	return upstream.HookedModules
}

// UpstreamChanges compares the published jars of an untested release with those of the supported release before
// it, in the files that the patch changes. It does not need the new release's sources.
func (p *Pipeline) UpstreamChanges(ctx context.Context, r release.Release) (drift.Changes, error) {
	resolver, err := p.Upstream.Maven()
	if err != nil {
		return drift.Changes{}, err
	}
	previous := p.Upstream.Matrix.Before(r.Version)
	target := release.Target{Release: previous, Mode: previous.Modes[0], Scala: previous.Scala[0]}
	jars := map[string][2]string{}
	for _, f := range p.Catalog.For(target) {
		module, err := compile.ModuleOf(f.Path)
		if _, seen := jars[module]; err != nil || seen || f.New != nil {
			continue
		}
		artifact := compile.ArtifactOf(module, target.Scala)
		after, err := resolver.ResolveUnlocked(ctx, []maven.Coordinates{maven.ModuleJar(r, artifact)})
		if err != nil {
			return drift.Changes{}, err
		}
		locked := release.LockedArtifact{Coordinates: maven.ModuleJar(previous, artifact)}
		locked.Digest = p.Upstream.Lock.Digests[locked.Coordinates]
		before, err := resolver.Resolve(ctx, []release.LockedArtifact{locked})
		if err != nil {
			return drift.Changes{}, err
		}
		jars[module] = [2]string{before[0].Path, after[0].Path}
	}
	sourcesJars, err := p.Upstream.Artifacts(ctx, previous, "source")
	if err != nil {
		return drift.Changes{}, err
	}
	sources, err := source.Maven(sourcesJars)
	if err != nil {
		return drift.Changes{}, err
	}
	return drift.Classes(target, sources.FS, p.Catalog, jars)
}
