package maven

import (
	"archive/zip"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

func TestResolveWithRealMvn(t *testing.T) {
	tier.Full(t)
	text, err := os.ReadFile("../../../versions.lock")
	require.NoError(t, err)
	lock, err := versions.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	c := classified("kafka-metadata", "4.1.0", "sources")
	locked := versions.LockedArtifact{Coordinates: c, Digest: lock.Digests[c]}
	store, err := cache.Open(filepath.Join(t.TempDir(), "cache"))
	require.NoError(t, err)
	r := &Resolver{Cache: store}

	got, err := r.Resolve(context.Background(), []versions.LockedArtifact{locked})
	require.NoError(t, err)
	archive, err := zip.OpenReader(got[0].Path)
	require.NoError(t, err)
	defer archive.Close()
	_, err = archive.Open("org/apache/kafka/controller/ReplicationControlManager.java")
	require.NoError(t, err)
}

// resolveClasspaths must agree with Maven's dependency plugin, which produced the class paths in versions.lock.
func TestClasspathIsTheLockedOne(t *testing.T) {
	tier.Shard(t, "sentinel")
	text, err := os.ReadFile("../../../versions.lock")
	require.NoError(t, err)
	lock, err := versions.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	locked := lock.Releases["4.1.0"].Uses["scalac/2.13"]

	found, err := new(Resolver).resolveClasspaths(t.Context(), t.TempDir(), []Project{{Name: "scalac", Roots: locked[:1]}})
	require.NoError(t, err)
	require.Equal(t, locked, found["scalac"])
}

// The lock must pin each Kafka version's jars, the compiler for its Scala library, and an SLF4J binding.
func TestLockCoversEveryRelease(t *testing.T) {
	text, err := os.ReadFile("../../../versions.yaml")
	require.NoError(t, err)
	m, err := versions.ReadMatrix(text, "versions.yaml")
	require.NoError(t, err)
	text, err = os.ReadFile("../../../versions.lock")
	require.NoError(t, err)
	lock, err := versions.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	require.Equal(t, string(text), string(lock.Format()), "versions.lock must be exactly as Format writes it")
	for c, d := range lock.Digests {
		require.Equal(t, c.IsKafkaJar(), d.Classes != "", "doctor needs the class digests of exactly Kafka's jars: %s", c)
	}
	for _, r := range m.Releases {
		v := r.String()
		entry := lock.Releases[v]
		require.NotNil(t, entry, v)
		for _, use := range neededUses(r) {
			require.NotEmpty(t, entry.Uses[use], "%s: %s", v, use)
		}
		// The sources jar of kafka-group-coordinator-api 4.3.2 was not available, so extra patches need that git tag.
		require.Equal(t, slices.Contains(r.Sources, "maven") && v != "4.3.2", len(entry.Uses[versions.ExtraSources]) > 0, v)
		for _, scala := range r.Scala {
			compile := entry.Uses["classpath/"+scala]
			lab := entry.Uses["lab/"+scala]
			require.Equal(t, jar(kafka, "kafka_"+scala, v), compile[0])
			require.Equal(t, jar(kafka, "kafka_"+scala, v), entry.Uses["module/"+scala][0])
			require.Contains(t, entry.Uses["module/"+scala], jar(kafka, "kafka-metadata", v))
			require.Equal(t, versionOf(compile, "scala-library"), entry.Scalac[scala], v)
			require.Equal(t, entry.Scalac[scala], versionOf(entry.Uses["scalac/"+scala], "scala-compiler"), v)
			require.Contains(t, lab, jar(kafka, "kafka-tools", v))
			binding := "log4j-slf4j-impl"
			target := "log4j-core"
			if r.Version.Major() == 3 {
				binding = "slf4j-reload4j"
				target = "reload4j"
			}
			require.NotEmpty(t, versionOf(lab, binding), v)
			require.NotEmpty(t, versionOf(compile, target), v)
			require.Empty(t, versionOf(compile, binding), v)
			seen := map[[3]string]bool{}
			for _, c := range lab {
				id := [3]string{c.Group, c.Artifact, c.Classifier}
				require.False(t, seen[id], "two versions of %v on the class path of %s", id, v)
				seen[id] = true
			}
		}
	}
}

// neededUses returns the names of the artifact lists that versions.lock must contain for a Kafka version.
func neededUses(r versions.Release) []string {
	var out []string
	if slices.Contains(r.Sources, "maven") {
		out = append(out, "source")
	}
	for _, scala := range r.Scala {
		out = append(out, "module/"+scala, "classpath/"+scala, "scalac/"+scala, "lab/"+scala)
	}
	if runsUpstreamTests(r.String()) {
		out = append(out, "test")
	}
	return out
}
