package image

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
)

// documentsSuffix is appended to the path of an image archive to get the directory for its documents, such as the SBOM
// and the provenance. That directory contains one subdirectory per platform.
const documentsSuffix = ".documents"

// DocumentsDir returns where [Result.Write] puts the documents of a platform, such as kafka.tar.documents/linux-arm64.
func DocumentsDir(file, platform string) string {
	return filepath.Join(file+documentsSuffix, platformDir(platform))
}

func platformDir(platform string) string { return strings.ReplaceAll(platform, "/", "-") }

// CheckOutput reports whether it is safe to call [Result.Write] for file. It returns an [errkind.Refused] error if file
// is a link or a special file, or if the documents directory contains anything that an earlier run did not write.
func CheckOutput(file string) error {
	if err := outdir.CheckFile(file); err != nil {
		return err
	}
	dir := file + documentsSuffix
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return unexpectedFileError(dir, dir)
	}
	return outdir.Check(dir, func() error { return requireDocuments(dir) })
}

// requireDocuments returns an error unless dir contains only unmodified documents from an earlier run.
func requireDocuments(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if outdir.IsTemp(e) {
			continue
		}

		platform := filepath.Join(dir, e.Name())
		if !e.IsDir() {
			return unexpectedFileError(dir, platform)
		}

		// A bundle directory also has valid checksums. Require the image provenance too, so that a bundle is never
		// overwritten.
		if files, err := bundle.ReadVerified(platform); err != nil || files[imageProvenance] == nil {
			return unexpectedFileError(dir, platform)
		}
	}
	return nil
}

func unexpectedFileError(dir, name string) error {
	return errkind.Refused.Errorf("the image's documents would replace %s, but %s was modified or was not written by "+
		"observer-patch; move it away, or choose another output file", dir, name)
}

// writeDocuments replaces dir with the documents of all platforms. On error, dir is left unchanged.
func (r *Result) writeDocuments(ctx context.Context, dir string) error {
	return outdir.Write(ctx, dir, func() error { return requireDocuments(dir) }, func(tmp string) error {
		for _, img := range r.Images {
			platform := filepath.Join(tmp, platformDir(img.Platform))
			if err := os.MkdirAll(platform, 0o755); err != nil {
				return err
			}
			for name, content := range img.documents {
				file := filepath.Join(platform, name)
				if err := errors.Join(os.WriteFile(file, content, 0o644), outdir.Sync(file)); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
