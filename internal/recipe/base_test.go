package recipe

import (
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/test/framework/registrytest"
)

// pushIndex moves a tag to a new index, and returns its digest.
func pushIndex(t *testing.T, ref string) string {
	tag, err := name.NewTag(ref)
	require.NoError(t, err)
	index, err := random.Index(1, 1, 1)
	require.NoError(t, err)
	require.NoError(t, remote.WriteIndex(tag, index))

	digest, err := crane.Digest(ref)
	require.NoError(t, err)
	return digest
}

// A malicious registry serves the genuine index for a pinned digest, but a forged manifest for the image that the index
// lists. Open must detect the forgery.
func TestARegistryCannotReplaceAnImageOfAPinnedIndex(t *testing.T) {
	honest := registrytest.New()
	server := httptest.NewServer(honest)
	defer server.Close()
	pinned := pushIndex(t, server.Listener.Addr().String()+"/base:1")
	forged, err := empty.Image.RawManifest()
	require.NoError(t, err)

	var hasLied atomic.Bool
	liar := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		dir, digest := path.Split(r.URL.Path)
		if path.Base(dir) != "manifests" || digest == pinned {
			honest.ServeHTTP(w, r)
			return
		}

		hasLied.Store(true)
		w.Header().Set("Content-Type", string(types.DockerManifestSchema1Signed))
		w.Header().Set("Docker-Content-Digest", digest)
		_, _ = w.Write(forged)
	}))
	defer liar.Close()

	_, err = image.Open(t.Context(), liar.Listener.Addr().String()+"/base@"+pinned, image.Registry{}, t.TempDir())
	require.True(t, hasLied.Load())
	require.ErrorContains(t, err, digestOf(forged))
}

// If the base image is given as TAG@DIGEST, the review must report when the tag moves to a different digest.
func TestReviewFollowsTheTagOfAPinnedBase(t *testing.T) {
	server := httptest.NewServer(registrytest.New())
	defer server.Close()
	repository := server.Listener.Addr().String() + "/base"
	tag := repository + ":1"

	findings := func(base, locked string) []Finding {
		project := &Project{Recipe: &Recipe{Image: &Image{Base: base}, file: &document{}}}
		r := review{Project: project, current: semver.MustParse("4.1.0")}
		r.checkBase(t.Context(), locked)
		return r.findings
	}

	pinned := pushIndex(t, tag)
	require.Empty(t, findings(tag+"@"+pinned, pinned))

	moved := pushIndex(t, tag)
	require.Empty(t, findings(repository+"@"+pinned, pinned), "there is no tag to follow")
	for _, locked := range []string{pinned, moved} {
		found := findings(tag+"@"+pinned, locked)
		require.Len(t, found, 1)
		require.Equal(t, NewerBase, found[0].Kind)
		require.True(t, found[0].NeedsAction)
	}
}
