package upstream

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// Scope selects the modules of a tree that is made from sources jars.
type Scope int

// The scopes. Each includes those before it.
const (
	DefaultModules Scope = iota // the modules that the patch changes, which every build fetches
	BrokerModules               // all modules that a broker runs
	AllModules                  // all patchable modules, including Connect and Streams
)

// ScopeOf returns the smallest scope that includes the modules in the given directories.
func ScopeOf(r versions.Release, modules ...string) Scope {
	scope := DefaultModules
	for _, dir := range modules {
		isDefault := slices.ContainsFunc(maven.SourcesOf(r), func(c maven.Coordinates) bool {
			return versions.ModuleFor(c.Artifact).Dir == dir
		})
		switch {
		case isDefault:
		case versions.ModuleAt(dir).Broker:
			scope = BrokerModules
		default:
			return AllModules
		}
	}
	return scope
}

// Sources returns the source tree of a Kafka version. It opens [Options.Dir] if set, and otherwise calls
// [Client.Fetch].
func (c *Client) Sources(ctx context.Context, r versions.Release, scope Scope) (*source.Tree, error) {
	if c.Dir == "" {
		return c.Fetch(ctx, r, scope)
	}

	tree, err := OpenDir(c.Dir)
	if err != nil {
		return nil, err
	}
	if version, err := source.VersionOf(tree.FS); err == nil && version != r.String() {
		c.Log.Warn("--dir contains the sources of a different Kafka version", "expected", r.String(), "found", version)
	}
	return tree, nil
}

// OpenDir returns the tree in a directory that has the layout of upstream's repository.
func OpenDir(dir string) (*source.Tree, error) {
	if _, err := os.Stat(filepath.Join(dir, "core", "src", "main")); err != nil {
		return nil, errkind.Invalid.Errorf("%s is not a Kafka source tree: it has no core/src/main", dir)
	}
	return source.Dir(dir)
}

// Fetch returns the source tree of a Kafka version from git or Maven, according to [Options.Policy]. A tree from Maven
// contains only the modules in scope. If both git and Maven fail, the error is an [*UnavailableError].
func (c *Client) Fetch(ctx context.Context, r versions.Release, scope Scope) (*source.Tree, error) {
	// Fall back from git to Maven, or vice versa, only after an unclassified error such as a network failure. Never fall
	// back after an interruption or a classified error such as a wrong digest.
	isFinal := func(err error) bool { return ctx.Err() != nil || errkind.Of(err) != errkind.Other }
	var gitErr error
	if c.Policy == PreferGit || c.Policy == OnlyGit {
		tree, err := c.fromTag(ctx, r)
		unreachable, ok := errors.AsType[*source.UnreachableError](err)
		if !ok || isFinal(err) {
			return tree, err
		}
		if c.Policy == OnlyGit {
			return nil, errkind.WithRemedies(err, source.UseMirror, source.UseMaven)
		}
		gitErr = err
		if c.OnFallback != nil {
			c.fallback.Do(func() { c.OnFallback(unreachable) })
		}
	}

	tree, mavenErr := c.FetchFromMaven(ctx, r, scope)
	if c.Policy == OnlyMaven || isFinal(mavenErr) {
		return tree, mavenErr
	}

	if gitErr == nil {
		tree, gitErr = c.fromTag(ctx, r)
		if gitErr == nil {
			c.Log.Info("sources are unavailable from Maven; using the git tag",
				"version", r.String(), "repository", source.Redacted(c.Repository()))
		}
		if isFinal(gitErr) {
			return tree, gitErr
		}
	}
	unavailable := &UnavailableError{Release: r, Maven: mavenErr, Git: gitErr}
	return nil, errkind.WithRemedies(unavailable, source.UseDir, source.UseMirror)
}

// FetchLocked is like [Client.Fetch], but uses Maven regardless of the policy if versions.lock does not pin the tag.
func (c *Client) FetchLocked(ctx context.Context, r versions.Release, scope Scope) (*source.Tree, error) {
	if c.LockedCommit(r) == "" {
		return c.FetchFromMaven(ctx, r, scope)
	}
	return c.Fetch(ctx, r, scope)
}

// FetchFromMaven returns the tree of Maven's sources jars, regardless of the policy.
func (c *Client) FetchFromMaven(ctx context.Context, r versions.Release, scope Scope) (*source.Tree, error) {
	if !slices.Contains(r.Sources, "maven") {
		return nil, fmt.Errorf("no sources of %s in Maven", r)
	}

	resolver, err := c.Maven()
	if err != nil {
		return nil, err
	}
	if r.Status == versions.Untested {
		return c.fromUnlockedJars(ctx, resolver, r, scope)
	}

	locked, err := c.LockedSources(r, scope)
	if err != nil {
		return nil, err
	}

	jars, err := resolver.Resolve(ctx, locked)
	if err != nil {
		return nil, err
	}
	return source.Maven(jars)
}

// LockedSources returns the sources jars that versions.lock pins for a Kafka version, or an error if there are none.
func (c *Client) LockedSources(r versions.Release, scope Scope) ([]versions.LockedArtifact, error) {
	locked, err := c.Lock.Artifacts(r.String(), "source")
	if err != nil || scope == DefaultModules {
		return locked, err
	}
	extra, err := c.Lock.Artifacts(r.String(), versions.ExtraSources)
	extra = slices.DeleteFunc(extra, func(a versions.LockedArtifact) bool {
		return ScopeOf(r, versions.ModuleFor(a.Coordinates.Artifact).Dir) > scope
	})
	return append(locked, extra...), err
}

// LockedInputs returns the files that a build of the target takes from Maven. It is empty for an untested version.
func (c *Client) LockedInputs(t versions.Target, scope Scope) (all []versions.LockedArtifact) {
	if c.Policy != OnlyGit && c.Dir == "" {
		all, _ = c.LockedSources(t.Release, scope)
	}
	uses := []string{"classpath/" + t.Scala, "scalac/" + t.Scala}
	if scope == AllModules {
		uses = append(uses, versions.ExtraClasspath)
	}
	for _, use := range uses {
		locked, _ := c.Lock.Artifacts(t.Release.String(), use)
		all = append(all, locked...)
	}
	return all
}

// fromUnlockedJars returns the sources of an untested Kafka version. They are limited to the broker's modules.
func (c *Client) fromUnlockedJars(
	ctx context.Context, resolver *maven.Resolver, r versions.Release, scope Scope,
) (*source.Tree, error) {
	jars, err := resolver.ResolveUnlocked(ctx, maven.SourcesOf(r))
	if maven.IsNotPublished(err) {
		// Some Kafka versions have jars but no sources jars. Report that the Kafka version does not exist only if its core
		// jar is missing too.
		core := []maven.Coordinates{maven.ModuleJar(r, "kafka_2.13")}
		if _, err := resolver.ResolveUnlocked(ctx, core); maven.IsNotPublished(err) {
			return nil, errkind.Invalid.Errorf(
				"your Maven repositories have no Kafka %s; the nearest versions are %s\n%w",
				r, strings.Join(c.Matrix.Around(r.Version), " and "), err)
		}
	}
	if err != nil {
		return nil, err
	}

	if scope > DefaultModules {
		pins, err := c.Pins(ctx, r)
		if err != nil {
			return nil, err
		}
		extra, err := resolver.ResolveUnlocked(ctx, maven.ExtraSourcesOf(r, pins.Uses["classpath/2.13"]))
		if err != nil {
			return nil, err
		}
		jars = append(jars, extra...)
	}
	return source.Maven(jars)
}

func (c *Client) fromTag(ctx context.Context, r versions.Release) (*source.Tree, error) {
	locked := c.LockedCommit(r)
	tree, err := c.Clone(ctx, source.GitSpec{Tag: r.Tag, Commit: locked})
	if err != nil {
		return nil, err
	}

	if locked == "" && r.Status != versions.Untested {
		c.Log.Warn("versions.lock does not pin this tag; a build compares the files that it patches with Maven's sources",
			"tag", r.Tag, "commit", tree.Commit)
	}
	return tree, nil
}

// LockedCommit returns the commit id of a Kafka version's tag. It is empty if none is locked.
func (c *Client) LockedCommit(r versions.Release) string {
	if locked := c.Lock.Releases[r.String()]; locked != nil {
		return locked.Commit
	}
	return ""
}

// Clone returns the tree of ref.Tag or ref.Branch, which must be at ref.Commit. It sets the other fields of ref.
func (c *Client) Clone(ctx context.Context, ref source.GitSpec) (*source.Tree, error) {
	resolver, err := c.Maven()
	if err != nil {
		return nil, err
	}

	c.cloning.Lock()
	defer c.cloning.Unlock()
	earlier := c.unreachable
	ref.URL = c.Repository()
	ref.Cache = resolver.Cache.Root()
	ref.Required = c.Policy == OnlyGit
	ref.Progress = c.GitProgress
	ref.Offline = c.Offline || earlier != nil
	tree, err := source.Git(ctx, ref)
	unreachable, failed := errors.AsType[*source.UnreachableError](err)
	switch {
	case failed && earlier != nil: // the tag is not in the cache
		return nil, earlier
	case failed && !c.Offline:
		c.unreachable = unreachable
	}
	return tree, err
}

// UnavailableError reports that neither Maven nor git provided the sources of a Kafka version.
type UnavailableError struct {
	Release versions.Release
	Maven   error
	Git     error
}

// Error implements error.
func (e *UnavailableError) Error() string {
	return fmt.Sprintf("the sources of Kafka %s could not be fetched from Maven or git\n  from Maven: %v\n  from git: %v",
		e.Release, e.Maven, e.Git)
}
