// Package traffic produces sequenced records with an idempotent acks=all producer, and reads them back.
package traffic

import (
	"bytes"
	"fmt"
	"strconv"
)

// encode returns "<producer> <seq> ", padded to size bytes.
func encode(producer string, seq int64, size int) []byte {
	v := fmt.Appendf(make([]byte, 0, size), "%s %d ", producer, seq)
	return append(v, bytes.Repeat([]byte{'.'}, max(0, size-len(v)))...)
}

// decode is the inverse of encode.
func decode(value []byte) (producer string, seq int64, err error) {
	parts := bytes.SplitN(value, []byte{' '}, 3)
	if len(parts) != 3 {
		return "", 0, fmt.Errorf("record value %.40q: expected producer, number and padding", value)
	}
	seq, err = strconv.ParseInt(string(parts[1]), 10, 64)
	if err != nil {
		return "", 0, fmt.Errorf("record value %.40q: %w", value, err)
	}
	return string(parts[0]), seq, nil
}
