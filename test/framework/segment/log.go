// Package segment summarizes, compares and truncates Kafka's log segments, and encodes and decodes record batches.
package segment

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"slices"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// Summary describes the log of one replica.
type Summary struct {
	Batches int64
	Bytes   int64
	// SHA256 is the hex digest of all batches in order, regardless of segment boundaries.
	SHA256 string
	// End is the log end offset.
	End int64
}

// Summarize reads all segments in a partition directory. The error wraps [recordbatch.ErrCorrupt] if a batch is
// invalid or out of order.
func Summarize(dir string) (Summary, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return Summary{}, fmt.Errorf("segments: %w", err)
	}
	if len(files) == 0 {
		return Summary{}, fmt.Errorf("no segment in %s", filepath.Base(dir))
	}
	slices.Sort(files) // names are base offsets, padded with zeroes
	var s Summary
	h := sha256.New()
	for _, f := range files {
		if err := s.add(f, h); err != nil {
			return s, fmt.Errorf("%s/%s: %w", filepath.Base(dir), filepath.Base(f), err)
		}
	}
	s.SHA256 = hex.EncodeToString(h.Sum(nil))
	return s, nil
}

func (s *Summary) add(path string, h hash.Hash) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r := recordbatch.NewReader(f)
	for {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if b.BaseOffset < s.End {
			return fmt.Errorf("%w: base offset %d after a batch that ends at %d", recordbatch.ErrCorrupt, b.BaseOffset, s.End)
		}
		s.Batches++
		s.Bytes += int64(len(b.Raw))
		s.End = b.LastOffset + 1
		_, _ = h.Write(b.Raw) // never fails, see hash.Hash
	}
}
