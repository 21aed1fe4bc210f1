package upstream

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/google/renameio/v2"

	"observer-patch/internal/upstream/versions"
)

// UpdateLock adds the digests of the Kafka versions' inputs to c.Lock, and writes it atomically to versions.lock in
// dir. Existing entries never change: a differing digest is an integrity error. It must not run concurrently with other
// methods of c.
func (c *Client) UpdateLock(ctx context.Context, dir string, releases []versions.Release) error {
	resolver, err := c.Maven()
	if err != nil {
		return err
	}

	before := len(c.Lock.Digests)
	if err := resolver.Relock(ctx, releases, c.Lock); err != nil {
		return err
	}
	if err := resolver.Pin(ctx, c.Matrix.LibraryJars(), c.Lock); err != nil {
		return err
	}

	path := filepath.Join(dir, "versions.lock")
	if err := renameio.WriteFile(path, c.Lock.Format(), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	c.Log.Info("wrote "+path, "files", len(c.Lock.Digests), "new", len(c.Lock.Digests)-before)
	return nil
}
