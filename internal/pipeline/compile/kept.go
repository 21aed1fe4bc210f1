package compile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// compileOnce returns what a unit compiled to before, or compiles it and keeps the result in dir. Without dir it always
// compiles. The name of a kept file is the digest of everything that decides the result.
func (c *Server) compileOnce(ctx context.Context, dir string, u Unit) (out Output, err error) {
	if dir == "" {
		return c.Compile(ctx, u)
	}
	const version = 1 // to be raised when Compile gives another result for the same unit
	input, err := json.Marshal([]any{version, u, c.jdk.Version, c.jdk.Vendor, JVMFlags(), program})
	if err != nil {
		return Output{}, err
	}
	path := filepath.Join(dir, fmt.Sprintf("%x", sha256.Sum256(input)))
	if out, ok := readKept(path); ok {
		return out, nil
	}
	if out, err = c.Compile(ctx, u); err != nil {
		return Output{}, err
	}
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(out); err != nil {
		return Output{}, err
	}
	// If the directory cannot be written, the next build takes longer, and that is all.
	if os.MkdirAll(dir, 0o755) == nil {
		sum := sha256.Sum256(b.Bytes())
		_ = renameio.WriteFile(path, append(sum[:], b.Bytes()...), 0o644)
	}
	return out, nil
}

// readKept reads a file that begins with the SHA-256 of the rest. A damaged file is as good as none.
func readKept(path string) (out Output, ok bool) {
	data, err := os.ReadFile(path)
	if err != nil || len(data) < sha256.Size {
		return Output{}, false
	}
	sum, rest := data[:sha256.Size], data[sha256.Size:]
	if found := sha256.Sum256(rest); !bytes.Equal(found[:], sum) {
		return Output{}, false
	}
	return out, gob.NewDecoder(bytes.NewReader(rest)).Decode(&out) == nil
}
