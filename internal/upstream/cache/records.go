package cache

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Record is a fact that this machine has established itself, such as "the bundle with this digest was proven". Its
// values are compared as JSON. Losing a record is harmless: the work is then done again.
type Record []any

// Path returns the place in the cache that belongs to the record alone.
func (r Record) Path() (string, error) {
	root, err := Dir()
	if err != nil {
		return "", err
	}

	text, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	return filepath.Join(root, "records", fmt.Sprintf("%x", sha256.Sum256(text))), nil
}

// Store adds the record to the cache.
func (r Record) Store() error {
	path, err := r.Path()
	if err != nil {
		return err
	}

	if err := os.MkdirAll(path, 0o755); err != nil {
		return fmt.Errorf("cache directory: %w; set %s to a writable directory", err, Variable)
	}
	return nil
}

// IsStored reports whether the cache has the record.
func (r Record) IsStored() bool {
	path, err := r.Path()
	if err != nil {
		return false
	}

	_, err = os.Stat(path)
	return err == nil
}
