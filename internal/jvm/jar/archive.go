// Package jar reads, compares and rewrites jar files.
//
// The reader is strict. It rejects any archive that ZIP parsers could interpret differently, so it sees the same
// entries as a JVM. Rewriting copies unchanged entries byte for byte.
package jar

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Sizes and signatures of the ZIP format (PKWARE APPNOTE 6.3.10, sections 4.3.7 to 4.3.16).
const (
	localSize      = 30
	centralSize    = 46
	endSize        = 22
	descriptorSize = 16
	locatorSize    = 20 // the ZIP64 locator, which precedes the end record

	localSignature      = 0x04034b50
	centralSignature    = 0x02014b50
	endSignature        = 0x06054b50
	locatorSignature    = 0x07064b50
	descriptorSignature = 0x08074b50

	flagDescriptor = 1 << 3
	flagUTF8       = 1 << 11
	// knownFlags are the flags found in published jars. Bits 1 and 2 hold the compression level.
	knownFlags = flagDescriptor | flagUTF8 | 1<<1 | 1<<2

	methodStore   = 0
	methodDeflate = 8
)

// These limits keep a crafted jar from exhausting memory or time. The largest jar in a Kafka distribution, rocksdbjni,
// is 73 MB, and its native libraries are at most 20 MB each.
const (
	maxArchive      = 512 << 20
	maxEntry        = 64 << 20
	maxUncompressed = 1 << 30
	// maxRatio is the maximum compression ratio of DEFLATE.
	maxRatio = 1032
)

// endSearchSize is how far from the end of a file a parser may find the end record. The format allows for a comment of
// 64 KiB, and a JVM searches in blocks that reach beyond that.
const endSearchSize = 66 << 10

// ErrNotZip means that a file has no end of central directory record. It is wrapped in a [*FormatError].
var ErrNotZip = errors.New("not a zip file, or truncated")

// record locates an entry in the archive.
type record struct {
	name    string
	central []byte // the whole central header, with name and extra field
	start   int64  // offset of the local header
	data    int64  // offset of the compressed data
	end     int64  // offset after the data and its descriptor, if any
}

func (r *record) flags() uint16           { return binary.LittleEndian.Uint16(r.central[8:]) }
func (r *record) method() uint16          { return binary.LittleEndian.Uint16(r.central[10:]) }
func (r *record) crc() uint32             { return binary.LittleEndian.Uint32(r.central[16:]) }
func (r *record) compressedSize() int64   { return int64(binary.LittleEndian.Uint32(r.central[20:])) }
func (r *record) uncompressedSize() int64 { return int64(binary.LittleEndian.Uint32(r.central[24:])) }
func (r *record) offset() int64           { return int64(binary.LittleEndian.Uint32(r.central[42:])) }
func (r *record) directory() bool         { return strings.HasSuffix(r.name, "/") }

// readArchive validates the structure of a jar and returns its entries without decompressing them.
//
// The entries must be contiguous and in central directory order, followed only by the directory and the end record.
// Comments are rejected, because they can hide a second directory that some parsers prefer.
func readArchive(r io.ReaderAt, size int64) ([]record, error) {
	if size > maxArchive {
		return nil, fmt.Errorf("it has %d bytes; at most %d are accepted", size, int64(maxArchive))
	}

	directory, start, count, err := readDirectory(r, size)
	if err != nil {
		return nil, err
	}

	records := make([]record, 0, count)
	seen := make(map[string]bool, count)
	at := int64(0)
	uncompressed := int64(0)
	for i := range count {
		var rec record
		if rec, directory, err = readCentral(directory); err != nil {
			return nil, fmt.Errorf("entry %d of %d: %w", i+1, count, err)
		}

		// Some systems ignore case, and a JVM accepts its manifest in any case.
		key := strings.ToLower(strings.TrimSuffix(rec.name, "/"))
		if seen[key] {
			return nil, fmt.Errorf("entry %q occurs twice", rec.name)
		}

		seen[key] = true
		if begins := rec.offset(); begins != at {
			return nil, fmt.Errorf("entry %q begins at %d; expected %d, right after the previous entry", rec.name, begins, at)
		}
		if err := rec.locate(r, at, start); err != nil {
			return nil, fmt.Errorf("entry %q: %w", rec.name, err)
		}

		at = rec.end
		uncompressed += rec.uncompressedSize()
		if uncompressed > maxUncompressed {
			return nil, fmt.Errorf("its entries have more than %d bytes when unpacked", int64(maxUncompressed))
		}
		records = append(records, rec)
	}

	if len(directory) != 0 || at != start {
		return nil, errors.New("there are bytes that belong to no entry")
	}
	return records, nil
}

// readDirectory returns the central directory, its offset and its entry count.
func readDirectory(r io.ReaderAt, size int64) (directory []byte, start int64, count int, err error) {
	tail := make([]byte, min(size, endSearchSize))
	if _, err := r.ReadAt(tail, size-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return nil, 0, 0, err
	}
	if !bytes.Contains(tail, []byte("PK\x05\x06")) || len(tail) < endSize {
		return nil, 0, 0, ErrNotZip
	}

	end := tail[len(tail)-endSize:]
	locator := tail[max(0, len(tail)-endSize-locatorSize):]
	count = int(binary.LittleEndian.Uint16(end[10:]))
	length := int64(binary.LittleEndian.Uint32(end[12:]))
	start = int64(binary.LittleEndian.Uint32(end[16:]))
	switch {
	case binary.LittleEndian.Uint32(end) != endSignature:
		return nil, 0, 0, errors.New("it is truncated, or something follows its end record")
	case binary.LittleEndian.Uint16(end[20:]) != 0:
		return nil, 0, 0, errors.New("the archive has a comment")
	case count == 0xffff || binary.LittleEndian.Uint32(locator) == locatorSignature:
		return nil, 0, 0, errors.New("ZIP64 archives are not supported")
	case binary.LittleEndian.Uint32(end[4:]) != 0 || int(binary.LittleEndian.Uint16(end[8:])) != count:
		return nil, 0, 0, errors.New("the archive is split over several files")
	case start+length != size-endSize:
		return nil, 0, 0, fmt.Errorf("its central directory of %d bytes at %d does not end at the end record", length, start)
	}

	directory = make([]byte, length)
	_, err = r.ReadAt(directory, start)
	return directory, start, count, err
}

// readCentral reads the first central header of b and returns the rest.
func readCentral(b []byte) (record, []byte, error) {
	if len(b) < centralSize || binary.LittleEndian.Uint32(b) != centralSignature {
		return record{}, nil, errors.New("expected a central header")
	}

	name := centralSize + int(binary.LittleEndian.Uint16(b[28:]))
	length := name + int(binary.LittleEndian.Uint16(b[30:]))
	if length > len(b) {
		return record{}, nil, errors.New("its central header is truncated")
	}

	rec := record{name: string(b[centralSize:name]), central: b[:length:length]}
	if err := checkName(rec.name); err != nil {
		return record{}, nil, err
	}

	fail := func(format string, args ...any) (record, []byte, error) {
		return record{}, nil, fmt.Errorf("%q "+format, append([]any{rec.name}, args...)...)
	}

	ascii := !strings.ContainsFunc(rec.name, func(r rune) bool { return r >= utf8.RuneSelf })
	switch method := rec.method(); {
	case rec.flags()&^knownFlags != 0:
		return fail("is encrypted or has unknown flags (%#x)", rec.flags())
	case !ascii && rec.flags()&flagUTF8 == 0:
		return fail("has a name in an unknown character set")
	case method != methodStore && method != methodDeflate:
		return fail("has the compression method %d; expected stored or deflated", method)
	case method == methodStore && (rec.compressedSize() != rec.uncompressedSize() || rec.flags()&flagDescriptor != 0):
		return fail("is stored, but its size is ambiguous")
	case rec.uncompressedSize() > maxEntry || rec.uncompressedSize() > rec.compressedSize()*maxRatio:
		return fail("claims to have %d bytes when unpacked; at most %d are accepted",
			rec.uncompressedSize(), min(maxEntry, rec.compressedSize()*maxRatio))
	case rec.directory() && rec.uncompressedSize() != 0:
		return fail("is a directory with content")
	case binary.LittleEndian.Uint16(b[32:]) != 0:
		return fail("has a comment")
	case binary.LittleEndian.Uint16(b[34:]) != 0:
		return fail("is in another file")
	}

	if err := checkExtra(b[name:length]); err != nil {
		return fail("%w", err)
	}
	return rec, b[length:], nil
}

// checkExtra accepts only extra fields that affect neither name nor content: the jar marker, timestamps and Unix
// ownership.
func checkExtra(b []byte) error {
	for len(b) > 0 {
		if len(b) < 4 || len(b)-4 < int(binary.LittleEndian.Uint16(b[2:])) {
			return errors.New("has a malformed extra field")
		}
		switch id := binary.LittleEndian.Uint16(b); id {
		case 0xcafe, 0x5455, 0x7875:
		default:
			return fmt.Errorf("has the extra field %#04x, which some readers ignore", id)
		}
		b = b[4+binary.LittleEndian.Uint16(b[2:]):]
	}
	return nil
}

// locate sets the offsets of the entry at start, and checks its local header and data descriptor against the
// central header. limit is the offset of the central directory.
func (r *record) locate(in io.ReaderAt, start, limit int64) error {
	differs := errors.New("its local header differs from the central directory")
	header := make([]byte, localSize+len(r.name))
	if _, err := in.ReadAt(header, start); err != nil {
		return fmt.Errorf("its local header is truncated: %w", err)
	}

	// Compare flags, method, time and date. The version field is inconsistent in published jars, and harmless.
	sameFields := bytes.Equal(header[6:14], r.central[8:16])
	sameName := int(binary.LittleEndian.Uint16(header[26:])) == len(r.name) && string(header[localSize:]) == r.name
	if binary.LittleEndian.Uint32(header) != localSignature || !sameFields || !sameName {
		return differs
	}

	extra := make([]byte, binary.LittleEndian.Uint16(header[28:]))
	r.start = start
	r.data = start + int64(len(header)+len(extra))
	r.end = r.data + r.compressedSize()
	sizes := string(r.central[16:28]) // checksum and both sizes
	descriptor := r.flags()&flagDescriptor != 0
	localSizes := string(header[14:26])

	// A streaming writer leaves the checksum and the sizes zero in the local header, and puts them in the data
	// descriptor.
	deferred := descriptor && strings.Trim(localSizes, "\x00") == ""
	if localSizes != sizes && !deferred {
		return differs
	}
	if descriptor {
		r.end += descriptorSize
	}
	if r.end > limit {
		return errors.New("it is truncated")
	}

	if len(extra) > 0 {
		if _, err := in.ReadAt(extra, start+int64(len(header))); err != nil {
			return err
		}
		if err := checkExtra(extra); err != nil {
			return fmt.Errorf("its local header %w", err)
		}
	}

	if descriptor {
		d := make([]byte, descriptorSize)
		if _, err := in.ReadAt(d, r.end-descriptorSize); err != nil {
			return err
		}
		if binary.LittleEndian.Uint32(d) != descriptorSignature || string(d[4:]) != sizes {
			return errors.New("its data descriptor differs from the central directory")
		}
	}
	return nil
}

// checkName rejects path traversal, platform-dependent names and control characters.
func checkName(name string) error {
	hasDriveLetter := len(name) > 1 && name[1] == ':'
	switch {
	case name == "":
		return errors.New("it has no name")
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("the name %q is not valid UTF-8 or has control characters", name)
	case strings.HasPrefix(name, "/") || hasDriveLetter || strings.Contains(name, `\`):
		return fmt.Errorf("the name %q is absolute or has a backslash", name)
	}

	for part := range strings.SplitSeq(strings.TrimSuffix(name, "/"), "/") {
		if part == "" || part == "." || part == ".." {
			return fmt.Errorf("the name %q has an empty, '.' or '..' part", name)
		}
	}
	return nil
}
