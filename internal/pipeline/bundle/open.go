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

// maxSize limits the total bytes in a bundle (typically 10 MB). maxDocument limits each file other than a jar, because
// decoding JSON can use fifty times the size of the input in memory.
const (
	maxSize     = 256 << 20
	maxDocument = 8 << 20
)

// Bundle is a bundle that matches its checksums and provenance. It holds the verified bytes in memory, so they
// cannot change between check and use.
type Bundle struct {
	Dir       string
	Statement Statement
	// Files maps file names to contents, including SHA256SUMS and its signature.
	Files map[string][]byte
}

// Open reads the bundle in dir and verifies it against its checksums and provenance. A mismatch is an
// [errkind.Integrity] error; a directory without SHA256SUMS is [errkind.Invalid].
//
// Checksums detect only accidental corruption. Use [Bundle.CheckSignature] to detect tampering.
func Open(dir string) (*Bundle, error) {
	files, err := ReadVerified(dir)
	if err != nil {
		return nil, err
	}
	s, err := readProvenance(files[ProvenanceFile])
	if err != nil {
		return nil, err
	}
	return &Bundle{Dir: dir, Statement: s, Files: files}, s.verifySubjects(files)
}

// readDirectory reads all files in dir. Anything but a regular file is an error.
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

	files := map[string][]byte{}
	remaining := int64(maxSize)
	for _, e := range entries {
		if !e.Type().IsRegular() {
			return nil, errkind.Integrity.Errorf("%s: expected a regular file; a bundle cannot contain directories or links",
				filepath.Join(dir, e.Name()))
		}

		limit := remaining
		if filepath.Ext(e.Name()) != ".jar" {
			limit = min(remaining, maxDocument)
		}

		content, err := safefs.Read(root, e.Name(), limit)
		if err != nil {
			return nil, err
		}

		files[e.Name()] = content
		remaining -= int64(len(content))
	}
	return files, nil
}

// ReadVerified reads a directory and verifies it against its SHA256SUMS. A missing, modified or unlisted file is an
// [errkind.Integrity] error.
func ReadVerified(dir string) (map[string][]byte, error) {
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
	if problems := diffSums(want, sumsOf(files)); len(problems) > 0 {
		return nil, errkind.Integrity.Errorf("%s does not match its %s: %s", dir, SumsFile,
			strings.Join(problems, "; "))
	}
	return files, nil
}

// notABundle returns the error for a directory without SHA256SUMS. If exactly one subdirectory is a bundle, the error
// suggests that subdirectory.
func notABundle(dir string) error {
	reason := "it has no " + SumsFile
	if found, _ := filepath.Glob(filepath.Join(dir, "*", SumsFile)); len(found) == 1 {
		reason = fmt.Sprintf("did you mean %s?", filepath.Dir(found[0]))
	} else if _, err := os.Stat(dir); err != nil {
		reason = "there is no such directory"
	}
	return errkind.Invalid.Errorf("%s is not a bundle: %s", dir, reason)
}
