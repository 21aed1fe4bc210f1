package recipe

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/cache"
)

// versions.lock has no digests for an untested Kafka version. The recipe must pin such a version with its "upstream"
// key, which is one digest over the git commit and all downloads.
func TestTheRecipePinsEveryDownloadOfAnUntestedRelease(t *testing.T) {
	jar := bundle.Resource{URI: "jar", Digest: map[string]string{"sha256": "genuine"}}
	forged := bundle.Resource{URI: "jar", Digest: map[string]string{"sha256": "forged"}}
	compiler := bundle.Resource{URI: "compiler"}
	downloads := []bundle.Resource{jar, compiler}

	const untested = "kafka: 4.1.99\nsource: git\n"
	unpinned, err := readText(t, untested)
	require.NoError(t, err)
	require.Equal(t, errkind.Refused, errkind.Of(unpinned.checkUpstream("commit", downloads)))

	pinned, err := readText(t, untested+"upstream: "+upstreamDigest("commit", downloads))
	require.NoError(t, err)
	require.NoError(t, pinned.checkUpstream("commit", downloads))

	for name, err := range map[string]error{
		"a moved tag":   pinned.checkUpstream("other", downloads),
		"a forged jar":  pinned.checkUpstream("commit", []bundle.Resource{forged, compiler}),
		"an added jar":  pinned.checkUpstream("commit", []bundle.Resource{jar, compiler, {URI: "added"}}),
		"another order": pinned.checkUpstream("commit", []bundle.Resource{compiler, jar}),
	} {
		assert.Equal(t, errkind.Integrity, errkind.Of(err), name)
	}
}

// kafka-tools is not needed for compiling. It must still be pinned, because brokers load it and the base image is
// verified against it.
func TestThePinCoversJarsThatTheBuildDoesNotUse(t *testing.T) {
	const tools = "org.apache.kafka:kafka-tools:4.1.99"
	genuine := bundle.Resource{URI: tools, Digest: map[string]string{"sha256": strings.Repeat("1", 64)}}
	recipe, err := readText(t, "kafka: 4.1.99\nsource: git\nupstream: "+upstreamDigest("", []bundle.Resource{genuine}))
	require.NoError(t, err)

	checkAfterDownloading := func(digest string) error {
		dir := t.TempDir()
		t.Setenv(cache.Variable, dir)
		firstUse := "releases:\nartifacts:\n  " + tools + ": " + digest + " 1 " + digest + "\n"
		require.NoError(t, os.CopyFS(dir, fstest.MapFS{"untested/2/4.1.99.lock": {Data: []byte(firstUse)}}))

		client, err := upstream.New(observerpatch.Data(), upstream.Options{Offline: true})
		require.NoError(t, err)
		project := Project{Recipe: recipe, Pipeline: &pipeline.Pipeline{Upstream: client}}
		return project.checkDownloads(t.Context(), "", nil)
	}

	require.NoError(t, checkAfterDownloading(genuine.Digest["sha256"]))
	assert.Equal(t, errkind.Integrity, errkind.Of(checkAfterDownloading(strings.Repeat("2", 64))))
}
