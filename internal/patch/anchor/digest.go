package anchor

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path"

	"observer-patch/internal/upstream/versions"
)

// Digest returns the hex SHA-256 of the files in anchors/ and patches/.
func (c *Catalog) Digest() string { return c.digest }

// DigestFor returns the hex SHA-256 of the hooks and classes that a target gets. It identifies the target's patch
// without needing Kafka's sources: equal digests imply equal diffs. The digest stays the same if a change affects only
// other targets, for example only the full profile.
func (c *Catalog) DigestFor(t versions.Target) string {
	sum := sha256.New()
	for _, f := range c.For(t) {
		fmt.Fprintf(sum, "%s %q\n", f.Path, f.New)
		for _, h := range f.Hooks {
			p := h.PlaceIn(t)
			fmt.Fprintf(sum, "%s %q %q %s %q %q %t %q\n", h.ID, h.Why, p.In, p.Op, p.Anchor, p.Fragment, p.Braces, p.Body)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func digestFiles(fsys fs.FS) (string, error) {
	sum := sha256.New()
	for _, root := range []string{"anchors", "patches"} {
		err := fs.WalkDir(fsys, root, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			if !isSource(name) && path.Ext(name) != ".yaml" {
				return nil // such as patches/README.md
			}
			if name == SeriesFile || name == FullSeriesFile {
				return nil // the layers affect no diff
			}

			text, err := fs.ReadFile(fsys, name)
			fmt.Fprintf(sum, "%x  %s\n", sha256.Sum256(text), name)
			return err
		})
		if err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}
