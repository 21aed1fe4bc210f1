package localkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

const archiveFlag = "-XX:SharedArchiveFile="

// ArchiveClasses runs a short-lived broker in dir, which must be absent or empty, and writes its class data archive
// (JEP 350) to the file archive. Only the Mode, Classpath and Java of spec are used.
func ArchiveClasses(ctx context.Context, spec Spec, dir, archive string) error {
	c, err := Start(ctx, Spec{
		Mode:         spec.Mode,
		Classpath:    spec.Classpath,
		Java:         spec.Java,
		Brokers:      1,
		NodeJVMFlags: map[int32][]string{1: {"-XX:+IgnoreUnrecognizedVMOptions", "-XX:ArchiveClassesAtExit=" + archive}},
	}, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return fmt.Errorf("create a class data archive: %w", err)
	}
	// Creating a topic loads the classes of a working broker. The JVM writes the archive only on a clean exit.
	err = errors.Join(c.CreateTopic(ctx, "warm-up", [][]int32{{1}}), c.Node(1).Stop(ctx), c.Close())
	if err != nil {
		return fmt.Errorf("create a class data archive: %w", err)
	}
	return nil
}

// FastStartFlags returns [LightStartFlags] and the JVM flag that loads classes from a class data archive. A node
// ignores the archive if it was created with a different class path.
func FastStartFlags(archive string) []string {
	return append([]string{archiveFlag + archive}, LightStartFlags()...)
}

// LightStartFlags returns JVM flags that reduce JIT compilation and garbage collection during startup.
func LightStartFlags() []string {
	return []string{"-XX:CompileThresholdScaling=5", "-XX:MetaspaceSize=128m"}
}

// archiveFlags returns those of the node's JVM flags that select a class data archive.
func (n *Node) archiveFlags() []string {
	return slices.DeleteFunc(slices.Clone(n.flags), func(f string) bool { return !strings.HasPrefix(f, archiveFlag) })
}
