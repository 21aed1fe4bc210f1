package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"

	"github.com/klauspost/compress/zstd"
)

// Load reads a file written by a Recorder or holding a [History.Archive]. It rejects unknown fields, events without
// exactly one payload, and decreasing timestamps. Events may share memory.
func Load(path string) (History, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("open history: %w", err)
	}
	if data, err = zstd.DecodeTo(nil, data); err != nil {
		return nil, fmt.Errorf("history %s: %w", path, err)
	}
	decode := decodeLines
	if sections, ok := bytes.CutPrefix(data, []byte(archiveMagic)); ok {
		data = sections
		decode = decodeArchive
	}
	h, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("history %s: %w", path, err)
	}
	return h, nil
}

func decodeLines(data []byte) (History, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	var h History
	for {
		var e Event
		err := dec.Decode(&e)
		if errors.Is(err, io.EOF) {
			return h, nil
		}
		if err == nil {
			err = validateEvent(e, h)
		}
		if err != nil {
			return nil, fmt.Errorf("event %d: %w", len(h)+1, err)
		}
		h = append(h, e)
	}
}

func validateEvent(e Event, before History) error {
	kinds := 0
	v := reflect.ValueOf(e)
	for i := range v.NumField() {
		if f := v.Field(i); f.Kind() == reflect.Pointer && !f.IsNil() {
			kinds++
		}
	}
	if kinds != 1 {
		return fmt.Errorf("%d kinds in one event, expected 1", kinds)
	}
	if n := len(before); n > 0 && e.At < before[n-1].At {
		return fmt.Errorf("at %.1f ms after one at %.1f ms, expected them in order of time", e.At, before[n-1].At)
	}
	return nil
}
