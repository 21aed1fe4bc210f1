package drift

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// Elsewhere searches a Kafka source tree for code that upstream may have moved out of file. hook is the change of the
// patch that no longer applies to file, and its anchor is the text that locates the change.
//
// The result contains "path:line" for each other file in which the anchor matches exactly once, and "path" for each
// Java or Scala file with the same base name as file.
func Elsewhere(tree fs.FS, file string, hook anchor.Hook, target versions.Target) ([]string, error) {
	place := hook.PlaceIn(target)
	name := baseName(file)
	var out []string
	err := fs.WalkDir(tree, ".", func(other string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || other == file || !anchor.IsMainSource(other) {
			return err
		}

		src, err := fs.ReadFile(tree, other)
		if err != nil {
			return err
		}

		if bytes.Contains(src, []byte(place.Anchor[0])) {
			if found, _ := anchor.Locate(other, src, []anchor.Hook{hook}, target); len(found) == 1 && len(place.In) > 0 {
				out = append(out, fmt.Sprintf("%s:%d", other, found[0].Start))
				return nil
			}
		}

		if baseName(other) == name {
			out = append(out, other)
		}
		return nil
	})
	return out, err
}

func baseName(p string) string { return strings.TrimSuffix(path.Base(p), path.Ext(p)) }
