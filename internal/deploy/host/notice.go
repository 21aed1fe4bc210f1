package host

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
)

// Install changes the NOTICE before the first jar, and Rollback restores it after the last one. So a home never has a
// patched jar without the notice that section 4 of the Apache License requires.
const (
	// stockNotice is the backup of the home's NOTICE. It stays in the same directory, because it may be a relative link.
	stockNotice = ".observer-patch.NOTICE"
	// stagedNotice is about to be renamed to NOTICE.
	stagedNotice = stockNotice + stagedSuffix

	maxNoticeBytes = 16 << 20
)

func documentPath(name string) string { return path.Join(bundle.DocumentsDir, name) }

// readText returns the content of a file in the home, or nil if it is missing. Packages link such files elsewhere.
func (h *Home) readText(name string) ([]byte, error) {
	text, err := safefs.ReadFollowing(filepath.Join(h.Dir, name), maxNoticeBytes)
	return text, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// planDocuments returns the license documents for the home. It refuses to overwrite a file.
func (h *Home) planDocuments(b *bundle.Bundle) (map[string][]byte, error) {
	for _, name := range []string{bundle.DocumentsDir, stockNotice, stagedNotice} {
		if _, err := h.home.Lstat(name); err == nil {
			return nil, refusef("%s is reserved for the license documents; move it away", filepath.Join(h.Dir, name))
		}
	}
	notice, noticeErr := h.readText(bundle.NoticeFile)
	license, licenseErr := h.readText(bundle.LicenseFile)
	if err := errors.Join(noticeErr, licenseErr); err != nil {
		return nil, refusef("%w; restore it from the Kafka tarball", err)
	}
	return b.DocumentsFor(notice, license, nil), nil
}

// checkDocuments refuses a patched home that has lost one of its license documents.
func (h *Home) checkDocuments() error {
	notice, err := h.readText(bundle.NoticeFile)
	if bytes.Equal(bundle.WithoutExtension(notice), notice) {
		err = errors.Join(err, errors.New("NOTICE does not say that the jars are modified"))
	}
	for _, name := range bundle.LicenseDocuments {
		_, missing := h.home.Stat(documentPath(name))
		err = cmp.Or(err, missing)
	}
	if err != nil {
		return refusef("the license documents of %s are incomplete: %w; run %s, and install again", h.Dir, err,
			h.rollbackCommand())
	}
	return nil
}

// writeDocuments creates [bundle.DocumentsDir], and stages the new NOTICE.
func (h *Home) writeDocuments(documents map[string][]byte) error {
	err := errors.Join(h.home.Mkdir(bundle.DocumentsDir, 0o755), h.home.Chmod(bundle.DocumentsDir, 0o755))
	if err != nil {
		return err
	}
	for name, content := range documents {
		if err := writeText(h.home, documentPath(name), content); err != nil {
			return err
		}
	}
	return errors.Join(writeText(h.home, stagedNotice, documents[bundle.NoticeFile]), syncDir(h.home, bundle.DocumentsDir))
}

// writeText writes a file that everybody can read, regardless of the umask.
func writeText(root *os.Root, name string, content []byte) error {
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Chmod(0o644), f.Sync(), f.Close())
}

func (h *Home) backUpNotice() error {
	return ignoreMissing(h.home.Rename(bundle.NoticeFile, stockNotice))
}

func (h *Home) activateNotice() error {
	return errors.Join(h.home.Rename(stagedNotice, bundle.NoticeFile), syncDir(h.home, "."))
}

// restoreNotice undoes the change to NOTICE from any intermediate state. If somebody has edited the file since, their
// text stays, and only ours is removed.
func (h *Home) restoreNotice() error {
	current, currentErr := h.readText(bundle.NoticeFile)
	stock, stockErr := h.readText(stockNotice)
	installed, installedErr := h.readText(documentPath(bundle.NoticeFile))
	if err := errors.Join(currentErr, stockErr, installedErr, ignoreMissing(h.home.Remove(stagedNotice))); err != nil {
		return err
	}

	_, noBackup := h.home.Lstat(stockNotice)
	rest := withoutOurNotice(current, stock, installed)
	isUnedited := current == nil || bytes.Equal(rest, stock)
	switch {
	case isUnedited && noBackup == nil:
		return h.home.Rename(stockNotice, bundle.NoticeFile)
	case bytes.Equal(rest, current): // it does not have our text
	case isUnedited:
		return h.home.Remove(bundle.NoticeFile)
	default:
		if err := writeText(h.home, stagedNotice, rest); err != nil {
			return err
		}
		if err := h.activateNotice(); err != nil {
			return err
		}
	}
	return ignoreMissing(h.home.Remove(stockNotice))
}

// withoutOurNotice returns the current NOTICE without the text by which the installed one extends the stock one.
func withoutOurNotice(current, stock, installed []byte) []byte {
	return bundle.WithoutExtension(bytes.Replace(current, bytes.TrimPrefix(installed, stock), nil, 1))
}

// removeDocuments removes [bundle.DocumentsDir], except for any file that somebody else has added.
func (h *Home) removeDocuments() error {
	for _, name := range bundle.LicenseDocuments {
		if err := ignoreMissing(h.home.Remove(documentPath(name))); err != nil {
			return err
		}
	}
	if err := ignoreMissing(h.home.Remove(bundle.DocumentsDir)); !errors.Is(err, syscall.ENOTEMPTY) {
		return errors.Join(err, syncDir(h.home, "."))
	}
	return nil
}
