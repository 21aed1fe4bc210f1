package maven

import (
	"context"
	"maps"
	"slices"

	"observer-patch/internal/upstream/release"
)

// lockExtras pins [release.ExtraClasspath] and [release.ExtraSources] for a release that lock already has. If
// upstream did not publish all modules outside the broker, it pins those of the broker; if it did not publish
// their sources either, nothing.
func (r *Resolver) lockExtras(ctx context.Context, rel release.Release, lock *release.Lock) error {
	v := rel.String()
	if !slices.Contains(rel.Sources, "maven") || lock.Releases[v].Uses[release.ExtraSources] != nil {
		return nil
	}
	project := Project{Name: "extras"}
	for _, m := range release.Modules {
		if !m.Broker {
			project.Roots = append(project.Roots, jar(kafka, m.Artifact, v))
		}
	}
	err := r.Cache.Stage(ctx, func(dir string) error {
		resolved, err := resolveClasspaths(ctx, dir, []Project{project}, nil)
		if err != nil {
			return err
		}
		return r.pinExtras(ctx, dir, rel, resolved[project.Name], lock)
	})
	if IsNotPublished(err) {
		r.progressf("%s: extra patches cannot change Connect, Streams and the tools: %v", v, err)
		err = r.Cache.Stage(ctx, func(dir string) error { return r.pinExtras(ctx, dir, rel, nil, lock) })
	}
	if IsNotPublished(err) {
		r.progressf("%s: extra patches need the git tag: %v", v, err)
		return nil
	}
	return err
}

// pinExtras pins the jars that the broker's class path lacks, and the sources of the modules in either.
func (r *Resolver) pinExtras(
	ctx context.Context, dir string, rel release.Release, jars []Coordinates, lock *release.Lock,
) error {
	uses := lock.Releases[rel.String()].Uses
	broker := uses["classpath/2.13"]
	all := extend(broker, jars)
	jars, sources := all[len(broker):], ExtraSourcesOf(rel, all)
	if err := r.pinArtifacts(ctx, dir, slices.Concat(jars, sources), lock); err != nil {
		return err
	}
	uses[release.ExtraClasspath], uses[release.ExtraSources] = jars, sources
	maps.DeleteFunc(uses, func(_ string, list []Coordinates) bool { return len(list) == 0 })
	return nil
}

// ExtraSourcesOf returns the sources jars of the patchable modules among jars, without those of [SourcesOf].
func ExtraSourcesOf(rel release.Release, jars []Coordinates) (sources []Coordinates) {
	for _, m := range release.Modules {
		if m.Dir != "metadata" && slices.Contains(jars, ModuleJar(rel, m.Artifact)) {
			sources = append(sources, classified(m.Artifact, rel.String(), "sources"))
		}
	}
	return sources
}
