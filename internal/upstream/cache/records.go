package cache

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Record identifies work that was completed on this machine, such as verifying the bundle with a given digest. It is
// stored as a directory in the cache, named after the SHA-256 of the record's JSON encoding. If a record is lost, the
// work is simply repeated.
type Record []any

// Path returns the record's directory in the cache.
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
