package framework

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
)

// ApplicationJars returns the published class path of [Version], with Streams, Connect and the tools.
func ApplicationJars(t testing.TB) []string {
	t.Helper()
	jars := Stock(t, Version).Stock
	for _, artifact := range maventest.Resolve(t.Context(), t, Version, versions.ExtraClasspath, nil) {
		jars = append(jars, artifact.Path)
	}
	return jars
}

// TieredStorage returns the server properties for upstream's LocalTieredStorage, which keeps its segments in dir.
func TieredStorage(t testing.TB, dir string) map[string]string {
	t.Helper()
	jars := maventest.Resolve(t.Context(), t, Version, "test", func(c maven.Coordinates) bool {
		return c.Artifact == "kafka-storage" && c.Classifier == "test"
	})
	require.Len(t, jars, 1)

	return map[string]string{
		"remote.log.storage.system.enable":          "true",
		"remote.log.storage.manager.class.name":     "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path":     jars[0].Path,
		"remote.log.metadata.manager.listener.name": "PLAINTEXT",
		"remote.log.manager.task.interval.ms":       "500",
		"rsm.config.dir":                            dir,

		"rlmm.config.remote.log.metadata.topic.num.partitions": "1",
	}
}
