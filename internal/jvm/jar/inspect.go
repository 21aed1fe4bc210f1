package jar

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"syscall"
)

// Reader lists and reads the entries of a jar. See [Jar] for the methods.
type Reader interface {
	Names() []string
	Read(name string) ([]byte, error)
}

// Inspect calls use with the entries of a third-party jar. Unlike [Open], it accepts comments, launcher scripts, ZIP64,
// duplicate entries and unknown extra fields, as a JVM does. A file without one unambiguous central directory is a
// [*FormatError]. Use [Open] for jars whose content must be verified.
func Inspect(path string, use func(Reader) error) error {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return InspectFile(file, use)
}

// InspectFile is like [Inspect] for an open file, which the caller closes.
func InspectFile(file *os.File, use func(Reader) error) error {
	j, err := NewReader(file)
	if err != nil {
		return err
	}
	return use(j)
}

// NewReader returns a Reader that is as lenient as [Inspect]. It is valid until the caller closes file.
func NewReader(file *os.File) (Reader, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, &FormatError{Path: file.Name(), Err: errors.New("not a regular file")}
	}

	j, strictErr := New(file.Name(), file, info.Size())
	if strictErr == nil {
		return j, nil
	}
	if !hasOneDirectory(file, info.Size()) {
		return nil, strictErr
	}

	z, err := zip.NewReader(file, info.Size())
	if err != nil {
		return nil, &FormatError{Path: file.Name(), Err: err}
	}
	return zipReader{zip: z}, nil
}

// hasOneDirectory reports whether archive/zip and java.util.zip.ZipFile locate the same central directory.
func hasOneDirectory(r io.ReaderAt, size int64) bool {
	le := binary.LittleEndian
	read := func(offset, length int64) []byte {
		b := make([]byte, length)
		_, _ = r.ReadAt(b, offset) // on error, b stays zero and matches no signature
		return b
	}

	offset := max(0, size-endSearchSize)
	tail := read(offset, size-offset)
	signature := le.AppendUint32(nil, endSignature)
	at := bytes.LastIndex(tail, signature)
	if at < 0 || len(tail)-at < endSize {
		return false
	}

	end := tail[at:]
	// If padding follows the last end record, a JVM may prefer an earlier one.
	if int(le.Uint16(end[20:])) != len(end)-endSize && bytes.Count(tail, signature) > 1 {
		return false
	}

	offset += int64(at)
	count := int64(le.Uint16(end[10:]))
	length := int64(le.Uint32(end[12:]))
	start := int64(le.Uint32(end[16:]))
	if locator := read(offset-locatorSize, locatorSize); le.Uint32(locator) == locatorSignature {
		// The ZIP64 end record, APPNOTE 4.3.14.
		const (
			end64Size      = 56
			end64Signature = 0x06064b50
		)
		offset = int64(le.Uint64(locator[8:]))
		end = read(offset, end64Size)
		count64 := int64(le.Uint64(end[32:]))
		length64 := int64(le.Uint64(end[40:]))
		start64 := int64(le.Uint64(end[48:]))

		// Each field of the ordinary end record must either equal the ZIP64 field, or hold its maximum value, which means
		// "see ZIP64".
		agrees := func(field, maximum, field64 int64) bool { return field == maximum || field == field64 }
		if le.Uint32(end) != end64Signature || start64+length64 != offset || length64 > maxEntry {
			return false
		}

		return agrees(count, math.MaxUint16, count64) &&
			agrees(length, math.MaxUint32, length64) &&
			agrees(start, math.MaxUint32, start64)
	}

	// A prefix, such as a launcher script, shifts the directory from its recorded offset. If there is a second directory
	// at the recorded offset, archive/zip would read that directory instead.
	return length <= maxEntry && (start+length == offset || le.Uint32(read(start, 4)) != centralSignature)
}

// zipReader implements [Reader] with archive/zip.
type zipReader struct{ zip *zip.Reader }

func (z zipReader) Names() []string {
	names := make([]string, len(z.zip.File))
	for i, f := range z.zip.File {
		names[i] = f.Name
	}
	return names
}

func (z zipReader) Read(name string) ([]byte, error) {
	for _, f := range slices.Backward(z.zip.File) { // if a name occurs twice, a JVM uses the last entry
		if f.Name != name {
			continue
		}
		if f.UncompressedSize64 > maxEntry {
			return nil, fmt.Errorf("entry %q has %d bytes; at most %d are accepted", name, f.UncompressedSize64, maxEntry)
		}

		content, err := f.Open()
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", name, err)
		}
		defer content.Close()
		return io.ReadAll(content)
	}
	return nil, fmt.Errorf("entry %q: %w", name, os.ErrNotExist)
}
