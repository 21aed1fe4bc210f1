package localkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
)

const archiveFlag = "-XX:SharedArchiveFile="

// ArchiveClasses runs a short-lived broker in dir, which must be absent or empty, and returns JVM flags that make later
// nodes start from its class data archive (JEP 350). Only the Mode, Classpath and Java of spec are used. A node with
// another class path ignores the archive.
func ArchiveClasses(ctx context.Context, spec Spec, dir string) (flags []string, err error) {
	archive := filepath.Join(dir, "broker.jsa")
	c, err := Start(ctx, Spec{
		Mode: spec.Mode, Classpath: spec.Classpath, Java: spec.Java, Brokers: 1,
		NodeJVMFlags: map[int32][]string{1: {"-XX:+IgnoreUnrecognizedVMOptions", "-XX:ArchiveClassesAtExit=" + archive}},
	}, dir, slog.New(slog.DiscardHandler))
	if err == nil {
		err = errors.Join(c.CreateTopic(ctx, "warm-up", [][]int32{{1}}), c.Node(1).Stop(ctx), c.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("create a class data archive: %w", err)
	}
	return []string{archiveFlag + archive, "-XX:CompileThresholdScaling=5", "-XX:MetaspaceSize=128m"}, nil
}

// archiveFlags returns those of the node's JVM flags that select a class data archive.
func (n *Node) archiveFlags() []string {
	return slices.DeleteFunc(slices.Clone(n.flags), func(f string) bool { return !strings.HasPrefix(f, archiveFlag) })
}
