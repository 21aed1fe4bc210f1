// This test runs 'observer-patch install' on an unpatched Kafka installation, and checks that the broker then applies
// the observer configuration.

package deploy

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// patchedLine is what a patched node logs when it starts.
const patchedLine = "Applying observer configuration "

// TestInstall runs a broker on the same data before and after installation. The controller stays unpatched: the
// broker reads the observers from the metadata log.
func TestInstall(t *testing.T) {
	tier.Shard(t, "deploy")
	bundle := framework.Bundle(t, framework.Version)
	home := filepath.Join(t.TempDir(), "kafka")
	libs := filepath.Join(home, "libs")
	f := framework.Start(t, localtest.Spec{
		Brokers:   1,
		Classpath: framework.CopyStockJars(t, framework.Version, libs),
		NodeJars:  map[int32]string{localkafka.FirstController: framework.StockJars},
	})
	stock := digests(t, libs)
	require.NoError(t, f.Cluster.Configure(t.Context(), map[string]*string{"observer.broker.ids": new("")}))
	// An unpatched broker hides the values of unknown keys, so check only that the key is present.
	f.Await("the broker has the key", func(t *assert.CollectT) {
		require.Contains(t, f.Defaults(t, 1), "observer.broker.ids")
	})
	require.Zero(t, f.LogLines(t, 1, patchedLine), "an unpatched broker must not log this line")
	require.False(t, doctor(t, home).Patched)

	refused := clitest.Run(t, "install", bundle, "--kafka-home", home)
	require.Equal(t, exit.Refused, refused.Code, refused.Output())
	require.Contains(t, refused.Stderr, "runs from")
	require.Equal(t, stock, digests(t, libs), "the jars of a running broker must not change")

	f.Stop(1)
	clitest.MustRun(t, "install", bundle, "--kafka-home", home)
	installed := digests(t, libs)
	require.NotEqual(t, stock, installed)
	require.Len(t, installed, len(stock), "no second copy of a jar")
	f.Restart(1)
	f.AwaitLogLine(1, patchedLine)
	require.Equal(t, doctorReport{Patched: true, Installation: "installed"}, doctor(t, home))

	refused = clitest.Run(t, "rollback", "--kafka-home", home)
	require.Equal(t, exit.Refused, refused.Code, refused.Output())
	f.Stop(1)
	clitest.MustRun(t, "rollback", "--kafka-home", home)
	require.Equal(t, stock, digests(t, libs), "rollback must restore the original jars exactly")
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

// doctor runs 'observer-patch doctor' on a Kafka installation, requires that it succeeds, and returns its report.
func doctor(t *testing.T, home string) doctorReport {
	t.Helper()
	var s doctorReport
	require.NoError(t, json.Unmarshal([]byte(clitest.MustRun(t, "doctor", home, "-o", "json")), &s))
	return s
}
