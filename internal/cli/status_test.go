package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/clustercmd"
	"observer-patch/internal/cluster/kafka/kafkatest"
	"observer-patch/internal/cluster/status"
)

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
			require.NoError(t, clustercmd.WriteStatus(&b, status.NewReport(kafkatest.Snapshot(t, situation)), false))
			assert.Equal(t, screen, b.String())
		})
	}
}
