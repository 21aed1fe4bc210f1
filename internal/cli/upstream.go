package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/anchor"
	"observer-patch/internal/build"
	"observer-patch/internal/bundle"
	"observer-patch/internal/drift"
	"observer-patch/internal/exit"
	"observer-patch/internal/maven"
	"observer-patch/internal/patch"
	"observer-patch/internal/release"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/source"
	"observer-patch/internal/toolchain"
)

// upstream gets the sources and libraries of releases, as the flags say.
type upstream struct {
	*sourceFlags
	env     *Env
	matrix  *release.Matrix
	catalog *anchor.Catalog
	lock    *release.Lock
	maven   *maven.Resolver // nil with --dir until it is needed
	targets []release.Target
}

// newUpstream reads what the flags need. Without a selection there are no targets.
func newUpstream(env *Env, flags *sourceFlags, sel *selection) (*upstream, error) {
	if flags.dir != "" && flags.gitURL != "" {
		return nil, exit.With(exit.Usage, errors.New("--dir and --git-url both say where the sources are; expected one of them"))
	}
	u := &upstream{sourceFlags: flags, env: env}
	err := flags.readWith()
	if err != nil {
		return nil, err
	}
	if u.matrix, err = env.matrix(); err != nil {
		return nil, err
	}
	if u.catalog, err = env.catalog(); err != nil {
		return nil, err
	}
	if u.lock, err = env.lock(); err != nil {
		return nil, err
	}
	if sel != nil {
		if u.targets, err = sel.targets(u.matrix); err != nil {
			return nil, err
		}
	}
	if flags.dir == "" {
		u.maven, err = env.resolver(flags.offline)
	}
	return u, err
}

// planned is the patch of one target, and the tree that it was made from.
type planned struct {
	*patch.Plan
	tree *source.Tree
}

// name names what is written: the target, and somebody's own patch if there is one.
func (p planned) name() string {
	if p.Theirs == nil {
		return p.Target.String()
	}
	return p.Target.String() + "-with-" + strings.TrimSuffix(p.Theirs.Name, filepath.Ext(p.Theirs.Name))
}

// each calls use with the patch of every target, and returns all errors of use. Targets of one release follow each other,
// and share a tree.
func (u *upstream) each(ctx context.Context, use func(planned) error) error {
	if first, last := u.targets[0].Release, u.targets[len(u.targets)-1].Release; u.dir != "" && first.String() != last.String() {
		return exit.With(exit.Usage, fmt.Errorf("--dir is the tree of one release, but --version selects those from %s to %s", first, last))
	}
	var failed []error
	var tree *source.Tree
	for i, t := range u.targets {
		err := ctx.Err()
		if err == nil && (i == 0 || t.Release.String() != u.targets[i-1].Release.String()) {
			tree, err = u.nextTree(ctx, t.Release)
		}
		var plan *patch.Plan
		if err == nil {
			if plan, err = u.plan(tree, u.catalog, t); exit.Code(err) == exit.Drift {
				// Somebody's patch does not fit this release, but it may fit the next one.
				failed = append(failed, fmt.Errorf("%s: %w", t, err))
				continue
			}
		}
		if err != nil {
			return errors.Join(append(failed, err)...)
		}
		failed = append(failed, use(planned{plan, tree}))
	}
	return errors.Join(failed...)
}

// nextTree returns the tree of a release. It warns if nobody has tested the release.
func (u *upstream) nextTree(ctx context.Context, r release.Release) (*source.Tree, error) {
	tree, err := u.releaseTree(ctx, r)
	if err == nil && r.Status == release.Untested {
		u.env.Log.Warn("nobody has tested the patch on this release", "release", r.String(), "with the hooks of", u.matrix.Before(r.Version).String())
	}
	return tree, err
}

// releaseTree returns the tree of a release.
func (u *upstream) releaseTree(ctx context.Context, r release.Release) (*source.Tree, error) {
	switch {
	case u.dir != "":
		tree, err := openTree(u.dir)
		if err == nil {
			if v, verr := sentinel.VersionOf(tree.FS); verr == nil && v != r.String() {
				u.env.Log.Warn("the folder of --dir has the sources of another release", "expected", r.String(), "found", v)
			}
		}
		return tree, err
	case u.gitURL != "":
		return u.tagTree(ctx, r)
	}
	missing := fmt.Errorf("no sources of %s in Maven", r)
	if slices.Contains(r.Sources, "maven") {
		tree, err := u.publishedTree(ctx, r)
		if err == nil || ctx.Err() != nil || exit.Code(err) == exit.Proof {
			return tree, err
		}
		missing = err
		if err := u.exists(ctx, r, err); err != nil {
			return nil, err
		}
	}
	tree, err := u.tagTree(ctx, r)
	if err == nil {
		u.env.Log.Info("the sources are those of upstream's tag, because Maven does not have them", "release", r.String(), "repository", u.repository())
		return tree, nil
	}
	if ctx.Err() != nil || exit.Code(err) == exit.Proof {
		return nil, err
	}
	return nil, u.unavailable(ctx, r, missing, err)
}

// exists returns an error if Maven has neither the sources nor the jar of an untested release.
func (u *upstream) exists(ctx context.Context, r release.Release, noSources error) error {
	if r.Status != release.Untested || !maven.NotPublished(noSources) {
		return nil
	}
	if _, err := u.maven.New(ctx, []maven.Coordinates{maven.ModuleJar(r, "kafka_2.13")}); !maven.NotPublished(err) {
		return nil
	}
	return exit.With(exit.Usage, fmt.Errorf("there is no Kafka %s; the nearest releases are %s", r, strings.Join(u.matrix.Around(r.Version), " and ")))
}

// openTree returns the tree in a folder that looks like upstream's.
func openTree(dir string) (*source.Tree, error) {
	if _, err := os.Stat(filepath.Join(dir, "core", "src", "main")); err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("%s is not a Kafka source tree: it has no core/src/main", dir))
	}
	return source.Dir(dir)
}

// publishedTree returns the tree in a release's sources jars.
func (u *upstream) publishedTree(ctx context.Context, r release.Release) (*source.Tree, error) {
	more := u.withSources(r)
	var jars []maven.Artifact
	if r.Status == release.Untested {
		more = append(maven.SourcesOf(r), more...)
	} else if locked, err := u.lock.Artifacts(r.String(), "source"); err != nil {
		return nil, err
	} else if jars, err = u.maven.Resolve(ctx, locked); err != nil {
		return nil, err
	}
	others, err := u.maven.New(ctx, more)
	if err != nil {
		return nil, err
	}
	return source.Maven(append(jars, others...))
}

// tagTree returns the tree of a release's tag. If the commit is known, it has to match.
func (u *upstream) tagTree(ctx context.Context, r release.Release) (*source.Tree, error) {
	spec := u.gitSpec()
	spec.Tag = r.Tag
	if l := u.lock.Releases[r.String()]; l != nil {
		spec.Commit = cmp.Or(l.Commit, l.CommitPrefix)
	}
	return source.Git(ctx, spec)
}

// gitSpec returns how to clone upstream's repository.
func (u *upstream) gitSpec() source.GitSpec {
	spec := source.GitSpec{URL: u.repository(), Cache: u.maven.Cache.Root(), Offline: u.offline}
	if isTerminal(u.env.Err) { // a log is not the place for a counter that rewrites its line
		spec.Progress = plainText{u.env.Err, "\r\n\t"}
	}
	return spec
}

// prepare adds the artifacts, the JDK and the log to what a bundle is made from.
func (u *upstream) prepare(ctx context.Context, s *bundle.Spec, c *compilerFlags) (err error) {
	s.Log = u.env.Log.With("target", s.Target.String())
	if u.dir != "" && s.Target.Release.Status != release.Untested {
		return exit.With(exit.Usage, fmt.Errorf("nothing proves that %s has the sources of Kafka %s; leave out --dir, and the tool takes those that versions.lock names", u.dir, s.Target.Release))
	}
	if u.maven == nil {
		if u.maven, err = u.env.resolver(u.offline); err != nil {
			return err
		}
	}
	lock, version := u.lock, s.Target.Release.String()
	if s.Target.Release.Status == release.Untested {
		if lock, err = u.maven.FirstUse(ctx, s.Target.Release); err != nil {
			return err
		}
	}
	classpath, cerr := lock.Artifacts(version, "classpath/"+s.Target.Scala)
	scalac, serr := lock.Artifacts(version, "scalac/"+s.Target.Scala)
	if err := cmp.Or(cerr, serr); err != nil {
		return err
	}
	locked := lock.Releases[version]
	s.Scala = locked.Scalac[s.Target.Scala]
	want := toolchain.Want{Oldest: locked.Javac, Scalac: s.Scala, Recorded: c.recorded, Home: c.jdk, AnyVersion: c.anyJDK}
	if s.JDK, err = toolchain.FindJDK(want); err != nil {
		return err
	}
	if !s.JDK.Supported {
		u.env.Log.Warn("compiling with a JDK that is not supported for this release", "jdk", s.JDK.Version)
	}
	if s.Classpath, err = u.maven.Resolve(ctx, classpath); err != nil {
		return err
	}
	s.Scalac, err = u.maven.Resolve(ctx, scalac)
	return err
}

// unavailable describes why a release has no sources, what its jars show without them, and how to get them.
func (u *upstream) unavailable(ctx context.Context, r release.Release, noJars, noTag error) error {
	var b strings.Builder
	if maven.NotPublished(noJars) {
		noJars = errors.New("the sources jars are not published")
	}
	fmt.Fprintf(&b, "the sources of Kafka %s could not be fetched\n  from Maven: %v\n  from git: %v\n", r, noJars, noTag)
	if r.Status == release.Untested {
		if changes, err := u.changes(ctx, r); err == nil {
			b.WriteString("Its jars are published. " + describeChanges(changes) + "\n")
		}
	}
	b.WriteString("Get the sources, and name them:\n")
	fmt.Fprintf(&b, "  --dir TREE      the unpacked source release, kafka-%s-src.tgz\n", r)
	fmt.Fprintf(&b, "  --git-url URL   a copy of upstream's repository with the tag %s", r.Tag)
	return errors.New(b.String())
}

// describeChanges describes what upstream changed around the hooks.
func describeChanges(c drift.Changes) string {
	if len(c.Files) == 0 {
		return fmt.Sprintf("Upstream changed none of the %d files that the patch changes since %s.", c.Of, c.Since)
	}
	text := fmt.Sprintf("Upstream changed %d of the %d files that the patch changes since %s", len(c.Files), c.Of, c.Since)
	var hooks []string
	for _, f := range c.Files {
		for _, h := range f.Hooks {
			hooks = append(hooks, h+" in "+path.Base(f.Path))
		}
	}
	if len(hooks) == 0 {
		return text + ", but no method with a hook."
	}
	return text + ", and the methods of these hooks: " + strings.Join(hooks, ", ") + "."
}

// changes compares the published jars of a release that versions.yaml does not have with those of the release before it.
func (u *upstream) changes(ctx context.Context, r release.Release) (drift.Changes, error) {
	like := u.matrix.Before(r.Version)
	t := release.Target{Release: like, Mode: like.Modes[0], Scala: like.Scala[0]}
	jars := map[string][2]string{}
	for _, f := range u.catalog.For(t) {
		module, err := build.ModuleOf(f.Path)
		if _, have := jars[module]; err != nil || have || f.New != nil {
			continue
		}
		artifact := build.ArtifactOf(module, t.Scala)
		now, err := u.maven.New(ctx, []maven.Coordinates{maven.ModuleJar(r, artifact)})
		if err != nil {
			return drift.Changes{}, err
		}
		c := maven.ModuleJar(like, artifact)
		old, err := u.maven.Resolve(ctx, []release.LockedArtifact{{Coordinates: c, Digest: u.lock.Digests[c]}})
		if err != nil {
			return drift.Changes{}, err
		}
		jars[module] = [2]string{old[0].Path, now[0].Path}
	}
	sources, err := u.publishedTree(ctx, like)
	if err != nil {
		return drift.Changes{}, err
	}
	return drift.Classes(t, sources.FS, u.catalog, jars)
}
