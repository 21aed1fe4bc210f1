package image_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

// stockFiles(t, dir) returns the files of a base image with unpatched Kafka jars in dir, and baseOf(t, dir) builds that
// image for amd64 and arm64; see image_test.go. An attachment is an OCI artifact, such as an SBOM, that refers to an
// image. The boolean argument of startRegistry enables the registry's referrers API.

func TestPushWithImmutableTags(t *testing.T) {
	tier.Slow(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	for _, referrers := range []bool{false, true} {
		ref, err := name.NewTag(registrytest.WithImmutableTags(t, startRegistry(t, referrers)) + "/kafka:1")
		require.NoError(t, err)
		for _, tag := range []string{"1", "1", "2"} { // push the same image twice, and then under a new tag
			_, err = r.Push(t.Context(), ref.Tag(tag).String(), image.Registry{}, key)
			require.NoError(t, err)
		}
		index, err := remote.Index(ref)
		require.NoError(t, err)
		require.NoError(t, validate.Index(index))
	}
}

func TestPushToRegistryWithAListOfMediaTypes(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	host := registrytest.WithMediaTypes(t, startRegistry(t, false), "application/vnd.dev.cosign.", image.SBOMType)

	_, err = r.Push(t.Context(), host+"/kafka:1", image.Registry{}, key)
	require.NoError(t, err)

	signed, err := image.Registry{}.IsPublished(t.Context(), host+"/kafka:1", r.Digest, key)
	require.NoError(t, err)
	require.True(t, signed)
	for _, img := range r.Images {
		require.Equal(t, []string{image.ProvenanceType, image.DocumentsType}, img.Unattached)
		require.Len(t, img.Warnings, len(img.Unattached))
		require.Len(t, referrersOf(t, host+"/kafka@"+img.Digest), 1, "the SBOM can still be found")
	}
}

func TestImageCopiesToRegistryThatKnowsOnlyImages(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	pushed, err := r.Push(t.Context(), startRegistry(t, true)+"/kafka:1", image.Registry{}, key)
	require.NoError(t, err)
	strict := registrytest.WithMediaTypes(t, startRegistry(t, false))

	require.NoError(t, crane.Copy(pushed, strict+"/copy:1"))

	_, err = r.Push(t.Context(), strict+"/signed:1", image.Registry{}, key)
	require.Error(t, err, "the push must fail if the registry rejects the signature")
	_, err = crane.Digest(strict + "/signed:1")
	require.Error(t, err)
}

// referrersOf returns the attachments that a registry lists for a reference with a digest.
func referrersOf(t *testing.T, ref string) (attachments []v1.Image) {
	t.Helper()
	subject, err := name.NewDigest(ref)
	require.NoError(t, err)
	index, err := remote.Referrers(subject)
	require.NoError(t, err)
	listed, err := index.IndexManifest()
	require.NoError(t, err)

	for _, d := range listed.Manifests {
		attachment, err := remote.Image(subject.Context().Digest(d.Digest.String()))
		require.NoError(t, err)
		attachments = append(attachments, attachment)
	}
	return attachments
}

// pushedAttachments pushes r, and returns the attachments of all platforms.
func pushedAttachments(t *testing.T, r *image.Result) (attachments []v1.Image) {
	t.Helper()
	repository := startRegistry(t, true) + "/kafka"
	_, err := r.Push(t.Context(), repository+":1", image.Registry{}, nil)
	require.NoError(t, err)

	for _, img := range r.Images {
		attachments = append(attachments, referrersOf(t, repository+"@"+img.Digest)...)
	}
	return attachments
}

func TestSBOMStatesScope(t *testing.T) {
	r, err := makeImage(t, baseOf(t, "libs"), newBundle(t))
	require.NoError(t, err)
	sbom := attached(t, r)["sbom.cdx.json"]
	require.Contains(t, sbom, `"aggregate": "incomplete"`)
	require.Contains(t, sbom, "omits the base image's operating system")
}
