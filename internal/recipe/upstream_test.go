package recipe

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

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
