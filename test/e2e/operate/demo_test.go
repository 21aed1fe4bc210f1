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
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

// TestDemo requires that the demo finds the jars in dist/, shows a failover and a failback, and cleans up.
func TestDemo(t *testing.T) {
	dist := framework.Dist(t, framework.Release)
	temp := t.TempDir()
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", temp)
	require.NoError(t, os.Symlink(dist, "dist"))

	t.Log("\n" + clitest.MustRun(t, "demo", framework.Release, "--events", "events.jsonl"))

	// The acknowledgments that were counted while each ISR lasted.
	acknowledged := map[string]int64{}
	var last demo.Sample
	for line := range strings.Lines(clitest.ReadFile(t, "events.jsonl")) {
		var s demo.Sample
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		acknowledged[fmt.Sprint(s.ISR)] += s.Acknowledged - last.Acknowledged
		last = s
	}
	assert.Positive(t, acknowledged["[1 2 3]"], "writes without the observer")
	assert.Positive(t, acknowledged["[3 4]"], "writes after the failover")
	assert.NotContains(t, last.ISR, int32(4), "the observer has left the ISR again")
	left, err := filepath.Glob(filepath.Join(temp, "observer-patch-demo-*"))
	require.NoError(t, err)
	assert.Empty(t, left)
}
