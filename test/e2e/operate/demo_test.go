package operate

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/demo"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// TestDemo requires that the demo finds the jars in dist/, shows a failover and a failback, and cleans up.
func TestDemo(t *testing.T) {
	tier.Shard(t, "layout")
	acknowledged, last := runDemo(t)
	assert.Positive(t, acknowledged["[1 2 3]"], "writes without the observer")
	assert.Positive(t, acknowledged["[3 4]"], "writes after the failover")
	assert.NotContains(t, last.ISR, int32(4), "the observer has left the ISR again")
}

// runDemo runs the demo. It returns the number of acknowledged writes for each ISR, and the last sample.
func runDemo(t *testing.T) (acknowledged map[string]int64, last demo.Sample) {
	dist := filepath.Dir(framework.BundleWith(t, framework.Version, versions.Minimal))
	temp := framework.ClusterDir(t)
	t.Chdir(t.TempDir())
	// The port locks are stored under TMPDIR. Without this symlink, another test could take the port of a killed broker.
	portLocks := localkafka.PortLockDir()
	require.NoError(t, os.MkdirAll(portLocks, 0o777))
	t.Setenv("TMPDIR", temp)
	require.NoError(t, os.Symlink(portLocks, localkafka.PortLockDir()))
	require.NoError(t, os.Symlink(dist, "dist"))

	t.Log("\n" + clitest.MustRun(t, "demo", framework.Version, "--events", "events.jsonl"))

	acknowledged = map[string]int64{}
	for line := range strings.Lines(clitest.ReadFile(t, "events.jsonl")) {
		var s demo.Sample
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		acknowledged[fmt.Sprint(s.ISR)] += s.Acknowledged - last.Acknowledged
		last = s
	}
	left, err := filepath.Glob(filepath.Join(temp, "observer-patch-demo-*"))
	require.NoError(t, err)
	assert.Empty(t, left)
	return acknowledged, last
}
