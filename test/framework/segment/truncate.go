package segment

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// Truncate removes every batch in the partition directory dir whose last offset is at least offset. The broker must be
// stopped. Affected indexes are deleted; Kafka rebuilds them.
func Truncate(dir string, offset int64) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return fmt.Errorf("truncate %s: %w", dir, err)
	}
	slices.Sort(files) // names are base offsets, padded with zeroes
	for i, f := range files {
		at, err := position(f, offset)
		if err != nil {
			return fmt.Errorf("truncate %s: %w", f, err)
		}
		info, err := os.Stat(f)
		if err != nil {
			return fmt.Errorf("truncate %s: %w", f, err)
		}
		if info.Size() == at {
			continue // the whole segment is below offset
		}
		if err := os.Truncate(f, at); err != nil {
			return fmt.Errorf("truncate %s: %w", f, err)
		}
		stale := slices.Clone(files[i+1:])
		for _, f := range files[i:] {
			base := strings.TrimSuffix(f, ".log")
			stale = append(stale, base+".index", base+".timeindex", base+".txnindex")
		}
		for _, f := range stale {
			if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("truncate %s: %w", dir, err)
			}
		}
		return nil
	}
	return nil
}

// position returns the byte position of the first batch whose last offset is at least offset. If there is none, it
// returns the end of the last valid batch, because a killed broker may leave an incomplete batch.
func position(path string, offset int64) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	r := recordbatch.NewReader(f)
	for {
		at := r.Position()
		b, err := r.Next()
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, recordbatch.ErrCorrupt):
			return at, nil
		case err != nil:
			return 0, err
		case b.LastOffset >= offset:
			return at, nil
		}
	}
}
