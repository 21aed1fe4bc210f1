package jar_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// scalac compiles this class nondeterministically: Kafka 3.7.1 and 3.7.2 contain different bytes for the same source.
// EntryDigest must return the same digest for the two class files.
func TestEntryDigestOfTwoCompiles(t *testing.T) {
	tier.Shard(t, "pipeline")
	const entry = "kafka/server/ClientQuotaManager$DefaultQuotaCallback.class"
	var forms [][]byte
	for _, version := range []string{"3.7.1", "3.7.2"} {
		core := maventest.Resolve(t.Context(), t, version, "classpath/2.13", func(c maven.Coordinates) bool {
			return c.Artifact == "kafka_2.13"
		})[0]
		require.NoError(t, jar.Inspect(core.Path, func(j jar.Reader) error {
			class, err := j.Read(entry)
			forms = append(forms, class)
			return err
		}))
		digest, err := jar.ClassesDigestAt(core.Path)
		require.NoError(t, err)
		require.Equal(t, maventest.Lock(t).Digests[core.Coordinates].Classes, digest, "versions.lock is out of date")
	}
	require.NotEqual(t, forms[0], forms[1])
	require.Equal(t, jar.EntryDigest(entry, forms[0]), jar.EntryDigest(entry, forms[1]))
}

func TestEntryDigestIgnoresCommitID(t *testing.T) {
	for _, entry := range []string{"kafka/kafka-version.properties", "kafka/kafka-streams-version.properties"} {
		digest := func(text string) string { return jar.EntryDigest(entry, []byte(text)) }
		published := digest("commitId=84caaa6e9da06435\nversion=3.9.0")

		require.Equal(t, published, digest("commitId=a60e31147e6b01ee\nversion=3.9.0"))
		require.Equal(t, published, digest("commitId=unknown\nversion=3.9.0"), "a build without git")
		require.NotEqual(t, published, digest("commitId=84caaa6e9da06435\nversion=3.9.1"))
		require.NotEqual(t, published, digest("commitId=84caaa6e9da06435\\\nversion=3.9.0"), "a continued line")
	}
}
