package patch

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
)

// suppressions is the path of the checkstyle suppressions file in Kafka's source tree.
const suppressions = "checkstyle/suppressions.xml"

// WithoutHeaderCheck adds a checkstyle suppression for the new classes, which cannot carry the ASF license header. If
// fsys has no checkstyle configuration, t is returned unchanged.
func (t Tree) WithoutHeaderCheck(fsys fs.FS) (Tree, error) {
	src, err := fs.ReadFile(fsys, suppressions)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return t, err
	}

	var names []string
	for _, f := range t.Files {
		if f.Before == nil {
			names = append(names, path.Base(f.Path))
		}
	}

	root := slices.IndexFunc(anchor.SplitLines(src), func(line string) bool {
		return strings.TrimSpace(line) == "<suppressions>"
	})

	if root < 0 {
		return t, fmt.Errorf("%s: found no line <suppressions>", suppressions)
	}

	after, edits, err := Apply(src, []anchor.Match{{
		Hook:  "checkstyle",
		Path:  suppressions,
		Op:    anchor.After,
		Start: root + 1,
		End:   root + 1,
		Body:  fmt.Sprintf(`    <suppress checks="Header" files="(%s)$"/>`, strings.Join(names, "|")),
	}})

	t.Files = append([]File{{Path: suppressions, Before: src, After: after, Edits: edits}}, t.Files...)
	return t, err
}
