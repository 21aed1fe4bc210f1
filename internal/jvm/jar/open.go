package jar

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"syscall"

	"github.com/klauspost/compress/flate"
)

// Jar is an open jar.
type Jar struct {
	path    string
	in      io.ReaderAt
	file    *os.File // nil for a jar that New opened
	records []record
	index   map[string]int
}

// FormatError reports a file that is not a jar, is corrupt, or is ambiguous.
type FormatError struct {
	Path string
	Err  error
}

// Error implements error.
func (e *FormatError) Error() string { return fmt.Sprintf("%s is not a valid jar: %v", e.Path, e.Err) }

// Unwrap returns the underlying error.
func (e *FormatError) Unwrap() error { return e.Err }

// Open opens a jar and validates its structure. A malformed or ambiguous archive, or one above 512 MiB, is a
// [*FormatError]. The caller closes the jar.
func Open(path string) (*Jar, error) {
	// Without O_NONBLOCK, opening a named pipe would block.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}

	j, err := FromFile(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}

	j.file = file
	return j, nil
}

// FromFile is like [Open] for an open file, which the caller closes.
func FromFile(file *os.File) (*Jar, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, &FormatError{Path: file.Name(), Err: errors.New("not a regular file")}
	}
	return New(file.Name(), file, info.Size())
}

// New is like [Open], but reads the first size bytes of r. path appears only in errors. The caller retains
// ownership of r.
func New(path string, r io.ReaderAt, size int64) (*Jar, error) {
	records, err := readArchive(r, size)
	if err != nil {
		return nil, &FormatError{Path: path, Err: err}
	}
	j := &Jar{path: path, in: r, records: records, index: make(map[string]int, len(records))}
	for i := range records {
		j.index[records[i].name] = i
	}
	return j, nil
}

// Close closes the file that Open opened.
func (j *Jar) Close() error {
	if j.file == nil {
		return nil
	}
	return j.file.Close()
}

// Names returns all entries, directories included, in the order of the jar.
func (j *Jar) Names() []string {
	names := make([]string, len(j.records))
	for i := range j.records {
		names[i] = j.records[i].name
	}
	return names
}

// Has reports whether the jar has an entry of that name.
func (j *Jar) Has(name string) bool {
	_, ok := j.index[name]
	return ok
}

// Read returns the decompressed content of an entry. The error is [os.ErrNotExist] for a missing entry and a
// [*FormatError] for a corrupt one.
func (j *Jar) Read(name string) ([]byte, error) {
	i, ok := j.index[name]
	if !ok {
		return nil, fmt.Errorf("entry %q of %s: %w", name, j.path, os.ErrNotExist)
	}
	r := &j.records[i]
	content := bytes.NewBuffer(make([]byte, 0, r.uncompressedSize()))
	err := j.decompress(r, content)
	return content.Bytes(), err
}

// inflaters pools the decompressors, because each one needs more memory than a typical entry.
var inflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// decompress writes the content of an entry to out and checks its size and CRC-32.
func (j *Jar) decompress(r *record, out io.Writer) error {
	// flate does not read ahead in a bufio.Reader, so trailing bytes can be detected.
	compressed := bufio.NewReader(io.NewSectionReader(j.in, r.data, r.compressedSize()))
	var in io.Reader = compressed
	if r.method() == methodDeflate {
		inflater := inflaters.Get().(io.Reader)
		defer inflaters.Put(inflater)
		if err := inflater.(flate.Resetter).Reset(compressed, nil); err != nil {
			return err
		}
		in = inflater
	}

	sum := crc32.NewIEEE()
	n, err := io.Copy(io.MultiWriter(out, sum), io.LimitReader(in, r.uncompressedSize()+1))
	if err == nil {
		_, left := compressed.ReadByte()
		switch {
		case n != r.uncompressedSize() || !errors.Is(left, io.EOF):
			err = fmt.Errorf("its size differs from the %d bytes in the central directory", r.uncompressedSize())
		case sum.Sum32() != r.crc():
			err = fmt.Errorf("its CRC-32 is %08x; expected %08x", sum.Sum32(), r.crc())
		}
	}
	if err != nil {
		return &FormatError{Path: j.path, Err: fmt.Errorf("entry %q: %w", r.name, err)}
	}
	return nil
}

// Digests returns the lowercase hex SHA-256 of each decompressed entry, by name. A corrupt entry is a
// [*FormatError].
func (j *Jar) Digests() (map[string]string, error) {
	sums := make(map[string]string, len(j.records))
	for i := range j.records {
		sum := sha256.New()
		if err := j.decompress(&j.records[i], sum); err != nil {
			return nil, err
		}
		sums[j.records[i].name] = hex.EncodeToString(sum.Sum(nil))
	}
	return sums, nil
}
