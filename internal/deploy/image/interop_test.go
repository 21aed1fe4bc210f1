//go:build interop

package image_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
)

var (
	tool      = flag.String("tool", "", "the observer-patch binary")
	bundleDir = flag.String("bundle", "", "a bundle for Scala 2.13")
)

// TestInterop pushes a real bundle to CNCF Distribution, which has no referrers API, with authentication and immutable
// tags. crane, cosign and trivy then read the result.
func TestInterop(t *testing.T) {
	b, err := bundle.Open(*bundleDir)
	require.NoError(t, err)
	version := b.Statement.Predicate.BuildDefinition.External.Release
	t.Chdir(t.TempDir())
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	writeMuslBase(t, "base", version)
	registry := withImmutableTags(t, startDistribution(t, "ci", "secret"))
	repo := registry + "/kafka"
	for _, key := range []string{"key", "other"} {
		output(t, "ssh-keygen", "-t", "ecdsa", "-N", "", "-f", key)
		require.NoError(t, os.WriteFile(key+".pem", []byte(output(t, "ssh-keygen", "-e", "-m", "PKCS8", "-f", key)), 0o600))
	}

	push := []string{"image", b.Dir, "--base", "base", "--push", repo + ":1", "--sign", "key", "--no-binary"}
	requireFailure(t, "docker login", *tool, push...)
	output(t, "crane", "auth", "login", registry, "-u", "ci", "-p", "secret")
	require.Regexp(t, "lz4-java.* need glibc", output(t, *tool, push...))
	output(t, *tool, push...)
	require.Contains(t, output(t, "crane", "validate", "--remote", repo+":1"), "PASS")

	arm64 := strings.TrimSpace(output(t, "crane", "digest", "--platform", "linux/arm64", repo+":1"))
	for _, ref := range []string{repo + ":1", repo + "@" + arm64} {
		output(t, "cosign", "verify", "--key", "key.pem", "--insecure-ignore-tlog", ref)
	}
	requireFailure(t, "no matching sig", "cosign", "verify", "--key", "other.pem", "--insecure-ignore-tlog", repo+":1")

	var referrers v1.IndexManifest
	text := output(t, "crane", "manifest", repo+":"+strings.Replace(arm64, ":", "-", 1))
	require.NoError(t, json.Unmarshal([]byte(text), &referrers))
	require.Len(t, referrers.Manifests, 3)
	require.Equal(t, image.SBOMType, referrers.Manifests[0].ArtifactType)
	text = output(t, "crane", "manifest", repo+"@"+referrers.Manifests[0].Digest.String())
	sbom, err := v1.ParseManifest(strings.NewReader(text))
	require.NoError(t, err)
	text = output(t, "crane", "blob", repo+"@"+sbom.Layers[0].Digest.String())
	require.NoError(t, os.WriteFile("image.cdx.json", []byte(text), 0o600))
	for _, file := range []string{"image.cdx.json", filepath.Join(b.Dir, bundle.SBOMFile)} {
		// The license scanner finds the same packages as the vulnerability scanner, and needs no database.
		report := output(t, "trivy", "sbom", "--scanners", "license", "--format", "json", "--cache-dir", "trivy",
			"--skip-version-check", "--disable-telemetry", file)
		require.Contains(t, report, `"org.apache.kafka:kafka_2.13"`)
		require.Contains(t, report, `"org.apache.kafka:kafka-metadata"`)
	}
}

// writeMuslBase writes an OCI layout with Kafka's published jars for both platforms.
func writeMuslBase(t *testing.T, dir, version string) {
	t.Helper()
	files := []file{{name: "lib/ld-musl-aarch64.so.1"}}
	isKafka := func(c maven.Coordinates) bool { return c.Group == "org.apache.kafka" }
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", isKafka) {
		content, err := os.ReadFile(a.Path)
		require.NoError(t, err)
		files = append(files, file{name: "opt/kafka/libs/" + a.Coordinates.File(), content: content, mode: 0o644})
	}
	base, err := layout.Write(dir, empty.Index)
	require.NoError(t, err)
	for _, i := range baseWith(t, files).Images {
		require.NoError(t, base.AppendImage(i))
	}
}

// startDistribution starts a registry with basic authentication, and returns its address.
func startDistribution(t *testing.T, user, password string) string {
	t.Helper()
	port, release, err := localkafka.ReservePort()
	require.NoError(t, err)
	t.Cleanup(release)
	dir := t.TempDir()
	address := fmt.Sprint("127.0.0.1:", port)
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"htpasswd": {Data: fmt.Appendf(nil, "%s:%s\n", user, hash)},
		"config.yml": {Data: fmt.Appendf(nil, `version: 0.1
storage: {filesystem: {rootdirectory: %q}}
http: {addr: %q}
auth: {htpasswd: {realm: test, path: htpasswd}}
`, dir, address)},
	}))
	cmd := exec.CommandContext(t.Context(), "docker-registry", "serve", "config.yml")
	cmd.Dir = dir
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	}, time.Minute, 50*time.Millisecond, "docker-registry does not listen")
	return address
}

func output(t *testing.T, command string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), command, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s\n%s%s", cmd, out, &stderr)
	return string(out)
}

func requireFailure(t *testing.T, message, command string, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), command, args...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), message)
}
