package image

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

// TestRegistryInterop publishes a patched image to CNCF Distribution, a registry without the referrers API, with
// authentication and immutable tags. It checks that crane, cosign and trivy can read the result.
func TestRegistryInterop(t *testing.T) {
	tier.Shard(t, "images")
	b, err := bundle.Open(framework.Bundle(t, framework.Version))
	require.NoError(t, err)
	version := b.Statement.Predicate.BuildDefinition.External.Release
	requireInteropTools(t)
	t.Chdir(t.TempDir())
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	writeMuslBase(t, "base", version)
	registry := registrytest.WithImmutableTags(t, startDistribution(t, "ci", "secret"))
	repo := registry + "/kafka"
	for _, key := range []string{"key", "other"} {
		framework.Exec(t, "ssh-keygen", "-t", "ecdsa", "-N", "", "-f", key)
		public := framework.Exec(t, "ssh-keygen", "-e", "-m", "PKCS8", "-f", key)
		require.NoError(t, os.WriteFile(key+".pem", []byte(public), 0o600))
	}

	const recipe = "kafka: %s\nprofile: full\ngradle: false\nimage: {base: ./base, push: %q}\n"
	require.NoError(t, os.WriteFile("observer-patch.yaml", fmt.Appendf(nil, recipe, version, repo+":1"), 0o644))
	require.NoError(t, os.CopyFS("dist/observer-patch", os.DirFS(b.Dir))) // avoids compiling again

	push := []string{"release", "--sign", "key"}
	requireFailure(t, "docker login", framework.Tool(t), push...)
	framework.Exec(t, "crane", "auth", "login", registry, "-u", "ci", "-p", "secret")
	require.Regexp(t, "lz4-java.* need glibc", framework.Exec(t, framework.Tool(t), push...))
	require.NoError(t, os.Remove("observer-patch.lock")) // so that the image is pushed again, to its immutable tags
	framework.Exec(t, framework.Tool(t), push...)
	require.Contains(t, framework.Exec(t, "crane", "validate", "--remote", repo+":1"), "PASS")

	arm64 := strings.TrimSpace(framework.Exec(t, "crane", "digest", "--platform", "linux/arm64", repo+":1"))
	for _, ref := range []string{repo + ":1", repo + "@" + arm64} {
		framework.Exec(t, "cosign", "verify", "--key", "key.pem", "--insecure-ignore-tlog", ref)
	}
	requireFailure(t, "no matching sig", "cosign", "verify", "--key", "other.pem", "--insecure-ignore-tlog", repo+":1")

	var referrers v1.IndexManifest
	text := framework.Exec(t, "crane", "manifest", repo+":"+strings.Replace(arm64, ":", "-", 1))
	require.NoError(t, json.Unmarshal([]byte(text), &referrers))
	require.Len(t, referrers.Manifests, 3)
	require.Equal(t, image.SBOMType, referrers.Manifests[0].ArtifactType)
	text = framework.Exec(t, "crane", "manifest", repo+"@"+referrers.Manifests[0].Digest.String())
	sbom, err := v1.ParseManifest(strings.NewReader(text))
	require.NoError(t, err)
	text = framework.Exec(t, "crane", "blob", repo+"@"+sbom.Layers[0].Digest.String())
	require.NoError(t, os.WriteFile("image.cdx.json", []byte(text), 0o600))
	for _, file := range []string{"image.cdx.json", filepath.Join(b.Dir, bundle.SBOMFile)} {
		// The license scanner finds the same packages as the vulnerability scanner, and needs no database.
		report := framework.Exec(t, "trivy", "sbom", "--scanners", "license", "--format", "json", "--cache-dir", "trivy",
			"--skip-version-check", "--disable-telemetry", file)
		require.Contains(t, report, `"org.apache.kafka:kafka_2.13"`)
		require.Contains(t, report, `"org.apache.kafka:kafka-metadata"`)
	}
}

// writeMuslBase writes an OCI layout with Kafka's published jars and lz4-java for both platforms.
func writeMuslBase(t *testing.T, dir, version string) {
	t.Helper()
	files := map[string][]byte{"lib/ld-musl-aarch64.so.1": nil}
	isWanted := func(c maven.Coordinates) bool { return c.Group == "org.apache.kafka" || c.Artifact == "lz4-java" }
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", isWanted) {
		files["opt/kafka/libs/"+a.Coordinates.File()] = []byte(clitest.ReadFile(t, a.Path))
	}
	content, err := crane.Image(files)
	require.NoError(t, err)
	base, err := layout.Write(dir, empty.Index)
	require.NoError(t, err)
	for _, arch := range []string{"amd64", "arm64"} {
		config, err := content.ConfigFile()
		require.NoError(t, err)
		config.OS = "linux"
		config.Architecture = arch
		platformImage, err := mutate.ConfigFile(content, config)
		require.NoError(t, err)
		require.NoError(t, base.AppendImage(platformImage))
	}
}

// startDistribution starts a registry with basic authentication, and returns its address.
func startDistribution(t *testing.T, user, password string) string {
	t.Helper()
	port := framework.ReservePort(t)
	dir := t.TempDir()
	address := framework.Loopback(port)
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"htpasswd": {Data: fmt.Appendf(nil, "%s:%s\n", user, hash)},
		"config.yml": {Data: fmt.Appendf(nil, `version: 0.1
storage: {filesystem: {rootdirectory: %q}, delete: {enabled: true}}
http: {addr: %q}
auth: {htpasswd: {realm: test, path: %q}}
`, dir, address, filepath.Join(dir, "htpasswd"))},
	}))
	framework.StartDaemon(t, tier.Program(t, "docker-registry"), "serve", filepath.Join(dir, "config.yml"))
	framework.AwaitPort(t, port)
	return address
}

func requireFailure(t *testing.T, message, command string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), command, args...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), message)
}

// requireInteropTools puts the programs of 'ci/prerequisites interop' on PATH.
func requireInteropTools(t *testing.T) {
	t.Helper()
	t.Setenv("PATH", framework.RepositoryPath(t, "bin/tools")+":"+os.Getenv("PATH"))
	for _, program := range []string{"crane", "cosign", "trivy", "sqlite3"} {
		tier.Program(t, program)
	}
}
