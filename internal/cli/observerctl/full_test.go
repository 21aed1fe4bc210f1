package observerctl_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/kafkatest"
)

// Each golden file has a snapshot and, after a line of dashes, the expected output. A first line "-v" sets that flag.
func TestStatusScreens(t *testing.T) {
	const separator = "---\n"
	files, err := filepath.Glob("testdata/status/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			situation, _, found := strings.Cut(string(text), separator)
			require.True(t, found)
			snapshot, verbose := strings.CutPrefix(situation, "-v\n")
			report := status.NewReport(kafkatest.Snapshot(t, snapshot), status.Options{Extend: recoverycmd.Profile().Status})
			var screen strings.Builder
			require.NoError(t, observerctl.WriteStatus(&screen, report, advice.Connection{}, verbose))
			golden.Assert(t, file, situation+separator+screen.String())
		})
	}
}
