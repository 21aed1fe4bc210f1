// Package maventest provides tests with the artifacts in versions.lock and a JDK. Its functions fail the test on
// error. Those that need Java or Maven leave it out of 'make quick'.
package maventest

import (
	"context"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/release"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/tier"
)

// Lock returns the repository's versions.lock.
func Lock(t testing.TB) *release.Lock {
	t.Helper()
	text, err := fs.ReadFile(observerpatch.Data(), "versions.lock")
	require.NoError(t, err)
	lock, err := release.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	return lock
}

// Matrix returns the repository's versions.yaml.
func Matrix(t testing.TB) *release.Matrix {
	t.Helper()
	text, err := fs.ReadFile(observerpatch.Data(), "versions.yaml")
	require.NoError(t, err)
	matrix, err := release.ReadMatrix(text, "versions.yaml")
	require.NoError(t, err)
	return matrix
}

// Target returns a release's target in its first mode and with its first Scala version.
func Target(t testing.TB, version string) release.Target {
	t.Helper()
	target, err := Matrix(t).Target(version, release.Variant{})
	require.NoError(t, err)
	return target
}

// Targets returns the releases that an expression such as "all" selects, in every mode and with every Scala version.
// All have the full profile.
func Targets(t testing.TB, versions string) []release.Target {
	t.Helper()
	targets, err := Matrix(t).Targets([]string{versions}, release.Variant{Mode: release.All, Scala: release.All})
	require.NoError(t, err)
	return targets
}

// Sources returns the source tree in a release's sources jars.
func Sources(t testing.TB, version string) fs.FS {
	t.Helper()
	tree, err := source.Maven(Resolve(t.Context(), t, version, "source", nil))
	require.NoError(t, err)
	return tree.FS // in memory
}

// OldestScalac is the oldest Scala compiler in versions.lock: a JDK that runs it runs all the others.
const OldestScalac = "2.12.18"

// JDK returns a JDK that builds every release.
func JDK(t testing.TB) toolchain.JDK {
	t.Helper()
	tier.Full(t)
	jdk, err := toolchain.FindJDK(toolchain.JDKRequirement{Scalac: OldestScalac})
	require.NoError(t, err)
	return jdk
}

// Resolve returns a release's artifacts for a use such as "classpath/2.13", in locked order and filtered by keep if
// it is not nil.
func Resolve(
	ctx context.Context, t testing.TB, version, use string, keep func(maven.Coordinates) bool,
) []maven.Artifact {
	t.Helper()
	tier.Full(t)
	all, err := Lock(t).Artifacts(version, use)
	require.NoError(t, err)
	var wanted []release.LockedArtifact
	for _, a := range all {
		if keep == nil || keep(a.Coordinates) {
			wanted = append(wanted, a)
		}
	}
	return Fetch(ctx, t, wanted)
}

// Fetch returns artifacts from the cache, downloading and verifying those that are missing.
func Fetch(ctx context.Context, t testing.TB, wanted []release.LockedArtifact) []maven.Artifact {
	t.Helper()
	tier.Full(t)
	dir, err := cache.Dir()
	require.NoError(t, err)
	c, err := cache.Open(dir)
	require.NoError(t, err)
	found, err := (&maven.Resolver{Cache: c, Repositories: maven.LocalRepositories()}).Resolve(ctx, wanted)
	require.NoError(t, err)
	return found
}
