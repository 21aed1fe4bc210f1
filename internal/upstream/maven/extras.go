package maven

import (
	"context"
	"maps"
	"slices"

	"observer-patch/internal/upstream/versions"
)

// lockExtras pins the "extras" of a Kafka version that is already in lock. These are the jars and sources that only a
// user's own patches need: [versions.ExtraClasspath] and [versions.ExtraSources].
//
// A module is skipped if the repository lacks its jar, its sources or a dependency; a later call tries it again.
// Nothing is pinned if the sources of the broker's modules are unavailable.
func (r *Resolver) lockExtras(ctx context.Context, rel versions.Release, lock *versions.Lock) error {
	if !slices.Contains(rel.Sources, "maven") {
		return nil
	}

	err := r.Cache.Stage(ctx, func(dir string) error { return r.pinExtras(ctx, dir, rel, nil, lock) })
	if IsNotPublished(err) {
		r.progressf("%s: extra patches need the git tag: %v", rel, err)
		return nil
	}
	if err != nil {
		return err
	}
	return r.pinModules(ctx, rel, lock.UnpinnedModules(rel.String()), lock)
}

// pinModules pins the modules that Maven can resolve. It isolates unpublished modules by bisection, because each run of
// mvn takes seconds.
func (r *Resolver) pinModules(
	ctx context.Context, rel versions.Release, modules []versions.Module, lock *versions.Lock,
) error {
	if len(modules) == 0 {
		return nil
	}

	project := Project{Name: "extras"}
	for _, m := range modules {
		project.Roots = append(project.Roots, ModuleJar(rel, m.Artifact))
	}

	err := r.Cache.Stage(ctx, func(dir string) error {
		resolved, err := r.resolveClasspaths(ctx, dir, []Project{project})
		if err != nil {
			return err
		}
		return r.pinExtras(ctx, dir, rel, resolved[project.Name], lock)
	})
	if !IsNotPublished(err) {
		return err
	}

	if len(modules) == 1 {
		r.progressf("%s: extra patches cannot change %s: %v", rel, modules[0].Dir, err)
		return nil
	}

	half := len(modules) / 2
	if err := r.pinModules(ctx, rel, modules[:half], lock); err != nil {
		return err
	}
	return r.pinModules(ctx, rel, modules[half:], lock)
}

// pinExtras appends jars to the extra class path, and pins the sources of every module on either class path. A jar is
// never pinned without its sources, which a build needs to find the code that a patch affects.
func (r *Resolver) pinExtras(
	ctx context.Context, dir string, rel versions.Release, jars []Coordinates, lock *versions.Lock,
) error {
	uses := lock.Releases[rel.String()].Uses
	broker := uses["classpath/2.13"]
	all := extend(slices.Concat(broker, uses[versions.ExtraClasspath]), jars)
	jars = all[len(broker):]
	sources := ExtraSourcesOf(rel, all)
	pinned := slices.Concat(uses[versions.ExtraClasspath], uses[versions.ExtraSources])
	added := extend(pinned, slices.Concat(jars, sources))[len(pinned):]
	if len(added) == 0 {
		return nil
	}

	if err := r.pinArtifacts(ctx, dir, added, lock); err != nil {
		return err
	}

	uses[versions.ExtraClasspath] = jars
	uses[versions.ExtraSources] = sources
	maps.DeleteFunc(uses, func(_ string, list []Coordinates) bool { return len(list) == 0 })
	return nil
}

// ExtraSourcesOf returns the sources jars of the patchable modules among jars, without those of [SourcesOf].
func ExtraSourcesOf(rel versions.Release, jars []Coordinates) (sources []Coordinates) {
	for _, m := range versions.Modules {
		source := classified(m.Artifact, rel.String(), "sources")
		if !slices.Contains(SourcesOf(rel), source) && slices.Contains(jars, ModuleJar(rel, m.Artifact)) {
			sources = append(sources, source)
		}
	}
	return sources
}
