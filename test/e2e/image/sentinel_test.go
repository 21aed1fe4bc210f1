package image

import (
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// These tests run ci/sentinel-downloads, the weekly job that patches Kafka's official image and tarball, and runs the
// smoke test on them. Local servers replace the download sites.

func TestSentinelStartsPublishedImage(t *testing.T) {
	tier.Shard(t, "images")
	requireContainers(t)
	name := startRegistry(t) + "/apache/kafka"
	push(t, kafkaBase(t, framework.Version, runtime.GOARCH), name+":"+framework.Version)
	t.Setenv("KAFKA_IMAGE", name)

	out, err := sentinelDownloads(t, "image", framework.Tool(t))
	require.NoError(t, err, out)
}

func TestSentinelStartsPublishedTarball(t *testing.T) {
	tier.Shard(t, "images")
	site := t.TempDir()
	archive := publishDistribution(t, filepath.Join(site, framework.Version))
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	defer server.Close()
	t.Setenv("KAFKA_ARCHIVE", server.URL)

	out, err := sentinelDownloads(t, "tarball", framework.Tool(t))
	require.NoError(t, err, out)

	t.Run("a damaged download fails", func(t *testing.T) {
		require.NoError(t, os.Truncate(archive, 1<<20))
		out, err := sentinelDownloads(t, "tarball", framework.Tool(t))
		require.Error(t, err, out)
	})
}

func sentinelDownloads(t *testing.T, kind, tool string) (string, error) {
	t.Helper()
	script := framework.RepositoryPath(t, "ci/sentinel-downloads")
	t.Setenv("REPORT", t.TempDir())
	bundle := framework.BundleWith(t, framework.Version, versions.Minimal)
	out, err := exec.CommandContext(t.Context(), script, kind, tool, bundle, framework.Version).CombinedOutput()
	return string(out), err
}

// publishDistribution writes the tarball of a stock Kafka home, and its checksum, to dir.
func publishDistribution(t *testing.T, dir string) (archive string) {
	t.Helper()
	packed := pack(t, stockHome(t, framework.Version))
	archive = filepath.Join(dir, filepath.Base(packed))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.Rename(packed, archive))
	content, err := os.ReadFile(archive)
	require.NoError(t, err)
	checksum := fmt.Appendf(nil, "%s: %X\n", filepath.Base(archive), sha512.Sum512(content))
	require.NoError(t, os.WriteFile(archive+".sha512", checksum, 0o644))
	return archive
}
