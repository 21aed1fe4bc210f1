package cli_test

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/clustercmd"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

var updateScreens = flag.Bool("update-screens", false, "rewrite the expected output in testdata/status")

// Each golden file has a snapshot and, after a line of dashes, the expected output.
func TestStatusGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/status/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			situation, screen, found := strings.Cut(string(text), "---\n")
			require.True(t, found)
			var b strings.Builder
			report := status.NewReport(kafkatest.Snapshot(t, situation), status.Options{})
			require.NoError(t, clustercmd.WriteStatus(&b, report, false))
			if *updateScreens {
				screen = b.String()
				require.NoError(t, os.WriteFile(file, []byte(situation+"---\n"+screen), 0o644))
			}
			assert.Equal(t, screen, b.String())
		})
	}
}
