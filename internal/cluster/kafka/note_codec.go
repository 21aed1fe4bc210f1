package kafka

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// This file encodes notes, the JSON documents that this tool stores in the cluster's dynamic configuration. The stored
// text is "vVERSION:JSON" or "vVERSION:zstd:BASE64".
const (
	// noteVersion must grow whenever a field of any note changes its meaning. A new field needs no new version, because
	// readers refuse unknown fields.
	noteVersion      = 1
	compressedMarker = "zstd:"
	// maxPlainNote is the size up to which a note is not compressed, so that kafka-configs.sh shows it legibly.
	maxPlainNote = 8 << 10
	// maxNoteJSON limits the decompressed size, so that a forged note cannot exhaust memory.
	maxNoteJSON = 64 << 20
)

var noteHeader = regexp.MustCompile(`^v([1-9]\d{0,8}):`)

// noteEscapes escapes spaces, which Kafka trims from the ends of a value, and dollar signs, which could start a config
// provider reference. In compact JSON, these characters occur only within strings.
var noteEscapes = strings.NewReplacer(" ", `\u0020`, "$", `\u0024`)

// NoteError reports a note that cannot be read. Callers must neither use nor overwrite such a note.
type NoteError struct {
	// Name is the NAME in observer.note.NAME.0.
	Name string
	// Cause may quote the note, which is untrusted.
	Cause error
}

// ErrNewerNote is the cause of a [NoteError] if the note has a higher version or an unknown field.
var ErrNewerNote = errors.New("needs a newer observerctl")

// Error is short and free of control characters, whatever the note contains.
func (e *NoteError) Error() string {
	printable := func(r rune) rune {
		if strconv.IsPrint(r) {
			return r
		}
		return '?'
	}
	cause := strings.Map(printable, fmt.Sprintf("%.400s", e.Cause))

	if errors.Is(e.Cause, ErrNewerNote) {
		return fmt.Sprintf("the cluster default %s %s", ChunkKey(e.Name, 0), cause)
	}
	return fmt.Sprintf("the cluster default %s is damaged: %s", ChunkKey(e.Name, 0), cause)
}

func (e *NoteError) Unwrap() error { return e.Cause }

// packNote returns the text that stores a JSON document.
func packNote(document []byte) (string, error) {
	header := fmt.Sprintf("v%d:", noteVersion)
	if len(document) <= maxPlainNote {
		return header + noteEscapes.Replace(string(document)), nil
	}
	if len(document) > maxNoteJSON {
		return "", &CapacityError{Need: len(document), Limit: maxNoteJSON, Unit: "bytes of JSON in a note"}
	}

	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return "", err
	}
	compressed := encoder.EncodeAll(document, nil)
	return header + compressedMarker + base64.RawURLEncoding.EncodeToString(compressed), encoder.Close()
}

// unpackNote is the inverse of [packNote].
func unpackNote(text string) ([]byte, error) {
	header := noteHeader.FindStringSubmatch(text)
	if header == nil {
		return nil, errors.New("it does not begin with a version, such as v1")
	}
	if version, _ := strconv.Atoi(header[1]); version > noteVersion {
		return nil, fmt.Errorf("%w: it has version %d, and this program reads %d", ErrNewerNote, version, noteVersion)
	}

	body, isCompressed := strings.CutPrefix(text[len(header[0]):], compressedMarker)
	if !isCompressed {
		return []byte(body), nil
	}
	compressed, err := base64.RawURLEncoding.DecodeString(body)
	if err != nil {
		return nil, err
	}

	decoder, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxNoteJSON), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	return decoder.DecodeAll(compressed, nil)
}

// DecodeStrictly is [json.Unmarshal] for a note or a part of one. It returns [ErrNewerNote] for an unknown field, which
// would be lost when the note is stored again.
func DecodeStrictly(document []byte, v any) error {
	if string(bytes.TrimSpace(document)) == "null" {
		return errors.New("it is null")
	}

	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(v); err != nil {
		// Package json has no error type for an unknown field. If lenient decoding succeeds, that must be the cause.
		if json.Unmarshal(document, v) == nil {
			return fmt.Errorf("%w: %w", ErrNewerNote, err)
		}
		return err
	}

	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected text after the JSON document")
	}
	return nil
}
