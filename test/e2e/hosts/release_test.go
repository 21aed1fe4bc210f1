//go:build linux

package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/recipe"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

func TestFirstReleaseOnLinux61(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, root)
	h.kernel = linux61
	h.install("gradle=9.2.1")
	image := h.writeRecipe()

	h.mustRun(guideCommands(t, "The first release"))
	h.requireBundle("dist/observer-patch", "9.2.1", framework.BundleWith(t, "4.1.0", versions.Minimal))
	h.requirePublished(image)
}

func TestReleaseWithoutSandbox(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, root)
	h.kernel = withoutLandlock
	h.install("gradle=8.9")
	jdk := h.useJDK("21")
	image := h.writeRecipe()

	refused := h.run(guideCommands(t, "The first release"))
	require.Equal(t, exit.Refused, refused.Code, refused.Output())
	assert.Contains(t, refused.Stderr, "--no-push")
	assert.NotContains(t, refused.Stderr, "--no-gradle", "release has no such flag")
	h.mustRun("rm release_key*")
	assert.Len(t, clitest.Contents(t, h.work), 1, "only the recipe remains")

	h.mustRun(guideCommands(t, "Sign after the build"))
	h.requireBundle("dist/observer-patch", "8.9", referenceBundle(t, "4.1.0", jdk))
	h.requirePublished(image)
}

// guideCommands returns the first shell commands in a section of the guide to recipes.
func guideCommands(t *testing.T, heading string) string {
	_, section, _ := strings.Cut(clitest.ReadFile(t, framework.RepositoryPath(t, "docs/ship/recipe.md")), "## "+heading)
	block := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(section)
	require.NotNil(t, block, heading)
	return block[1]
}

// writeRecipe writes a recipe for an arm64 image, and returns the image's name. The registry enforces the OCI schemas,
// and has immutable tags.
func (h *host) writeRecipe() string {
	t := h.t
	repository := registrytest.WithImmutableTags(t, registrytest.Start(t)) + "/kafka"
	base := registrytest.Image(t, registrytest.StockFiles(t, framework.Stock(t, "4.1.0").Stock))
	require.NoError(t, crane.Push(base, repository+":base"))

	const text = "kafka: 4.1.0\nsource: maven\nimage: {base: '%s:base', platforms: [linux/arm64], push: '%[1]s:1'}\n"
	require.NoError(t, os.WriteFile(filepath.Join(h.work, recipe.DefaultFile), fmt.Appendf(nil, text, repository), 0o644))
	h.setenv("OBSERVER_PATCH_CACHE=" + h.mkdir("cache")) // an earlier run may have cached the jars
	return repository + ":1"
}

// requirePublished requires that cosign accepts the image's signature, and that its attachments have arrived.
func (h *host) requirePublished(image string) {
	t := h.t
	cosign := tier.Program(t, framework.RepositoryPath(t, "bin/tools/cosign"))
	h.mustRun("ssh-keygen -e -m PKCS8 -f release_key >image.pem")
	h.mustRun(cosign + " verify --key image.pem --insecure-ignore-tlog " + image)

	digest, err := crane.Digest(image, crane.WithPlatform(&v1.Platform{OS: "linux", Architecture: "arm64"}))
	require.NoError(t, err)
	referrers, err := remote.Referrers(lo.Must(name.NewDigest(image + "@" + digest)))
	require.NoError(t, err)
	assert.Len(t, lo.Must(referrers.IndexManifest()).Manifests, 3, "the SBOM, the provenance and the documents")
}
