package jar

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// makeJar(t, raw, content{name, text}...) writes a jar, which is uncompressed if raw is set. Numeric offsets refer to
// fields of ZIP headers. "PK\x01\x02" begins a central directory header, and "PK\x07\x08" a data descriptor.

func crc(s string) uint32 { return crc32.ChecksumIEEE([]byte(s)) }

// corruptCopy returns a copy of the jar after edit.
func corruptCopy(t *testing.T, src string, edit func([]byte) []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "damaged.jar")
	require.NoError(t, os.WriteFile(path, edit(read(t, src)), 0o600))
	return path
}

func TestOpenRefusesPathTraversal(t *testing.T) {
	for _, name := range []string{
		"../evil", "a/../../evil", "/etc/passwd", `..\evil`, "C:/evil", "a//b", "a/./b", "a\x00b", "\xff",
	} {
		_, err := Open(makeJar(t, false, content{name, "x"}))
		assert.ErrorContains(t, err, "the name", "%q", name)
	}
}

func TestOpenRefusesDuplicateEntries(t *testing.T) {
	_, err := Open(makeJar(t, false, content{"a", "1"}, content{"a", "2"}))
	assert.ErrorContains(t, err, `entry "a" occurs twice`)
}

func TestOpenRefusesEveryTruncation(t *testing.T) {
	whole := read(t, makeJar(t, false, content{"a", "one"}, content{"b", "two"}))
	for n := range len(whole) {
		_, err := readArchive(bytes.NewReader(whole[:n]), int64(n))
		require.Error(t, err, "the first %d of %d bytes", n, len(whole))
	}
}

func TestOpenRefusesCorruptStructure(t *testing.T) {
	src := makeJar(t, true, content{"a", "one"}, content{"b", "two"})
	_, err := Open(src)
	require.NoError(t, err)
	central := bytes.Index(read(t, src), []byte("PK\x01\x02"))
	flip := func(offset int, bits byte) func([]byte) []byte {
		return func(b []byte) []byte {
			b[offset] ^= bits
			return b
		}
	}
	const bzip2 = 12 // the entries are stored, which is method 0
	tests := []struct {
		name string
		want string
		edit func([]byte) []byte
	}{
		{
			name: "the encryption flag",
			want: "is encrypted",
			edit: flip(central+8, 1),
		},
		{
			name: "bzip2",
			want: "compression method 12",
			edit: flip(central+10, bzip2),
		},
		{
			name: "another name in the local header",
			want: "differs from the central directory",
			edit: flip(localSize, 'a'^'z'),
		},
		{
			name: "other flags in the local header",
			want: "differs from the central directory",
			edit: flip(6, 1<<2),
		},
		{
			name: "another CRC in the local header",
			want: "differs from the central directory",
			edit: flip(14, 1),
		},
		{
			name: "overlapping entries",
			want: "begins at 0; expected",
			edit: func(b []byte) []byte { // both entries share one block
				second := bytes.LastIndex(b, []byte("PK\x01\x02"))
				binary.LittleEndian.PutUint32(b[second+42:], 0)
				return b
			},
		},
		{
			name: "a prepended script",
			want: "does not end at the end record",
			edit: func(b []byte) []byte { return append([]byte("#!/bin/sh\n"), b...) },
		},
		{
			name: "appended bytes",
			want: "something follows its end record",
			edit: func(b []byte) []byte { return append(b, "trailing"...) },
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := Open(corruptCopy(t, src, test.edit))
			assert.ErrorContains(t, err, test.want)
		})
	}
}

func TestReadDetectsCorruptContent(t *testing.T) {
	src := makeJar(t, true, content{"a", "one"})
	j, err := Open(corruptCopy(t, src, func(b []byte) []byte {
		at := bytes.Index(b, []byte("one"))
		b[at] = 'O'
		return b
	}))
	require.NoError(t, err)
	defer j.Close()
	_, err = j.Read("a")
	assert.ErrorContains(t, err, "CRC-32")
	_, err = j.Read("b")
	assert.ErrorIs(t, err, os.ErrNotExist)
}

func TestReadDetectsSizeMismatch(t *testing.T) {
	src := makeJar(t, false, content{"a", "one one one one one one"})
	for _, size := range []uint32{1, 22, 24} {
		j, err := Open(corruptCopy(t, src, func(b []byte) []byte {
			binary.LittleEndian.PutUint32(b[bytes.Index(b, []byte("PK\x01\x02"))+24:], size)
			binary.LittleEndian.PutUint32(b[bytes.Index(b, []byte("PK\x07\x08"))+12:], size)
			return b
		}))
		require.NoError(t, err)
		_, err = j.Read("a")
		assert.ErrorContains(t, err, "its size differs", "%d", size)
		require.NoError(t, j.Close())
	}
}

// An entry above the size limit is refused, and an entry at the limit is read without extra copies in memory.
func TestOpenRefusesOversizedEntry(t *testing.T) {
	tier.Full(t)
	_, err := Open(makeJar(t, false, content{"a", strings.Repeat("x", maxEntry+1)}))
	assert.ErrorContains(t, err, "at most 67108864 are accepted")

	j, err := Open(makeJar(t, false, content{"a", strings.Repeat("x", maxEntry)}))
	require.NoError(t, err)
	defer j.Close()
	before := allocated()
	_, err = j.Digests()
	require.NoError(t, err)
	assert.Less(t, allocated()-before, uint64(4<<20), "bytes allocated for digests")
	_, err = j.Read("a")
	require.NoError(t, err)
	assert.Less(t, allocated()-before, uint64(maxEntry+8<<20), "bytes allocated for the content")
}

func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte("PK\x05\x06"))
	f.Add(make([]byte, endSize))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "fuzz.jar")
		require.NoError(t, os.WriteFile(path, b, 0o600))
		j, err := Open(path)
		if err != nil {
			return
		}
		defer j.Close()
		var out bytes.Buffer
		if _, err := Rewrite(&out, path, Changes{}); err == nil {
			require.Equal(t, b, out.Bytes(), "rewriting without changes must reproduce the jar exactly")
		}
		for _, name := range j.Names() {
			_, _ = j.Read(name)
		}
	})
}
