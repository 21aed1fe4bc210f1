package host

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

const (
	// backupDir is the subdirectory of libs in which Install keeps the stock (unpatched) jars for a rollback. It is never
	// on the class path, because shell globs skip hidden names and JVM wildcards skip directories.
	backupDir = ".observer-patch"
	// stagedSuffix marks jars in backupDir that are about to be renamed into libs.
	stagedSuffix = ".new"
)

func backupPath(name string) string { return backupDir + "/" + name }

// path returns the absolute path of a file below libs.
func (h *Home) path(name string) string { return filepath.Join(h.Libs, name) }

// installation is the state of an installed patch, as derived from the files in backupDir.
type installation struct {
	// names lists the backed-up jars in installation order. Lexical order puts core (kafka_*) after its dependencies
	// (kafka-*).
	names []string
	// interrupted is set when an install, an upgrade or a rollback did not finish.
	interrupted bool
	// superseded is the Kafka version of the backups, if another version has since replaced all of their jars.
	superseded string
}

// String returns "none", "installed" or "interrupted".
func (i *installation) String() string {
	switch {
	case i == nil:
		return "none"
	case i.interrupted:
		return "interrupted"
	}
	return "installed"
}

// loadInstallation loads the installation state, or returns nil if nothing is installed.
func (h *Home) loadInstallation() (*installation, error) {
	entries, err := safefs.ReadDir(h.root, backupDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	installed := &installation{interrupted: len(entries) == 0 || h.isUpgrading()}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), stagedSuffix) {
			installed.interrupted = true
			continue
		}

		installed.names = append(installed.names, e.Name())
		state, err := h.stateOf(e.Name())
		if err != nil {
			return nil, err
		}
		if state == stateStock { // the jar was not replaced yet, or was already restored
			installed.interrupted = true
		}
	}
	installed.superseded = h.supersededVersion(installed.names)
	return installed, nil
}

func (h *Home) supersededVersion(backups []string) string {
	present, _ := h.release()
	if present == "" || slices.ContainsFunc(backups, func(name string) bool { return h.file(name) != nil }) {
		return ""
	}
	for _, name := range backups {
		if m := coreJar.FindStringSubmatch(name); m != nil && m[2] != present {
			return m[2]
		}
	}
	return ""
}

// setAside ends an installation that another Kafka version has superseded. Its backups must not return to libs.
func (op *operation) setAside(old *installation) error {
	if err := op.restoreDocuments(); err != nil {
		return err
	}
	aside := backupDir + "-" + old.superseded
	if err := op.step("set the old backups aside"); err != nil {
		return err
	}
	if err := op.root.RemoveAll(aside); err != nil {
		return err
	}
	if err := op.root.Rename(backupDir, aside); err != nil {
		return err
	}
	op.Log.Info("another Kafka version has replaced the patched one, so its backups are no longer needed",
		"version", old.superseded, "backups", op.path(aside))
	return syncDir(op.root, ".")
}

// jarState is the state of a jar in libs that has a backup.
type jarState int

const (
	statePatched  jarState = iota // contains observer-patch.properties
	stateStock                    // equals the backup
	stateModified                 // missing, corrupt or replaced externally
)

func (h *Home) stateOf(name string) (jarState, error) {
	if f := h.file(name); f != nil && f.patch != nil {
		return statePatched, nil
	}

	now, err := h.digest(name)
	if errors.Is(err, fs.ErrNotExist) {
		return stateModified, nil
	}
	if err != nil {
		return stateModified, err
	}

	original, err := h.digest(backupPath(name))
	if now == original {
		return stateStock, err
	}
	return stateModified, err
}

// conflictHint suggests how to resolve a jar that is neither patched nor stock.
func (h *Home) conflictHint(name string) string {
	return fmt.Sprintf("to restore the stock jar: mv %s %s; to keep the current file: rm %[1]s",
		textutil.ShellQuote(h.path(backupPath(name))), textutil.ShellQuote(h.path(name)))
}

// verifyBackup verifies that every entry of a backup is readable.
func (h *Home) verifyBackup(name string) error {
	return h.openJar(backupPath(name), func(j *jar.Jar) error {
		_, err := j.Digests()
		return err
	})
}

// restore reinstates the stock jars and NOTICE from any intermediate state, and removes backupDir. It is safe to
// interrupt and retry.
func (op *operation) restore(installed *installation) error {
	pending, err := op.planRestore(installed)
	if err != nil {
		return err
	}

	for _, name := range pending {
		if err := op.step("put back " + name); err != nil {
			return err
		}
		if err := op.restoreJar(name); err != nil {
			return err
		}
	}

	if err := syncDir(op.root, "."); err != nil {
		return err
	}

	if err := op.restoreDocuments(); err != nil {
		return err
	}

	entries, err := safefs.ReadDir(op.root, backupDir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if err := op.step("remove " + e.Name()); err != nil {
			return err
		}
		if err := op.remove(backupPath(e.Name())); err != nil {
			return err
		}
	}

	if err := op.step("remove " + backupDir); err != nil {
		return err
	}
	return errors.Join(op.remove(backupDir), syncDir(op.root, "."))
}

func (op *operation) restoreDocuments() error {
	if err := op.step("put back NOTICE"); err != nil {
		return err
	}
	if err := op.restoreNotice(); err != nil {
		return fmt.Errorf("the stock jars are back, but not %s: %w", filepath.Join(op.Dir, bundle.NoticeFile), err)
	}
	if err := op.step("remove the license documents"); err != nil {
		return err
	}
	return op.removeDocuments()
}

// restoreJar atomically replaces a jar in libs with its backup, by creating a hard link to the backup and renaming the
// link over the jar. The backup itself remains until all jars are restored, so that a later run can detect an
// interrupted rollback.
func (h *Home) restoreJar(name string) error {
	staged := backupPath(name) + stagedSuffix
	if err := h.remove(staged); err != nil {
		return err
	}
	if err := h.root.Link(backupPath(name), staged); err != nil {
		return err
	}
	return h.root.Rename(staged, name)
}

// planRestore returns the jars to restore, in reverse installation order. It refuses to overwrite an externally
// replaced jar or to restore a corrupt backup.
func (op *operation) planRestore(installed *installation) ([]string, error) {
	var pending []string
	for _, name := range slices.Backward(installed.names) {
		state, err := op.stateOf(name)
		if err != nil {
			return nil, err
		}

		switch state {
		case stateModified:
			return nil, refusef("%s was changed or removed since the patch was installed; %s; then run this again",
				op.path(name), op.conflictHint(name))
		case statePatched:
			if err := op.checkOwner(backupPath(name)); err != nil {
				return nil, err
			}
			if err := op.verifyBackup(name); err != nil {
				return nil, refusef("the backup of the stock jar is damaged: %w; copy %s from the Kafka tarball "+
					"to %s, and run this again", err, name, op.path(backupPath(name)))
			}
			pending = append(pending, name)
		}
	}
	return pending, nil
}

// remove deletes a file or empty directory below libs if it exists.
func (h *Home) remove(name string) error { return ignoreMissing(h.root.Remove(name)) }

// syncDir fsyncs a directory.
func syncDir(root *os.Root, dir string) error {
	d, err := safefs.OpenDir(root, dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// digest returns the hex SHA-256 of a file below libs.
func (h *Home) digest(name string) (string, error) {
	f, err := h.open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}
