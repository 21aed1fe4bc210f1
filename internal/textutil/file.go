package textutil

import (
	"bytes"
	"errors"
	"io/fs"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"observer-patch/internal/safefs"
)

// ReadFile returns the text of a file that a person has written; see [Decode]. The file can be a pipe. More than limit
// bytes are an error.
func ReadFile(path string, limit int64, withoutMark encoding.Encoding) ([]byte, error) {
	content, err := safefs.ReadStream(path, limit)
	if err != nil {
		return nil, err
	}

	text, err := Decode(content, withoutMark)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// Decode converts the content of a text file to UTF-8. A byte order mark selects UTF-8 or UTF-16, and content without
// one is decoded with withoutMark.
func Decode(content []byte, withoutMark encoding.Encoding) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(withoutMark.NewDecoder()), content)
	if err == nil && bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("it contains a NUL byte, as UTF-16 without a byte order mark does; save it as UTF-8")
	}
	return text, err
}

// UnixLines replaces each CRLF with a newline.
func UnixLines(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }

// LineAt returns the number of the line that contains the byte at offset. The first line is 1. As in an editor, a line
// ends with LF, CRLF or CR.
func LineAt(text []byte, offset int) int {
	before := text[:min(offset, len(text))]
	count := func(end string) int { return bytes.Count(before, []byte(end)) }
	return 1 + count("\n") + count("\r") - count("\r\n")
}
