package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
)

// maxSize is how large a bundle may be. One has about 10 MB. maxDocument is how large a file may be that is not a jar:
// read as JSON, two bytes can take a hundred.
const (
	maxSize     = 256 << 20
	maxDocument = 8 << 20
)

// Bundle is a bundle whose files match its sums and its provenance. It holds the bytes that were checked, so that
// nobody can exchange them before they are used.
type Bundle struct {
	Dir       string
	Statement Statement
	// Files has the content of every file by its name, SHA256SUMS and its signature included.
	Files map[string][]byte
}

// Open reads every file of a bundle once, and checks them against its sums and its provenance. What does not match is
// an error of exit code 4. Without a signature this finds accidents only: who can write the files can write the sums.
func Open(dir string) (*Bundle, error) {
	files, err := readSummed(dir)
	if err != nil {
		return nil, err
	}
	s, err := readProvenance(files[ProvenanceFile])
	if err != nil {
		return nil, err
	}
	return &Bundle{Dir: dir, Statement: s, Files: files}, s.accords(files)
}

// readDirectory reads every file of a directory. A bundle has regular files only, and no directories.
func readDirectory(dir string) (map[string][]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	entries, err := safefs.ReadDir(root, ".")
	if err != nil {
		return nil, err
	}
	files, left := map[string][]byte{}, int64(maxSize)
	for _, e := range entries {
		if !e.Type().IsRegular() {
			return nil, errkind.Integrity.Errorf("%s: expected a regular file; a bundle has nothing else",
				filepath.Join(dir, e.Name()))
		}
		limit := left
		if filepath.Ext(e.Name()) != ".jar" {
			limit = min(left, maxDocument)
		}
		content, err := safefs.Read(root, e.Name(), limit)
		if err != nil {
			return nil, err
		}
		files[e.Name()], left = content, left-int64(len(content))
	}
	return files, nil
}

// readSummed reads every file of a bundle, and compares them with its sums. A file that is missing, changed or not listed
// is an error of exit code 4.
func readSummed(dir string) (map[string][]byte, error) {
	if _, err := os.Lstat(filepath.Join(dir, SumsFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, notABundle(dir)
	}
	files, err := readDirectory(dir)
	if err != nil {
		return nil, err
	}
	want, err := readSums(files[SumsFile])
	if err != nil {
		return nil, err
	}
	if bad := differences(want, sumsOf(files)); len(bad) > 0 {
		return nil, errkind.Integrity.Errorf("%s does not match its %s: %s", dir, SumsFile,
			strings.Join(bad, "; "))
	}
	return files, nil
}

// notABundle returns the error for a directory that is not a bundle. It names the bundle in it when there is exactly one.
func notABundle(dir string) error {
	why := "it has no " + SumsFile
	if found, _ := filepath.Glob(filepath.Join(dir, "*", SumsFile)); len(found) == 1 {
		why = fmt.Sprintf("did you mean %s?", filepath.Dir(found[0]))
	} else if _, err := os.Stat(dir); err != nil {
		why = "there is no such directory"
	}
	return errkind.Invalid.Errorf("%s is not a bundle: %s", dir, why)
}
