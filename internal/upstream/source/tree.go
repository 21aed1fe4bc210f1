// Package source opens Kafka source trees from git, from Maven's sources jars or from a directory. The files that
// the patch touches are identical in all three.
package source

import (
	"io/fs"
	"path"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/maven"
)

// The remedies that select other sources.
var (
	UseMaven = errkind.Remedy{
		Purpose: "use Maven's sources, which need neither git nor Gradle plugins",
		Flag:    "--source maven",
		Setting: "source: maven",
	}
	UseMirror = errkind.Remedy{Purpose: "use another copy of Kafka's repository", Flag: "--git-url URL"}
	UseDir    = errkind.Remedy{Purpose: "use Kafka's unpacked source archive", Flag: "--dir TREE"}
)

// Tree is a complete or partial Kafka source tree.
type Tree struct {
	// FS uses repository paths, such as core/src/main/scala/kafka/cluster/Partition.scala.
	FS fs.FS
	// Origin is a human-readable description of where the tree came from.
	Origin string
	// Jars are the published sources that the tree was read from; empty for git and directories.
	Jars []maven.Artifact
	// Commit is the git commit; empty for jars and directories.
	Commit string
	// HasBuild reports whether the tree includes upstream's Gradle build scripts. It is false for a tree made from sources
	// jars, which can still be patched and compiled against the published jars.
	HasBuild bool
	// Skipped lists the paths omitted from FS because they are not regular files.
	Skipped []string
}

// Locate returns the path in FS of a file of Kafka's repository. The two can differ in a tree from sources jars,
// because the repository keeps a few Java files below src/main/scala, and the jars do not record that.
func (t *Tree) Locate(name string) string {
	if len(t.Jars) == 0 || path.Ext(name) != ".java" {
		return name
	}
	return strings.Replace(name, "/src/main/scala/", "/src/main/java/", 1)
}
