package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

// TestTarball patches a distribution assembled from the published jars, extracts it with tar, and starts a broker
// from its jars and launcher.
func TestTarball(t *testing.T) {
	bundle := framework.Bundle(t, framework.Release)
	home := t.TempDir()
	t.Chdir(t.TempDir())
	name := "kafka_2.13-" + framework.Release
	stock := framework.CopyStockJars(t, framework.Release, filepath.Join(name, "libs"))
	launcher := fmt.Sprintf("#!/bin/sh\nexec '%s' \"$@\"\n", framework.Stock(t, framework.Release).JDK.Tool("java"))
	require.NoError(t, os.WriteFile(filepath.Join(name, "launch"), []byte(launcher), 0o755))
	framework.Exec(t, "tar", "-czf", "stock.tgz", name)

	clitest.MustRun(t, "tarball", bundle, "--base", "stock.tgz", "--out", "patched.tgz")

	framework.Exec(t, "tar", "-xzf", "patched.tgz", "-C", home, "--strip-components=1")
	require.True(t, doctor(t, home).Patched)
	classpath, err := filepath.Glob(filepath.Join(home, "libs", "*"))
	require.NoError(t, err)
	require.Len(t, classpath, len(stock))
	f := framework.Start(t, localkafka.Spec{
		Brokers:   1,
		Voters:    1,
		Classpath: classpath,
		Java:      filepath.Join(home, "launch"),
	})
	f.Set("observer.broker.ids", "")
	f.AwaitLogLine(1, patchedLine)
}
