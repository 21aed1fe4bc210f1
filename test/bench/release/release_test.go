// Package release measures how long 'observer-patch release' takes if nothing has changed, and if only the base image
// has changed. It also measures parts of 'observer-patch apply'.
package release

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/registrytest"
)

const pairs = 5

// BenchmarkRelease reports median times. The base image contains the published jars, and the registry runs locally.
func BenchmarkRelease(b *testing.B) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	base := server.Listener.Addr().String() + "/base:1"
	result := server.Listener.Addr().String() + "/kafka:1"

	tool := framework.Tool(b)
	seconds := func(args ...string) float64 { return timeOf(b, tool, args...) }

	stock := registrytest.Image(b, registrytest.StockFiles(b, framework.Stock(b, framework.Version).Stock))
	pushBase := func(revision string) {
		changed, err := mutate.Config(stock, v1.Config{Env: []string{"REVISION=" + revision}})
		require.NoError(b, err)
		require.NoError(b, crane.Push(changed, base))
	}

	text := fmt.Sprintf("kafka: %s\ngradle: false\nimage: {base: %q, push: %q}\n",
		framework.Version, base, result)
	b.Chdir(filepath.Dir(clitest.TempFile(b, "observer-patch.yaml", text)))
	framework.Exec(b, "ssh-keygen", "-t", "ecdsa", "-N", "", "-f", "key")
	pushBase("first")
	seconds("release", "--sign", "key")

	var unchanged, updated, ratios []float64
	for i := range pairs {
		pushBase(fmt.Sprint("image-", i))
		alone := seconds("image", "dist/observer-patch", "--base", base, "--push", result)

		// Pass an empty JDK directory, so that the command fails if it tries to compile.
		pushBase(fmt.Sprint("release-", i))
		updated = append(updated, seconds("release", "--sign", "key", "--update", "--jdk", b.TempDir()))
		ratios = append(ratios, updated[i]/alone)
		unchanged = append(unchanged, seconds("release", "--sign", "key"))
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(unchanged), "unchanged-s")
	b.ReportMetric(median(updated), "new-base-s")
	b.ReportMetric(median(ratios), "new-base/image")
}

// BenchmarkFallback compares apply on a tag whose own build fails at once with 'apply --source maven'. Each iteration
// runs both, and the medians are reported.
func BenchmarkFallback(b *testing.B) {
	tag := clitest.NewTag(b, framework.Version, clitest.BlockedWrapper)
	tool := framework.Tool(b)
	seconds := func(args ...string) float64 {
		b.Setenv(cache.Variable, b.TempDir())
		return timeOf(b, tool, append([]string{"apply", framework.Version, "--out", b.TempDir()}, args...)...)
	}

	var direct, extra []float64
	for b.Loop() {
		maven := seconds("--source", "maven")
		direct = append(direct, maven)
		extra = append(extra, seconds(tag.Flags()...)-maven)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(direct), "maven-s")
	b.ReportMetric(median(extra), "fallback-extra-s")
}

// BenchmarkCompilersOnce measures a lower bound for the build time. It compiles the patched files without verifying
// them.
func BenchmarkCompilersOnce(b *testing.B) {
	env := cmdutil.NewEnv(&cli.Env{Err: io.Discard, Log: slog.New(slog.DiscardHandler)})
	for b.Loop() {
		p, targets, err := new(cmdutil.SourceFlags).Open(env, &cmdutil.TargetFlags{Versions: []string{"4.1.0"}})
		require.NoError(b, err)

		build := p.Start(targets[0])
		build.SkipUnpatched = true
		require.NoError(b, build.Run(b.Context(), pipeline.Compile))
		require.NoError(b, build.Close())
	}
}

func timeOf(b *testing.B, tool string, args ...string) float64 {
	start := time.Now()
	framework.Exec(b, tool, args...)
	return time.Since(start).Seconds()
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
