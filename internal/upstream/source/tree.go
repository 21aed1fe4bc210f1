// Package source returns the upstream files that hooks go into, from upstream's git, from
// the published sources jars or from a directory. The hooked files are the same bytes from all.
package source

import (
	"io/fs"

	"observer-patch/internal/upstream/maven"
)

// Tree is an upstream source tree, whole or in part.
type Tree struct {
	// FS has upstream's own paths, e.g. core/src/main/scala/kafka/cluster/Partition.scala.
	FS fs.FS
	// Origin describes for people where the tree came from.
	Origin string
	// Jars are the published sources that the tree was read from; empty for git and directories.
	Jars []maven.Artifact
	// Commit is the git commit; empty for jars and directories.
	Commit string
	// HasBuild is false for a tree made from sources jars: it can be patched and compiled
	// against the release's jars, but upstream's Gradle build cannot run in it.
	HasBuild bool
	// Skipped are paths that FS does not show because they are not regular files.
	Skipped []string
}
