package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// DropEmptyBatches turns the partition directory dir into a copy of a log that stock Kafka has compacted, which has no
// trace of an epoch without records. The broker must be stopped. It rebuilds the indexes and the epochs.
func DropEmptyBatches(dir string) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		switch extension := filepath.Ext(path); {
		case extension == ".log":
			err = errors.Join(err, dropEmptyBatches(path))
		case extension == ".index", extension == ".timeindex", file.Name() == "leader-epoch-checkpoint":
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

func dropEmptyBatches(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var kept []byte
	for reader := recordbatch.NewReader(bytes.NewReader(data)); ; {
		batch, err := reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			return os.WriteFile(path, kept, 0o600)
		case err != nil:
			return fmt.Errorf("read %s: %w", path, err)
		case batch.Header.NumRecords > 0:
			kept = append(kept, batch.Raw...)
		}
	}
}
