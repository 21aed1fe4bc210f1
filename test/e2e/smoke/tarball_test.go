//go:build cluster

package smoke

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

// testTarball patches a distribution assembled from the published jars, extracts it with tar, and starts a cluster
// from its jars and launcher.
func testTarball(t *testing.T, version, bundle string) {
	dir := t.TempDir()
	home := t.TempDir()
	name := "kafka_2.13-" + version
	tar := func(args ...string) {
		out, err := exec.CommandContext(t.Context(), "tar", args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	published, _ := kafkaHome(t, version, filepath.Join(dir, name, "libs"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name, "launch"), []byte("#!/bin/sh\nexec java \"$@\"\n"), 0o755))
	stock := filepath.Join(dir, "stock.tgz")
	patched := filepath.Join(dir, "patched.tgz")
	tar("-czf", stock, "-C", dir, name)
	mustRun(t, "tarball", bundle, "--base", stock, "--out", patched)
	tar("-xzf", patched, "-C", home, "--strip-components=1")
	require.True(t, doctor(t, home).Patched)

	classpath, err := filepath.Glob(filepath.Join(home, "libs", "*"))
	require.NoError(t, err)
	require.Len(t, classpath, len(published))
	c, err := localkafka.Start(t.Context(), localkafka.Spec{
		Mode: release.KRaft, Brokers: 1, Controllers: 1, Classpath: classpath, Java: filepath.Join(home, "launch"),
	}, filepath.Join(dir, "cluster"), slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.NoError(t, c.Configure(t.Context(), map[string]*string{"observer.broker.ids": new("")}))
	awaitPatched(t, c)
}

// awaitPatched waits until every broker has logged its observer configuration since it started.
func awaitPatched(t *testing.T, c *localkafka.Cluster) {
	t.Helper()
	require.NoError(t, c.AwaitEachBroker(t.Context(), "the bundle's jars log", func(_ context.Context, id int32) error {
		lines, err := c.Node(id).CountLines(c.Node(id).LogStart(), patchedLine)
		if err == nil && lines == 0 {
			err = fmt.Errorf("no line with %q", patchedLine)
		}
		return err
	}))
}
