package maven

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	jarfile "observer-patch/internal/jvm/jar"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
)

// oldestJavac is the major version of the oldest JDK that a newly locked Kafka version is compiled with.
const oldestJavac = 17

// Relock resolves the dependencies of the Kafka versions and adds them to lock. It never changes an existing entry: a
// different digest or artifact list is an [errkind.Integrity] error.
func (r *Resolver) Relock(ctx context.Context, releases []versions.Release, lock *versions.Lock) error {
	if err := r.lockBrokers(ctx, releases, lock); err != nil {
		return err
	}
	for _, rel := range releases {
		if err := r.lockExtras(ctx, rel, lock); err != nil {
			return err
		}
	}
	return nil
}

// Pin adds the digests of the files that lock does not have yet.
func (r *Resolver) Pin(ctx context.Context, files []Coordinates, lock *versions.Lock) error {
	missing := lo.Reject(files, func(c Coordinates, _ int) bool { return lo.HasKey(lock.Digests, c) })
	if len(missing) == 0 {
		return nil
	}
	return r.Cache.Stage(ctx, func(dir string) error { return r.pinArtifacts(ctx, dir, missing, lock) })
}

func (r *Resolver) lockBrokers(ctx context.Context, releases []versions.Release, lock *versions.Lock) error {
	return r.Cache.Stage(ctx, func(dir string) error {
		classpaths, err := r.classpaths(ctx, dir, releases)
		if err != nil {
			return err
		}

		files := map[Coordinates]bool{}
		lists := map[string]map[string][]Coordinates{}
		for _, rel := range releases {
			lists[rel.String()] = lockedLists(rel, classpaths)
			for _, list := range lists[rel.String()] {
				for _, c := range list {
					files[c] = true
				}
			}
		}

		if err := r.pinArtifacts(ctx, dir, slices.SortedFunc(maps.Keys(files), byName), lock); err != nil {
			return err
		}

		for _, rel := range releases {
			if err := relockRelease(rel, lists[rel.String()], lock); err != nil {
				return err
			}
		}
		return nil
	})
}

// firstUseDirectory holds the trust-on-first-use locks in the cache. Different builds of the tool share a cache, so
// increment the number whenever the lock format changes.
const firstUseDirectory = "untested/2"

// FirstUse returns a trust-on-first-use lock for a Kafka version that is not in versions.lock. The lock is stored in
// the cache and reused by later builds. The first call fails in offline mode.
func (r *Resolver) FirstUse(ctx context.Context, rel versions.Release) (*versions.Lock, error) {
	path := r.firstUsePath(rel)
	text, err := os.ReadFile(path)
	if err == nil {
		return readFirstUseLock(text, path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if r.Offline {
		return nil, fmt.Errorf("--offline: this machine has not built Kafka %s before, so its dependencies are unknown; "+
			"run once without --offline", rel)
	}

	rel.Sources = nil // the sources may come from git
	lock := versions.NewLock()
	if err := r.Relock(ctx, []versions.Release{rel}, lock); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return lock, renameio.WriteFile(path, lock.Format(), 0o644)
}

// HasFirstUse reports whether an earlier call of [Resolver.FirstUse] has pinned a Kafka version on this machine.
func (r *Resolver) HasFirstUse(rel versions.Release) bool {
	_, err := os.Stat(r.firstUsePath(rel))
	return err == nil
}

func (r *Resolver) firstUsePath(rel versions.Release) string {
	return filepath.Join(r.Cache.Root(), firstUseDirectory, rel.String()+".lock")
}

func readFirstUseLock(text []byte, path string) (*versions.Lock, error) {
	lock, err := versions.ReadLock(text, path)
	if err != nil {
		return nil, fmt.Errorf("%w\nRestore that file, or delete it to trust the next download instead", err)
	}
	return lock, nil
}

func byName(a, b Coordinates) int { return strings.Compare(a.String(), b.String()) }

func (r *Resolver) classpaths(
	ctx context.Context, dir string, releases []versions.Release,
) (map[string][]Coordinates, error) {
	var projects []Project
	for _, rel := range releases {
		projects = append(projects, releaseProjects(rel)...)
	}

	r.progressf("resolving %d class paths", len(projects))
	out, err := r.resolveClasspaths(ctx, filepath.Join(dir, "first"), projects)
	if err != nil {
		return nil, err
	}

	projects = nil
	for _, rel := range releases {
		projects = append(projects, dependentProjects(rel, out)...)
	}

	r.progressf("resolving %d class paths for compilers, logging and tests", len(projects))
	more, err := r.resolveClasspaths(ctx, filepath.Join(dir, "second"), projects)
	if err != nil {
		return nil, err
	}

	maps.Copy(out, more)
	return out, nil
}

// pinArtifacts downloads files, adds their digests to lock and caches them.
func (r *Resolver) pinArtifacts(ctx context.Context, dir string, files []Coordinates, lock *versions.Lock) error {
	paths, err := r.fetchWithProgress(ctx, filepath.Join(dir, "copy"), files, 0, false)
	if err != nil {
		return fmt.Errorf("fetch %s: %w", textutil.Count(len(files), "file"), err)
	}

	var conflicts []error
	for i, c := range files {
		d, err := digest(paths[i])
		if err == nil && c.IsKafkaJar() {
			d.Classes, err = jarfile.ClassesDigestAt(paths[i])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		if err := lock.Add(c, d); err != nil {
			conflicts = append(conflicts, err)
			continue
		}

		if _, err := r.Cache.Put(key(c, d), paths[i]); err != nil {
			return err
		}
	}
	return errkind.Integrity.Wrap(errors.Join(conflicts...))
}

func key(c Coordinates, d versions.Digest) cache.Key {
	return cache.Key{SHA256: d.SHA256, Size: d.Size, Name: c.File()}
}

// digest hashes a file after checking that it is a ZIP archive, so a truncated download is never pinned. It uses
// archive/zip, because package jar rejects the archive comments of some libraries.
func digest(path string) (versions.Digest, error) {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return versions.Digest{}, fmt.Errorf("%s: %w", path, err)
	}
	if err := archive.Close(); err != nil {
		return versions.Digest{}, err
	}

	sum, size, err := safefs.Digest(path)
	return versions.Digest{SHA256: sum, Size: size}, err
}

func relockRelease(rel versions.Release, lists map[string][]Coordinates, lock *versions.Lock) error {
	v := rel.String()
	entry := lock.Releases[v]
	if entry == nil {
		entry = &versions.LockedRelease{
			Javac:  oldestJavac,
			Scalac: map[string]string{},
			Uses:   map[string][]Coordinates{},
		}
		lock.Releases[v] = entry
	}

	for _, use := range slices.Sorted(maps.Keys(lists)) {
		if err := lock.Put(v, use, lists[use]); err != nil {
			return err
		}
		if scala, ok := strings.CutPrefix(use, "scalac/"); ok {
			entry.Scalac[scala] = versionOf(lists[use], "scala-compiler")
		}
	}
	return nil
}
