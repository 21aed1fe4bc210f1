package drift

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/release"
)

// Elsewhere suggests where upstream moved the code of a hook. It returns "path:line" for other files in which the
// anchor matches exactly once, and "path" for Java or Scala files with the same base name.
func Elsewhere(tree fs.FS, file string, h anchor.Hook, t release.Target) ([]string, error) {
	place := h.PlaceIn(t)
	name := baseName(file)
	var out []string
	err := fs.WalkDir(tree, ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || p == file || path.Ext(p) != ".java" && path.Ext(p) != ".scala" ||
			!strings.Contains(p, "src/main/") {
			return err
		}
		src, err := fs.ReadFile(tree, p)
		if err != nil {
			return err
		}
		if bytes.Contains(src, []byte(place.Anchor[0])) {
			if found, _ := anchor.Locate(p, src, []anchor.Hook{h}, t); len(found) == 1 && len(place.In) > 0 {
				out = append(out, fmt.Sprintf("%s:%d", p, found[0].Start))
				return nil
			}
		}
		if baseName(p) == name {
			out = append(out, p)
		}
		return nil
	})
	return out, err
}

func baseName(p string) string { return strings.TrimSuffix(path.Base(p), path.Ext(p)) }
