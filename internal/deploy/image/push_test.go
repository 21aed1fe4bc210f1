package image_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/pipeline/bundle"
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

// emptyVEX implements libs.VEX.
type emptyVEX struct{}

func (emptyVEX) Fixes() []string { return nil }

func (emptyVEX) Document(*bundle.Bundle, []bundle.Library, ...string) ([]byte, error) {
	return []byte("{}"), nil
}

func TestPushReportsOnlyWhatIsMissing(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	// push pushes to a registry that enforces the schemas, and rejects the manifest whose tag or digest
	// rejected returns. It returns the first platform, which must be the only one with a warning.
	push := func(t *testing.T, rejected func(*image.Result) string) image.PlatformImage {
		spec := image.Spec{Bundle: newBundle(t), Base: baseOf(t, "libs"), Temp: t.TempDir()}
		spec.VEX = emptyVEX{}
		r, err := image.Build(t.Context(), spec)
		require.NoError(t, err)
		host := registrytest.WithCheck(t, startRegistry(t, false), func(request *http.Request, _ []byte) error {
			if path.Base(request.URL.Path) == rejected(r) {
				return errors.ErrUnsupported
			}
			return nil
		})
		_, err = r.Push(t.Context(), host+"/kafka:1", image.Registry{}, key)
		require.NoError(t, err)
		require.Len(t, r.Images[0].Warnings, 1)
		require.Empty(t, r.Images[1].Warnings)
		require.Empty(t, r.Images[1].Unattached)
		return r.Images[0]
	}
	tag := strings.NewReplacer(":", "-").Replace

	t.Run("the SBOM arrives without the other documents", func(t *testing.T) {
		img := push(t, func(r *image.Result) string { return r.Images[0].Documents })
		require.Equal(t, []string{image.DocumentsType}, img.Unattached)
		require.Contains(t, img.MissingDocuments, bundle.NoticeFile)
		require.NotContains(t, img.MissingDocuments, bundle.SBOMFile)
		require.NotContains(t, img.MissingDocuments, bundle.ProvenanceFile)
	})
	t.Run("the attachments arrive without their list", func(t *testing.T) {
		require.Empty(t, push(t, func(r *image.Result) string { return tag(r.Images[0].Digest) }).Unattached)
	})
	t.Run("one platform lacks its VEX document", func(t *testing.T) {
		require.Len(t, push(t, func(r *image.Result) string { return tag(r.Images[0].Digest) + ".att" }).Unattached, 1)
	})
	t.Run("only the index lacks its VEX document", func(t *testing.T) {
		require.Empty(t, push(t, func(r *image.Result) string { return tag(r.Digest) + ".att" }).Unattached)
	})
}

func TestBaseWithoutRootFSTypeGivesAValidImage(t *testing.T) {
	base := baseOf(t, "libs")
	config := lo.Must(base.Images[0].ConfigFile()).DeepCopy()
	config.RootFS.Type = ""
	base.Images[0] = lo.Must(mutate.ConfigFile(base.Images[0], config))
	r, err := makeImage(t, base, newBundle(t))
	require.NoError(t, err)
	requireValid(t, r)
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
