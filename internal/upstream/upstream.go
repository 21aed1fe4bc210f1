// Package upstream obtains the sources and libraries of Kafka versions from git, Maven or a directory, and checks them
// against versions.lock.
package upstream

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// DefaultGitURL is the repository in which Kafka is developed.
const DefaultGitURL = "https://github.com/apache/kafka.git"

// Policy selects between git and Maven.
type Policy int

// The policies. A digest or commit that differs from versions.lock never causes a fallback.
const (
	PreferMaven Policy = iota // the sources jars, or the tag if they cannot be fetched
	PreferGit                 // the tag, or the sources jars if the repository is unreachable
	OnlyMaven
	OnlyGit
)

// DefaultPolicy returns the policy to use if the user has not chosen one. Only a Gradle build benefits from a git
// checkout.
func DefaultPolicy(runsGradle bool) Policy {
	if runsGradle {
		return PreferGit
	}
	return PreferMaven
}

// Options configure a [Client].
type Options struct {
	Policy Policy
	// Dir is a source tree to use instead of git and Maven.
	Dir string
	// GitURL is a URL or path that replaces DefaultGitURL.
	GitURL string
	// Offline allows only the cache and the local Maven repository.
	Offline bool
	// MavenProgress and GitProgress receive download progress. Either may be nil.
	MavenProgress io.Writer
	GitProgress   io.Writer
	// OnFallback, if not nil, is called once if PreferGit falls back to Maven.
	OnFallback func(reason error)
	// Log must not be nil.
	Log *slog.Logger
}

// Client fetches upstream's files. Once it has found git or Maven unreachable, it uses only cached files from there,
// and otherwise returns the first error. It is safe for concurrent use.
type Client struct {
	Options
	Matrix *versions.Matrix
	Lock   *versions.Lock

	resolver func() (*maven.Resolver, error)
	// unreachable remembers that git could not be reached, so that a build of several Kafka versions waits for the timeout
	// only once. Parallel builds therefore take turns with git.
	unreachable *source.UnreachableError
	cloning     sync.Mutex
	fallback    sync.Once
}

// New returns a client for the Kafka versions in data's versions.yaml and versions.lock. It does not use the network.
func New(data fs.FS, opts Options) (*Client, error) {
	if opts.Dir != "" && opts.GitURL != "" {
		return nil, errkind.Invalid.Errorf("--dir and --git-url are mutually exclusive")
	}

	matrix, err := load(data, "versions.yaml", versions.ReadMatrix)
	if err != nil {
		return nil, err
	}

	lock, err := LoadLock(data)
	if err != nil {
		return nil, err
	}
	return &Client{Options: opts, Matrix: matrix, Lock: lock, resolver: sync.OnceValues(opts.newResolver)}, nil
}

// LoadLock parses versions.lock in data. A missing or malformed file is an error.
func LoadLock(data fs.FS) (*versions.Lock, error) {
	return load(data, "versions.lock", versions.ReadLock)
}

func load[T any](data fs.FS, name string, parse func([]byte, string) (*T, error)) (*T, error) {
	text, err := fs.ReadFile(data, name)
	if err != nil {
		return nil, err
	}
	return parse(text, name)
}

func (o Options) newResolver() (*maven.Resolver, error) {
	dir, err := cache.Dir()
	if err != nil {
		return nil, err
	}

	store, err := cache.Open(dir)
	if err != nil {
		return nil, err
	}

	return &maven.Resolver{
		Cache:        store,
		Repositories: maven.LocalRepositories(),
		Offline:      o.Offline,
		Progress:     o.MavenProgress,
		Log:          o.Log,
	}, nil
}

// Maven returns the artifact resolver. The first call opens the cache, and fails if it cannot be created.
func (c *Client) Maven() (*maven.Resolver, error) { return c.resolver() }

// Repository returns the URL or path of the git repository. It may contain credentials; see [source.Redacted].
func (c *Client) Repository() string { return cmp.Or(c.GitURL, DefaultGitURL) }

// Pins returns the compiler versions and artifacts of a Kafka version. An untested Kafka version, which versions.lock
// does not have, is pinned in the cache on first use.
func (c *Client) Pins(ctx context.Context, r versions.Release) (*versions.LockedRelease, error) {
	lock, err := c.LockFor(ctx, r)
	if err != nil {
		return nil, err
	}
	if lock.Releases[r.String()] == nil {
		return nil, fmt.Errorf("versions.lock does not list Kafka %s; add it in a clone of observer-patch with "+
			"'observer-patch sentinel --data . --add --until check --version %[1]s'", r)
	}
	return lock.Releases[r.String()], nil
}

// Artifacts fetches the files of a list in versions.lock, in order. use is the list's name, such as "classpath/2.13".
func (c *Client) Artifacts(ctx context.Context, r versions.Release, use string) ([]maven.Artifact, error) {
	lock, err := c.LockFor(ctx, r)
	if err != nil {
		return nil, err
	}

	locked, err := lock.Artifacts(r.String(), use)
	if err != nil {
		return nil, err
	}

	resolver, err := c.Maven()
	if err != nil {
		return nil, err
	}
	return resolver.Resolve(ctx, locked)
}

// CheckPinned returns an [errkind.Refused] error unless r is supported or was already pinned by a build on this
// machine. Call it when r comes from an untrusted artifact. Otherwise, someone who controls a mirror could invent a
// Kafka version, whose files would be trusted on first use and pass verification.
func (c *Client) CheckPinned(r versions.Release) error {
	if r.Status != versions.Untested {
		return nil
	}
	resolver, err := c.Maven()
	if err != nil {
		return err
	}
	if !resolver.HasFirstUse(r) {
		return errkind.Refused.Errorf("it claims to contain Kafka %s, which is not in versions.lock; if you expect that "+
			"version and trust your Maven repository, run 'observer-patch apply --version %[1]s' first", r)
	}
	return nil
}

// LockFor returns versions.lock or, for an untested Kafka version, the lock of [maven.Resolver.FirstUse].
func (c *Client) LockFor(ctx context.Context, r versions.Release) (*versions.Lock, error) {
	if r.Status != versions.Untested {
		return c.Lock, nil
	}
	resolver, err := c.Maven()
	if err != nil {
		return nil, err
	}
	return resolver.FirstUse(ctx, r)
}
