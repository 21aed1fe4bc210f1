package history

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// An archived history must load unchanged. Truncated archives and times finer than 0.1 ms must be rejected.
func TestArchive(t *testing.T) {
	h := History{
		{At: 0.1, Mark: &Mark{Name: "plan", Value: 7}},
		{At: 20.3, Op: &Op{Producer: "p", Topic: "t", Seq: 5, Start: 1.7, End: 20.2, Offset: 1 << 40}},
		{At: 20.3, Op: &Op{Producer: "p", Topic: "t", Partition: 1, Seq: 5, Start: 1.6, Offset: -1, Outcome: Unknown}},
		{At: 30, View: &View{From: 9.9, Partitions: []Partition{{Topic: "t", HW: -1, LEO: map[int32]int64{1: 9, 4: 0}}}}},
		{At: 40, View: &View{From: 31, Partitions: []Partition{{Topic: "t", HW: 3, LEO: map[int32]int64{1: 3, 4: 70}}}}},
		{At: 7200000.7, Config: &Config{Observers: []int32{}, Began: 41}},
	}
	data, err := h.Archive()
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "events")
	load := func(data []byte) (History, error) {
		require.NoError(t, os.WriteFile(path, data, 0o644))
		return Load(path)
	}
	got, err := load(data)
	require.NoError(t, err)
	require.Equal(t, h, got)
	for size := 1; size < len(data); size++ {
		_, err := load(data[:size])
		require.Error(t, err, "truncated to %d bytes", size)
	}
	_, err = History{{At: 0.05, Mark: &Mark{}}}.Archive()
	require.ErrorContains(t, err, "multiple of 0.1 ms")
}
