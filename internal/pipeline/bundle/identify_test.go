package bundle

import (
	"os"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// entryMap is a jar in memory.
type entryMap map[string]string

func (e entryMap) Names() []string { return lo.Keys(e) }

func (e entryMap) Read(name string) ([]byte, error) {
	if text, ok := e[name]; ok {
		return []byte(text), nil
	}
	return nil, os.ErrNotExist
}

// Identify determines a jar's Maven coordinates. The catalog maps the digests of known jars to coordinates. want is
// empty if the jar must stay unidentified, and embedded is the number of libraries shaded into the jar.
func TestIdentify(t *testing.T) {
	catalog := Catalog{
		"a": jarCoordinates("org.lz4", "lz4-java", "1.8.0"),
		"b": jarCoordinates("at.yawk.lz4", "lz4-java", "1.10.1"),
		"c": jarCoordinates("com.github.luben", "zstd-jni", "1.5.6-4"),
		"d": jarCoordinates(KafkaGroup, "kafka-clients", "4.1.0"),
	}
	pom := func(artifact, version string) entryMap {
		return entryMap{"META-INF/maven/g/a/pom.properties": "groupId=g\r\nartifactId=" + artifact + "\nversion=" + version}
	}
	tests := []struct {
		name     string
		file     string
		digest   string
		entries  entryMap
		want     string
		embedded int
	}{
		{name: "the digest beats the name", file: "lz4-java-1.8.0.jar", digest: "b", want: "at.yawk.lz4:lz4-java:1.10.1"},
		{name: "the POM beats the name", file: "lz4-java-1.8.0.jar", entries: pom("lz4-java", "2"), want: "g:lz4-java:2"},
		{name: "a jar without a version", file: "a.jar", entries: pom("a", "2"), want: "g:a:2"},
		{
			name:    "a renamed jar",
			file:    "x.jar",
			entries: lo.Assign(pom("a", "2"), entryMap{"META-INF/MANIFEST.MF": "Bundle-Version: 2.0.0\r\n"}),
			want:    "g:a:2",
		},
		{name: "a plugin with one shaded library", file: "plugin.jar", entries: pom("a", "2"), embedded: 1},
		{name: "a classifier", file: "a-2-linux.jar", entries: pom("a", "2"), want: "g:a:2:jar:linux"},
		{name: "a number in the id", file: "l-1.2-api-2.4.jar", entries: pom("l-1.2-api", "2.4"), want: "g:l-1.2-api:2.4"},
		{
			name:     "the POM of a shaded library does not identify the jar",
			file:     "agent-1.0.jar",
			entries:  pom("a", "2"),
			embedded: 1,
		},
		{name: "a new version of a known artifact", file: "zstd-jni-1.5.7-1.jar", want: "com.github.luben:zstd-jni:1.5.7-1"},
		{name: "a module of Kafka", file: "connect-runtime-4.1.0.jar", want: KafkaGroup + ":connect-runtime:4.1.0"},
		{name: "a third-party jar that is named like a Kafka module", file: "kafka-oauth-client-0.15.0.jar"},
		{name: "an artifact with two groups", file: "lz4-java-1.9.0.jar"},
		{
			name:    "the manifest contradicts the name",
			file:    "zstd-jni-1.5.6-4.jar",
			entries: entryMap{"META-INF/MANIFEST.MF": "Bundle-Version: 1.5.7.1\r\n"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l := Library{Path: "libs/" + test.file, SHA256: test.digest}
			require.NoError(t, catalog.Identify(&l, test.entries))
			identified := ""
			if l.Evidence != "" {
				identified = l.Coordinates.String()
			}
			assert.Equal(t, test.want, identified)
			assert.Len(t, l.Embedded, test.embedded)
		})
	}
}
