package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"path"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
)

// Extracted is a validated tarball whose files are on disk.
type Extracted struct {
	libs.Base
	// KafkaHome is the top-level directory in the archive, or ".".
	KafkaHome string
	// SHA512 is the archive's digest in lowercase hex.
	SHA512 string
}

// Extract unpacks a tarball into temp. It validates the archive as [Build] does, and returns the same errors. If sha512
// is empty, the digest is not checked.
func Extract(ctx context.Context, file, sha512, temp string) (Extracted, error) {
	d, err := readBase(ctx, Spec{Base: file, SHA512: sha512}, temp)
	if err != nil {
		return Extracted{}, fmt.Errorf("tarball %s: %w", file, err)
	}
	return Extracted{Base: d.base(), KafkaHome: d.home, SHA512: d.sha512}, nil
}

// RecordedJDK returns the version of the JDK that a patched tarball claims to be built with, or "" if it has no
// provenance. A malformed provenance is an [errkind.Integrity] error.
func (e Extracted) RecordedJDK() (string, error) {
	name := path.Join(e.KafkaHome, bundle.DocumentsDir, bundle.ProvenanceFile)
	file, exists := e.Files[name]
	if !exists {
		return "", nil
	}
	text, err := safefs.ReadFollowing(file, 16<<20)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}

	var statement bundle.Statement
	if err := json.Unmarshal(text, &statement); err != nil {
		return "", errkind.Integrity.Errorf("%s: %w", name, err)
	}
	return statement.Predicate.BuildDefinition.Internal.JDK.Version, nil
}

func (d *distribution) base() libs.Base {
	return libs.Base{
		Tree:  d.tree,
		Files: lo.MapValues(d.files, func(file spoolFile, _ string) string { return file.path }),
		Dirs:  []string{d.tree.Resolve(path.Join(d.home, "libs"))},
		Temp:  d.temp,
	}
}
