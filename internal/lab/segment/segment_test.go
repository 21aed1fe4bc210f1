package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// batch encodes a valid v2 record batch.
func batch(base int64, count int32, body string) []byte {
	b := make([]byte, headerSize, headerSize+len(body))
	binary.BigEndian.PutUint64(b, uint64(base))
	b[magicAt] = 2
	binary.BigEndian.PutUint32(b[lastOffsetDeltaAt:], uint32(count-1))
	b = append(b, body...)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-prefixSize))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func TestReaderOffsets(t *testing.T) {
	r := NewReader(bytes.NewReader(batch(100, 5, "records")))
	b, err := r.Next()
	require.NoError(t, err)
	require.Equal(t, int64(100), b.BaseOffset)
	require.Equal(t, int64(104), b.LastOffset)
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
}

func TestReaderStopsAtPreallocation(t *testing.T) {
	r := NewReader(bytes.NewReader(append(batch(0, 1, "x"), make([]byte, 4096)...)))
	_, err := r.Next()
	require.NoError(t, err)
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
}

func TestReaderDetectsBitFlips(t *testing.T) {
	good := batch(0, 3, "some records")
	for at := crcAt; at < len(good); at++ {
		bad := bytes.Clone(good)
		bad[at] ^= 0x10
		_, err := NewReader(bytes.NewReader(bad)).Next()
		require.ErrorIs(t, err, ErrCorrupt, "byte %d", at)
	}
}

func TestReaderRefusesMalformedBatch(t *testing.T) {
	old := batch(0, 1, "x")
	old[magicAt] = 1
	huge := batch(0, 1, "x")
	binary.BigEndian.PutUint32(huge[lengthAt:], 1<<30)
	negative := batch(0, 1, "x")
	binary.BigEndian.PutUint32(negative[lengthAt:], 0xffffffff)
	for name, raw := range map[string][]byte{
		"cut header": old[:7], "cut body": batch(0, 1, "x")[:headerSize], "old magic": old, "huge length": huge,
		"negative length": negative,
	} {
		_, err := NewReader(bytes.NewReader(raw)).Next()
		require.ErrorIs(t, err, ErrCorrupt, name)
	}
}

func TestSummarizeIgnoresSegmentBoundaries(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	a, b := batch(0, 10, "first"), batch(10, 2, "second")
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
	require.ErrorIs(t, err, ErrCorrupt)
	require.ErrorContains(t, err, "base offset 0 after a batch that ends at 12")
}

func TestTruncate(t *testing.T) {
	for _, c := range []struct{ offset, end int64 }{
		{0, 0}, {9, 0}, {10, 10}, {11, 10}, {12, 12}, {17, 12}, {18, 18}, {99, 18},
	} {
		dir := t.TempDir()
		write(t, dir, "00000000000000000000.log", append(batch(0, 10, "first"), batch(10, 2, "second")...))
		write(t, dir, "00000000000000000012.log", append(batch(12, 6, "third"), batch(18, 1, "half")[:20]...))
		write(t, dir, "00000000000000000012.index", nil)
		require.NoError(t, Truncate(dir, c.offset))
		s, err := Summarize(dir)
		require.NoError(t, err, "offset %d", c.offset)
		require.Equal(t, c.end, s.End, "offset %d", c.offset)
		require.NoFileExists(t, filepath.Join(dir, "00000000000000000012.index"), "it has to be built again")
	}
}

func write(t *testing.T, dir, name string, raw []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), raw, 0o644))
}

func FuzzReader(f *testing.F) {
	f.Add(batch(0, 1, "x"))
	f.Add(append(batch(5, 2, "abc"), batch(7, 1, "")...))
	f.Add(make([]byte, 100))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r := NewReader(bytes.NewReader(raw))
		var read []byte
		for {
			b, err := r.Next()
			if err != nil {
				require.True(t, errors.Is(err, io.EOF) || errors.Is(err, ErrCorrupt), "%v", err)
				break
			}
			require.LessOrEqual(t, b.BaseOffset, b.LastOffset)
			read = append(read, b.Raw...)
		}
		require.True(t, bytes.HasPrefix(raw, read), "batches match the input")
	})
}
