package framework

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
)

func TestCountLogLinesFromOffset(t *testing.T) {
	n := &localkafka.Node{ID: 1, Dir: t.TempDir()}
	end := int64(len("old word\n"))
	require.NoError(t, os.WriteFile(n.LogPath(), []byte("old word\n"), 0o644))
	count := func(from int64, text string) int {
		lines, err := CountLogLines(n, from, text)
		require.NoError(t, err)
		return lines
	}
	require.Zero(t, count(end, "word"))
	require.Equal(t, 1, count(0, "word"))
	require.NoError(t, os.WriteFile(n.LogPath(), []byte("old word\nhalf a wor"), 0o644))
	require.Zero(t, count(end, "half"), "a line without an end is still being written")
}
