// Command stock derives files from the published jars that versions.lock pins. Run it in the repository's root.
//
//	stock lock              adds the missing Kafka jars to stock.lock
//	stock libs VERSION DIR  copies the class path of a release to DIR
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "stock:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	text, err := os.ReadFile("versions.lock")
	if err != nil {
		return err
	}
	lock, err := release.ReadLock(text, "versions.lock")
	if err != nil {
		return err
	}
	switch {
	case len(args) == 1 && args[0] == "lock":
		return updateStock(lock)
	case len(args) == 3 && args[0] == "libs":
		return copyLibs(lock, args[1], args[2])
	}
	return errors.New("usage: stock lock | stock libs VERSION DIR")
}

func updateStock(lock *release.Lock) error {
	stock, err := host.ReadStock(os.DirFS("."))
	if err != nil {
		return err
	}
	jars, err := resolve(missingJars(lock, stock))
	if err != nil {
		return err
	}
	for _, a := range jars {
		if err := stock.Add(a.Coordinates.File(), a.Path); err != nil {
			return err
		}
	}
	return os.WriteFile(host.StockFile, stock.Format(), 0o644)
}

// missingJars returns the Kafka jars that lock pins and stock lacks.
func missingJars(lock *release.Lock, stock host.Stock) (missing []release.LockedArtifact) {
	for c, digest := range lock.Digests {
		if c.Group == "org.apache.kafka" && c.Classifier == "" && filepath.Ext(c.File()) == ".jar" && stock[c.File()] == "" {
			missing = append(missing, release.LockedArtifact{Coordinates: c, Digest: digest})
		}
	}
	return missing
}

func copyLibs(lock *release.Lock, version, dir string) error {
	locked, err := lock.Artifacts(version, "lab/2.13")
	if err != nil {
		return err
	}
	jars, err := resolve(locked)
	if err != nil {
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

func resolve(locked []release.LockedArtifact) ([]maven.Artifact, error) {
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
