package anchor

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path"
)

// Digest returns the hex SHA-256 of the files in anchors/ and patches/. It identifies the patch without needing Kafka's
// sources. For a given target, equal digests imply equal diffs, but different digests can also yield the same diff.
func (c *Catalog) Digest() string { return c.digest }

func digestFiles(fsys fs.FS, s series) (string, error) {
	sum := sha256.New()
	for _, layer := range s.Layers[:s.minimalLength()] {
		fmt.Fprintf(sum, "minimal: %q\n", layer.members())
	}

	for _, root := range []string{"anchors", "patches"} {
		err := fs.WalkDir(fsys, root, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			if !isSource(name) && path.Ext(name) != ".yaml" {
				return nil // such as patches/README.md
			}
			if name == SeriesFile {
				return nil // the only part that affects a diff, the minimal profile, was hashed above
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
