package jar

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// readWithJVM returns the entries that a JVM reads from each archive, by random access and as a stream.
func readWithJVM(t *testing.T, archives []string) [][2]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "testdata/Entries.java")
	cmd.Stdin = strings.NewReader(strings.Join(archives, "\n") + "\n")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s", &stderr)
	lines := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	require.Len(t, lines, 2*len(archives))
	found := make([][2]string, len(archives))
	for i := range found {
		found[i] = [2]string{lines[2*i], lines[2*i+1]}
	}
	return found
}

// readWithGo returns the entries that this package reads, in the same format.
func readWithGo(path string) (string, error) {
	j, err := Open(path)
	if err != nil {
		return "", err
	}
	defer j.Close()
	found := map[string]string{}
	for _, name := range j.Names() {
		content, err := j.Read(name)
		if err != nil {
			return "", err
		}
		found[name] = fmt.Sprintf("%d:%x", len(content), crc32.ChecksumIEEE(content))
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(found)) {
		parts = append(parts, name+"="+found[name])
	}
	return "{" + strings.Join(parts, ", ") + "}", nil
}

// Regression test: the comment hides a second central directory. A trailing byte makes it visible only to lenient
// parsers, such as the JVM's.
func TestOpenRefusesHiddenDirectory(t *testing.T) {
	tier.Full(t)
	genuine := read(t, makeJar(t, false, content{"A.class", "genuine"}))
	evil := read(t,
		makeJar(t, false, content{"A.class", "evil"}))
	evil = append(evil, 0)
	binary.LittleEndian.PutUint16(genuine[len(genuine)-2:], uint16(len(evil)))
	path := filepath.Join(t.TempDir(), "two.jar")
	require.NoError(t, os.WriteFile(path, append(genuine, evil...), 0o600))

	assert.Contains(t, readWithJVM(t, []string{path})[0][0], "A.class=4:", "the JVM finds the evil class")
	_, err := Open(path)
	assert.ErrorContains(t, err, "is not a valid jar")
}

// Differential test: a JVM must read the same entries from every archive that we accept.
func TestReaderAgreesWithJVM(t *testing.T) {
	tier.Full(t)
	archives := tier.Choose(0, 2_000, 12_000)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 0))
	dir := t.TempDir()
	paths := make([]string, archives)
	for i := range paths {
		paths[i] = filepath.Join(dir, fmt.Sprint(i))
		require.NoError(t, os.WriteFile(paths[i], randomArchive(t, random), 0o600))
	}
	accepted := 0
	stricter := 0
	for i, jvm := range readWithJVM(t, paths) {
		ours, err := readWithGo(paths[i])
		if err != nil {
			if strings.HasPrefix(jvm[0], "{") {
				stricter++
			}
			continue
		}
		accepted++
		for k, reader := range []string{"JarFile", "ZipInputStream"} {
			if jvm[k] != ours {
				t.Errorf("seed %d, archive %d: we find %s, %s finds %s", seed, i, ours, reader, jvm[k])
			}
		}
		if t.Failed() {
			t.Logf("%x", read(t, paths[i]))
			return
		}
	}
	t.Logf("seed %d: %d of %d archives accepted, %d refused that a JVM opens", seed, accepted, archives, stricter)
	assert.Greater(t, accepted, archives/10)
	assert.Greater(t, stricter, archives/10)
}

// randomArchive returns a small jar, damaged in up to three ways.
func randomArchive(t *testing.T, random *rand.Rand) []byte {
	t.Helper()
	b := randomJar(t, random)
	for range random.IntN(4) {
		b = damage(random, b, func() []byte { return randomJar(t, random) })
	}
	return b
}

func randomJar(t *testing.T, random *rand.Rand) []byte {
	t.Helper()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	for range random.IntN(4) {
		h := &zip.FileHeader{
			Name:   pick("A.class", "B.class", "META-INF/MANIFEST.MF", "META-INF/", "a/B.class", "é"),
			Method: uint16(random.IntN(2) * 8),
		}
		if random.IntN(3) == 0 {
			h.Extra = []byte(pick("\xca\xfe\x00\x00", "\xfe\xca\x00\x00", "UT\x05\x00\x01abcd", "up\x07\x00\x01abcdX",
				"\x01\x00\x08\x00abcdefgh", "x"))
		}
		if random.IntN(8) == 0 {
			h.Comment = "a comment"
		}
		text := strings.Repeat(pick("x", "yes", "PK\x05\x06", "Multi-Release: true\n"), random.IntN(20))
		if strings.HasSuffix(h.Name, "/") {
			text = ""
		}
		if random.IntN(2) == 0 {
			f, err := w.CreateHeader(h)
			require.NoError(t, err)
			_, err = f.Write([]byte(text))
			require.NoError(t, err)
			continue
		}
		compressed := []byte(text)
		if h.Method == methodDeflate {
			compressed, h.Method, _ = compress([]byte(text))
		}
		if strings.HasSuffix(h.Name, "/") {
			compressed = nil
			h.Method = methodStore
		}
		h.CompressedSize64 = uint64(len(compressed))
		h.UncompressedSize64 = uint64(len(text))
		h.CRC32 = crc(text)
		f, err := w.CreateRaw(h)
		require.NoError(t, err)
		_, err = f.Write(compressed)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

// damage changes an archive in one way: at random, or as an attacker would.
func damage(random *rand.Rand, b []byte, another func() []byte) []byte {
	if len(b) < endSize {
		return b
	}
	end := len(b) - endSize
	add := func(at, n int) { // adds n to the 32-bit number at that offset
		binary.LittleEndian.PutUint32(b[at:], binary.LittleEndian.Uint32(b[at:])+uint32(n))
	}
	headers := []int{end}
	for i := range b[:end] {
		if s := binary.LittleEndian.Uint32(b[i:]); s == localSignature || s == centralSignature || s == descriptorSignature {
			headers = append(headers, i)
		}
	}
	header := headers[random.IntN(len(headers))]
	switch random.IntN(10) {
	case 0: // any byte
		b[random.IntN(len(b))] = byte(random.Uint32())
	case 1, 2: // a field of a header
		b[min(header+4+random.IntN(centralSize), len(b)-1)] ^= 1 << random.IntN(8)
	case 3: // a number of a header
		if at := header + 4 + 2*random.IntN(20); at+4 <= len(b) {
			add(at, random.IntN(5)-2)
		}
	case 4: // insert or delete a byte anywhere
		at := random.IntN(len(b))
		if random.IntN(2) == 0 {
			return slices.Delete(b, at, at+1)
		}
		return slices.Insert(b, at, 0)
	case 5: // bytes before the archive, or between blocks and directory
		at := []int{0, int(binary.LittleEndian.Uint32(b[end+16:]))}[random.IntN(2)]
		if at > end {
			return b
		}
		add(end+16, random.IntN(2)*4)
		return slices.Insert(b, at, []byte("junk")...)
	case 6: // a comment
		binary.LittleEndian.PutUint16(b[end+20:], uint16(random.IntN(6)))
		return append(b, "text"...)
	case 7: // another archive in the comment
		other := another()
		binary.LittleEndian.PutUint16(b[end+20:], uint16(len(other)))
		binary.LittleEndian.PutUint16(other[len(other)-2:], uint16(random.IntN(2)))
		return append(b, other...)
	case 8: // two archives in a row
		return append(b, another()...)
	case 9: // an entry listed twice, or another entry's name
		if len(headers) > 1 {
			other := headers[random.IntN(len(headers))]
			n := min(centralSize+7, len(b)-header, len(b)-other)
			copy(b[header:header+n], slices.Clone(b[other:other+n]))
		}
	}
	return b
}
