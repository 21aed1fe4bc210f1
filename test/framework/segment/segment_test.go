// In these tests, batch(base, count, body) builds a record batch that covers count offsets, starting at base.

package segment

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"observer-patch/internal/cluster/kafka/recordbatch"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSummarizeIgnoresSegmentBoundaries(t *testing.T) {
	one := t.TempDir()
	two := t.TempDir()
	a := batch(0, 10, "first")
	b := batch(10, 2, "second")
	write(t, one, "00000000000000000000.log", append(bytes.Clone(a), b...))
	write(t, two, "00000000000000000000.log", a)
	write(t, two, "00000000000000000010.log", b)
	x, err := Summarize(one)
	require.NoError(t, err)
	y, err := Summarize(two)
	require.NoError(t, err)
	require.Equal(t, x, y)
	require.Equal(t, int64(12), x.End)
	require.Equal(t, int64(2), x.Batches)
}

func TestSummaryRefusesBatchesOutOfOrder(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "00000000000000000000.log", append(batch(10, 2, "later"), batch(0, 10, "earlier")...))
	_, err := Summarize(dir)
	require.ErrorIs(t, err, recordbatch.ErrCorrupt)
	require.ErrorContains(t, err, "base offset 0 after a batch that ends at 12")
}

// Each case compares a replica with a log of three batches. Only batches missing from the start are tolerated.
func TestComparison(t *testing.T) {
	first := batch(0, 1, "a")
	second := batch(1, 1, "b")
	third := batch(2, 1, "c")
	for name, test := range map[string]struct {
		file    string
		batches [][]byte
		same    bool
	}{
		"identical":             {file: "0.log", batches: [][]byte{first, second, third}, same: true},
		"the start has expired": {file: "2.log", batches: [][]byte{third}, same: true},
		"another batch":         {file: "0.log", batches: [][]byte{first, batch(1, 1, "x"), third}},
		"a skipped batch":       {file: "0.log", batches: [][]byte{first, third}},
		"a shorter log":         {file: "0.log", batches: [][]byte{first, second}},
	} {
		t.Run(name, func(t *testing.T) {
			logDir := func(file string, batches ...[]byte) string {
				dir := filepath.Join(t.TempDir(), "orders-0")
				require.NoError(t, os.Mkdir(dir, 0o700))
				require.NoError(t, os.WriteFile(filepath.Join(dir, file), slices.Concat(batches...), 0o600))
				return filepath.Dir(dir)
			}

			err := NewComparison(logDir("0.log", first, second, third), logDir(test.file, test.batches...)).Check()
			require.Equal(t, test.same, err == nil, "%v", err)
		})
	}
}

// Each case truncates the log at offset, and expects the given log end. Truncate removes only entire batches.
func TestTruncate(t *testing.T) {
	tests := []struct {
		name   string
		offset int64
		end    int64
	}{
		{name: "everything", offset: 0, end: 0},
		{name: "within the first batch", offset: 9, end: 0},
		{name: "between two batches", offset: 10, end: 10},
		{name: "within the last batch of a segment", offset: 11, end: 10},
		{name: "between two segments", offset: 12, end: 12},
		{name: "within the second segment", offset: 17, end: 12},
		{name: "at the torn write", offset: 18, end: 18},
		{name: "beyond the end", offset: 99, end: 18},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			write(t, dir, "00000000000000000000.log", append(batch(0, 10, "first"), batch(10, 2, "second")...))
			write(t, dir, "00000000000000000012.log", append(batch(12, 6, "third"), batch(18, 1, "half")[:20]...))
			write(t, dir, "00000000000000000012.index", nil)
			require.NoError(t, Truncate(dir, c.offset))
			s, err := Summarize(dir)
			require.NoError(t, err)
			require.Equal(t, c.end, s.End)
			require.NoFileExists(t, filepath.Join(dir, "00000000000000000012.index"), "the stale index must be deleted")
		})
	}
}

func write(t *testing.T, dir, name string, raw []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), raw, 0o644))
}

func batch(base int64, count int32, body string) []byte {
	return recordbatch.Seal(kmsg.RecordBatch{FirstOffset: base, LastOffsetDelta: count - 1, Records: []byte(body)}).Raw
}
