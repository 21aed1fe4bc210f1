//go:build cluster

package smoke

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/maventest"
)

// patchedLine is what a patched node logs when it starts.
const patchedLine = "Applying observer configuration "

// testInstall runs a broker on the same data before and after installation. The controller stays unpatched: the
// broker reads the observers from the metadata log.
func testInstall(t *testing.T, version, bundle string) {
	home := filepath.Join(t.TempDir(), "kafka")
	libs := filepath.Join(home, "libs")
	published, classpath := kafkaHome(t, version, libs)
	own := digests(t, libs)

	c, err := localkafka.Start(t.Context(), localkafka.Spec{
		Mode:        release.KRaft,
		Brokers:     1,
		Controllers: 1,
		Classpath:   classpath,
		Java:        "java",
		Jars:        map[string][]string{"elsewhere": published},
		NodeJars:    map[int32]string{localkafka.FirstController: "elsewhere"},
	}, filepath.Join(t.TempDir(), "cluster"),
		slog.New(slog.NewTextHandler(t.Output(), nil)))
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	nobody := ""
	require.NoError(t, c.Configure(t.Context(), map[string]*string{"observer.broker.ids": &nobody}))
	node := c.Node(1)
	patchedLines := func() int {
		lines, err := node.CountLines(node.LogStart(), patchedLine)
		require.NoError(t, err)
		return lines
	}
	require.Zero(t, patchedLines(), "stock jars")
	require.False(t, doctor(t, home).Patched)

	code, out := run(t, "install", bundle, "--kafka-home", home)
	require.Equal(t, exit.Refused, code, out)
	require.Contains(t, out, "runs from")
	require.Equal(t, own, digests(t, libs), "nothing was changed below a running broker")

	require.NoError(t, node.Stop(t.Context()))
	mustRun(t, "install", bundle, "--kafka-home", home)
	installed := digests(t, libs)
	require.NotEqual(t, own, installed)
	require.Len(t, installed, len(own), "no second copy of a jar")
	require.NoError(t, c.Restart(t.Context(), 1))
	awaitPatched(t, c)
	seen := doctor(t, home)
	require.True(t, seen.Patched)
	require.Equal(t, "installed", seen.Installation)

	code, out = run(t, "rollback", "--kafka-home", home)
	require.Equal(t, exit.Refused, code, out)
	require.NoError(t, node.Stop(t.Context()))
	mustRun(t, "rollback", "--kafka-home", home)
	require.Equal(t, own, digests(t, libs), "stock jars, byte for byte")
}

// kafkaHome copies the stock jars into libs, and returns the original and new paths.
func kafkaHome(t *testing.T, version, libs string) (published, classpath []string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(libs, 0o755))
	for _, a := range maventest.Resolve(t.Context(), t, version, "lab/2.13", nil) {
		content, err := os.ReadFile(a.Path)
		require.NoError(t, err)
		to := filepath.Join(libs, a.Coordinates.File())
		require.NoError(t, os.WriteFile(to, content, 0o644))
		published = append(published, a.Path)
		classpath = append(classpath, to)
	}
	return published, classpath
}

func digests(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	sums := map[string]string{}
	for _, e := range entries {
		if e.IsDir() {
			continue // the backup directory
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		sum := sha256.Sum256(content)
		sums[e.Name()] = hex.EncodeToString(sum[:])
	}
	return sums
}

// doctorReport is the subset of doctor's JSON output under test.
type doctorReport struct {
	Patched      bool
	Installation string
}

// doctor requires a healthy home.
func doctor(t *testing.T, home string) doctorReport {
	t.Helper()
	var s doctorReport
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "doctor", home, "-o", "json")), &s))
	return s
}
