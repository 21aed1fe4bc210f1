// Command stock copies the published class path of a release to a directory. Run it in the repository's root.
//
//	stock libs VERSION DIR
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"observer-patch/internal/upstream"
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
	if len(args) != 3 || args[0] != "libs" {
		return errors.New("usage: stock libs VERSION DIR")
	}
	lock, err := upstream.LoadLock(os.DirFS("."))
	if err != nil {
		return err
	}
	return copyLibs(lock, args[1], args[2])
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
