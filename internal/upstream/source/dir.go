package source

import (
	"fmt"
	"io/fs"
	"os"

	"observer-patch/internal/safefs"
)

// gradleRoot is the file that upstream's Gradle build starts from.
const gradleRoot = "settings.gradle"

// Dir opens the source tree in a directory. Symbolic links cannot escape it. The directory stays open for the
// lifetime of the tree.
func Dir(path string) (*Tree, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("source directory: %w; expected upstream's source tree", err)
	}
	files := safefs.FS(root)
	_, err = fs.Stat(files, gradleRoot)
	return &Tree{FS: files, Origin: "dir " + path, HasBuild: err == nil}, nil
}
