package versions_test

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
)

func TestCoordinatesPath(t *testing.T) {
	tests := []struct {
		name string
		text string
		path string
	}{
		{
			name: "a jar by default",
			text: "org.apache.kafka:kafka_2.13:4.1.0",
			path: "org/apache/kafka/kafka_2.13/4.1.0/kafka_2.13-4.1.0.jar",
		},
		{
			name: "a classifier",
			text: "org.apache.kafka:kafka_2.13:4.1.0:jar:sources",
			path: "org/apache/kafka/kafka_2.13/4.1.0/kafka_2.13-4.1.0-sources.jar",
		},
		{name: "another extension", text: "g:a:1:pom", path: "g/a/1/a-1.pom"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := versions.ParseCoordinates(test.text)
			require.NoError(t, err)
			require.Equal(t, test.path, got.Path())
			require.Equal(t, test.text, got.String())
		})
	}
}

func TestParseCoordinatesRejectsPathTraversal(t *testing.T) {
	for _, text := range []string{
		"", "g:a", "g:a:", ":a:1", "g:a:1:jar:x:y", "g:../a:1", "g:a:..", "g:a/b:1", "g:a:1 2", "-Dx:a:1", "g:a:1:jar:..",
		"g:a:1\n:jar", ".g:a:1", "g..h:a:1", "g:ä:1",
	} {
		_, err := versions.ParseCoordinates(text)
		require.Error(t, err, text)
	}
}

func FuzzParseCoordinates(f *testing.F) {
	f.Add("org.apache.kafka:kafka_2.13:4.1.0:jar:sources")
	f.Add("g:a:1")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := versions.ParseCoordinates(text)
		if err != nil {
			return
		}
		again, err := versions.ParseCoordinates(c.String())
		require.NoError(t, err)
		require.Equal(t, c, again)
		require.Equal(t, path.Clean(c.Path()), c.Path())
		require.False(t, strings.HasPrefix(c.Path(), "."), c.Path())
	})
}
