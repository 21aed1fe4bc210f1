package release

import (
	"cmp"
	"os"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/registrytest"
)

// reportRepeated times a command with an empty cache, and then again.
func reportRepeated(b *testing.B, args ...string) {
	tool := framework.Tool(b)
	b.Setenv(cache.Variable, b.TempDir())
	first, repeated := timeOf(b, tool, args...), timeOf(b, tool, args...)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(first, "first-s")
	b.ReportMetric(repeated, "repeated-s")
	b.ReportMetric(repeated/first, "repeated/first")
}

// BenchmarkRepeatedApply measures a second apply, which should take a tenth of the first one's time.
func BenchmarkRepeatedApply(b *testing.B) {
	reportRepeated(b, "apply", framework.Version, "--source", "maven", "--out", b.TempDir())
}

// BenchmarkRepeatedPush measures a second push, which should take a quarter of the first one's time. The base contains
// the published jars, and 150 MB of filler instead of a JRE.
func BenchmarkRepeatedPush(b *testing.B) {
	stock := registrytest.Image(b, registrytest.StockFiles(b, framework.Stock(b, framework.Version).Stock))
	base := registrytest.Start(b) + "/base:1"
	jre := lo.Must(random.Layer(150<<20, types.DockerLayer))
	require.NoError(b, crane.Push(lo.Must(mutate.AppendLayers(stock, jre)), base))

	bundle := framework.BundleWith(b, framework.Version, versions.Minimal)
	reportRepeated(b, "image", bundle, "--base", base, "--push", registrytest.Start(b)+"/kafka:1")
}

// BenchmarkAllVersions builds the versions of the order with Gradle, from an empty cache. Its target is half the time
// of commit 6387a758. Set TOOL to measure a binary of that commit.
func BenchmarkAllVersions(b *testing.B) {
	tool := cmp.Or(os.Getenv("TOOL"), framework.Tool(b))
	b.Setenv(cache.Variable, b.TempDir())
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(timeOf(b, tool, "apply", ">=3.6.2 <=4.1.0", "--source", "maven", "--out", b.TempDir()), "s")
}
