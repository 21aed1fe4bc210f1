package cache

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/gob"
	"os"
	"path/filepath"
	"sync"

	"github.com/google/renameio/v2"

	"observer-patch/internal/safefs"
)

// Save stores the result of the work that r identifies. Nothing is stored if that fails, so the work is then repeated.
func (r Record) Save(value any) {
	var encoded bytes.Buffer
	path, err := r.Path()
	if err != nil || gob.NewEncoder(&encoded).Encode(value) != nil || os.MkdirAll(filepath.Dir(path), 0o755) != nil {
		return
	}
	sum := sha256.Sum256(encoded.Bytes())
	_ = renameio.WriteFile(path, append(sum[:], encoded.Bytes()...), 0o600)
}

const maxValueBytes = 1 << 30

// Load reads what [Record.Save] has stored. It returns false if that is missing or damaged.
func (r Record) Load(into any) bool {
	path, err := r.Path()
	if err != nil {
		return false
	}
	data, err := safefs.ReadFollowing(path, maxValueBytes)
	if err != nil || len(data) < sha256.Size {
		return false
	}
	sum, encoded := [sha256.Size]byte(data), data[sha256.Size:]
	return sum == sha256.Sum256(encoded) && gob.NewDecoder(bytes.NewReader(encoded)).Decode(into) == nil
}

// Program returns the digest of the running binary, for a [Record] whose result depends on this tool's code. If the
// binary is unreadable, it returns a random value, so that no record from another run matches.
var Program = sync.OnceValue(func() string {
	self, _ := os.Executable() // on error, safefs.Digest fails below
	digest, _, err := safefs.Digest(self)
	if err != nil {
		return rand.Text()
	}
	return digest
})
