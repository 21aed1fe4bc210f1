// Command stock downloads Kafka's published artifacts for scripts and tests. Run it in the repository's root.
//
//	stock libs VERSION DIR
//	stock prefetch VERSION
//
// libs copies the class path of a Kafka version to a directory. prefetch caches the artifacts that 'make test' needs:
// all artifacts of the given Kafka version, and the sources of all other versions. It runs mvn only once, whereas the
// tests would run it dozens of times.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/samber/lo"

	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "stock:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	lock, err := upstream.LoadLock(os.DirFS("."))
	switch {
	case err != nil:
		return err
	case len(args) == 3 && args[0] == "libs":
		return copyLibs(lock, args[1], args[2])
	case len(args) == 2 && args[0] == "prefetch":
		return prefetch(lock, args[1])
	default:
		return errors.New("usage: stock libs VERSION DIR, or stock prefetch VERSION")
	}
}

func prefetch(lock *versions.Lock, testedVersion string) error {
	var wanted []versions.LockedArtifact
	for version, locked := range lock.Releases {
		for use := range locked.Uses {
			if version != testedVersion && use != "source" {
				continue
			}
			artifacts, err := lock.Artifacts(version, use)
			if err != nil {
				return err
			}
			wanted = append(wanted, artifacts...)
		}
	}
	_, err := resolve(lo.Uniq(wanted))
	return err
}

func copyLibs(lock *versions.Lock, version, dir string) error {
	locked, err := lock.Artifacts(version, "lab/2.13")
	if err != nil {
		return err
	}
	jars, err := resolve(locked)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, a := range jars {
		content, err := os.ReadFile(a.Path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, a.Coordinates.File()), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func resolve(locked []versions.LockedArtifact) ([]maven.Artifact, error) {
	dir, err := cache.Dir()
	if err != nil {
		return nil, err
	}
	c, err := cache.Open(dir)
	if err != nil {
		return nil, err
	}
	resolver := maven.Resolver{Cache: c, Repositories: maven.LocalRepositories(), Progress: os.Stderr}
	return resolver.Resolve(context.Background(), locked)
}
