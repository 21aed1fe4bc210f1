package maven

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
)

// Published returns all published versions of kafka_2.13, in repository order. The argument above must be an existing
// version. Published asks mvn to resolve a version range that starts there, which makes mvn download the current list
// of versions. It fails in offline mode.
func (r *Resolver) Published(ctx context.Context, above string) (versions []string, err error) {
	if r.Offline {
		return nil, errors.New("--offline: cannot list published versions")
	}
	err = r.Cache.Stage(ctx, func(dir string) error {
		versions, err = r.versionsOf(ctx, dir, jar(kafka, "kafka_2.13", "["+above+",)"))
		return err
	})
	return versions, err
}

// versionsOf resolves a version range and reads the maven-metadata files that mvn stores as a side effect.
func (r *Resolver) versionsOf(ctx context.Context, dir string, within Coordinates) ([]string, error) {
	p := newProject("published")
	p.Dependencies = []dependency{
		{
			Group:      within.Group,
			Artifact:   within.Artifact,
			Version:    within.Version,
			Type:       "jar",
			Exclusions: []exclusion{{Group: "*", Artifact: "*"}},
		},
	}

	if err := writePOM(dir, p); err != nil {
		return nil, err
	}
	if err := r.run(ctx, dir, nil); err != nil {
		return nil, fmt.Errorf("list the versions of %s:%s: %w", within.Group, within.Artifact, err)
	}

	_, paths, err := readResolved(dir)
	if err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("mvn succeeded, but did not resolve %s", within)
	}

	directory := filepath.Dir(filepath.Dir(paths[0]))
	lists, err := filepath.Glob(filepath.Join(directory, "maven-metadata-*.xml"))
	if err != nil {
		return nil, err
	}

	var out []string
	for _, file := range lists {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		found, err := readVersions(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		out = lo.Union(out, found)
	}

	if len(out) == 0 {
		return nil, fmt.Errorf("mvn resolved %s:%s, but left no list of versions in %s; expected maven-metadata-*.xml",
			within.Group, within.Artifact, directory)
	}
	return out, nil
}

func readVersions(text []byte) ([]string, error) {
	var m struct {
		Versions []string `xml:"versioning>versions>version"`
	}
	err := xml.Unmarshal(text, &m)
	return m.Versions, err
}

// SourcesOf returns the sources jars of the modules that the patch changes: core, metadata, storage, and server from
// Kafka 4.3.
func SourcesOf(rel versions.Release) []Coordinates {
	artifacts := []string{"kafka_2.13", "kafka-metadata", "kafka-storage"}
	if rel.Version.GreaterThanEqual(semver.MustParse("4.3.0-0")) {
		artifacts = append(artifacts, "kafka-server")
	}
	return lo.Map(artifacts, func(name string, _ int) Coordinates { return classified(name, rel.String(), "sources") })
}

// ModuleJar returns the coordinates of a Kafka jar, given an artifact ID such as "kafka-metadata".
func ModuleJar(rel versions.Release, artifact string) Coordinates {
	return jar(kafka, artifact, rel.String())
}

// ResolveUnlocked is like [Resolver.Resolve] for artifacts that are not pinned: their digests are computed, not
// verified. It prefers the local Maven repository.
func (r *Resolver) ResolveUnlocked(ctx context.Context, files []Coordinates) ([]Artifact, error) {
	lock := versions.NewLock()
	var missing []Coordinates
	for _, f := range files {
		if !r.inRepository(f, lock) {
			missing = append(missing, f)
		}
	}

	if len(missing) > 0 {
		if r.Offline {
			return nil, fmt.Errorf("--offline: %s is not in the local Maven repository", missing[0])
		}
		err := r.Cache.Stage(ctx, func(dir string) error { return r.pinArtifacts(ctx, dir, missing, lock) })
		if err != nil {
			return nil, err
		}
	}

	locked := make([]versions.LockedArtifact, len(files))
	for i, f := range files {
		locked[i] = versions.LockedArtifact{Coordinates: f, Digest: lock.Digests[f]}
	}
	return r.Resolve(ctx, locked)
}

// inRepository reports whether a local repository has a valid archive for c, and if so adds its digest to lock.
func (r *Resolver) inRepository(c Coordinates, lock *versions.Lock) bool {
	for _, repository := range r.Repositories {
		if d, err := digest(filepath.Join(repository, filepath.FromSlash(c.Path()))); err == nil {
			lock.Digests[c] = d
			return true
		}
	}
	return false
}
