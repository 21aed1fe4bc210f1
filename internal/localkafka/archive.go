package localkafka

import (
	"slices"
	"strings"
)

// ArchiveFlag is the prefix of the JVM flag that loads classes from a class data archive (JEP 350). A node ignores an
// archive that was created with a different class path.
const ArchiveFlag = "-XX:SharedArchiveFile="

// LightStartFlags returns JVM flags that reduce JIT compilation and garbage collection during startup.
func LightStartFlags() []string {
	return []string{"-XX:CompileThresholdScaling=5", "-XX:MetaspaceSize=128m"}
}

// archiveFlags returns those of the node's JVM flags that select a class data archive.
func (n *Node) archiveFlags() []string {
	return slices.DeleteFunc(slices.Clone(n.flags), func(f string) bool { return !strings.HasPrefix(f, ArchiveFlag) })
}
