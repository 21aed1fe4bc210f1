package host

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
)

// A broker cannot start with jars from two bundles, but a rename replaces only one file. So an upgrade goes through
// symbolic links, in which one rename changes all jars:
//
//  1. The jars of both bundles are put into oldDir and newDir, and currentLink points to oldDir.
//  2. Each jar in libs becomes a link to the same jar below currentLink.
//  3. currentLink is pointed to newDir.
//  4. [operation.settle] turns the links into files again. After a crash, the next run begins with that.
const (
	upgradeDir   = ".observer-patch.upgrade"
	oldDir       = upgradeDir + "/old"
	newDir       = upgradeDir + "/new"
	currentLink  = upgradeDir + "/current"
	newDocuments = upgradeDir + "/documents"
	// newNotice is the next content of the home's NOTICE.
	newNotice = upgradeDir + "/NOTICE"
	// scratch is about to be renamed.
	scratch = upgradeDir + "/scratch"
)

// upgrade replaces the installed bundle with b.
func (op *operation) upgrade(b *bundle.Bundle, set *installSet, installed *installation) ([]Jar, error) {
	if _, err := op.planRestore(installed); err != nil {
		return nil, err
	}
	stock := *op.Home
	stock.readsBackupsOf = installed.names
	if err := stock.scan(); err != nil {
		return nil, err
	}
	planned, err := stock.planInstall(set, op.Log)
	if err != nil {
		return nil, err
	}

	jars, err := op.describeUpgrade(planned, installed)
	if err != nil {
		return nil, err
	}
	documents, err := op.planNewDocuments(b)
	if err != nil {
		return nil, err
	}
	if err := op.checkRunning(jars); err != nil || op.DryRun {
		return jars, err
	}

	op.rememberProfile()
	if err := op.runSteps(op.upgradeSteps(set, jars, installed, documents)); err != nil {
		return nil, fmt.Errorf("upgrade %s: %w", op.Libs, errors.Join(err, op.unstoppable().settle()))
	}
	return jars, op.settle()
}

// describeUpgrade returns the jars of both bundles. planned compares the new jars with the stock jars.
func (op *operation) describeUpgrade(planned []Jar, installed *installation) (jars []Jar, err error) {
	installs, restores := "installed", "put back"
	if op.DryRun {
		installs, restores = "would be installed", "would be put back"
	}
	byName := lo.KeyBy(planned, func(j Jar) string { return j.Name })
	for _, name := range slices.Sorted(slices.Values(lo.Union(lo.Keys(byName), installed.names))) {
		j := Jar{Name: name, Action: installs, After: byName[name].After}
		if j.After == "" {
			j.Action = restores
			if j.After, err = op.digest(backupPath(name)); err != nil {
				return nil, err
			}
		}
		if op.file(name).link {
			return nil, refusef("%s is a symbolic link; replace the link with a copy of the jar", op.path(name))
		}
		j.Before, err = op.digest(name)
		if err := errors.Join(err, op.checkOwner(name)); err != nil {
			return nil, err
		}
		jars = append(jars, j)
	}
	return jars, nil
}

// planNewDocuments returns the files that describe b, by their paths below libs. NOTICE keeps what the user has added.
func (op *operation) planNewDocuments(b *bundle.Bundle) (map[string][]byte, error) {
	if err := op.checkDocuments(); err != nil {
		return nil, err
	}
	current, currentErr := op.readText(bundle.NoticeFile)
	stock, stockErr := op.readText(stockNotice)
	installed, installedErr := op.readText(documentPath(bundle.NoticeFile))
	license, licenseErr := op.readText(bundle.LicenseFile)
	if err := errors.Join(currentErr, stockErr, installedErr, licenseErr); err != nil {
		return nil, refusef("%w; restore it from the Kafka tarball", err)
	}

	documents := b.DocumentsFor(stock, license, nil)
	files := map[string][]byte{}
	for name, content := range documents {
		files[path.Join(newDocuments, name)] = content
	}
	files[newNotice] = slices.Concat(withoutOurNotice(current, stock, installed),
		bytes.TrimPrefix(documents[bundle.NoticeFile], stock))
	return files, nil
}

func (op *operation) upgradeSteps(set *installSet, jars []Jar, old *installation, documents map[string][]byte) steps {
	var all steps
	dirs := []string{upgradeDir, oldDir, newDir, newDocuments}
	for _, dir := range dirs {
		all.add("create "+dir, func() error { return op.mkdir(dir) })
	}
	for _, j := range jars {
		all.add("keep the present "+j.Name, func() error { return op.root.Link(j.Name, path.Join(oldDir, j.Name)) })
		if !slices.Contains(old.names, j.Name) {
			all.add("keep "+j.Name, func() error { return op.backUp(j) })
		}
		all.add("write "+j.Name, func() error {
			if next, isPatched := set.jar(j.Name); isPatched {
				return op.stage(j.Name, path.Join(newDir, j.Name), next.content)
			}
			return op.root.Link(backupPath(j.Name), path.Join(newDir, j.Name))
		})
	}
	for _, name := range slices.Sorted(maps.Keys(documents)) {
		all.add("write "+name, func() error { return writeText(op.root, name, documents[name]) })
	}
	for _, dir := range append(dirs, backupDir, ".") {
		all.add("sync "+dir, func() error { return syncDir(op.root, dir) })
	}

	all.add("point to the present jars", func() error { return op.symlink(path.Base(oldDir), currentLink) })
	for _, j := range jars {
		all.add("link "+j.Name, func() error { return op.symlink(path.Join(currentLink, j.Name), j.Name) })
	}
	all.add("point to the new jars", func() error { return op.symlink(path.Base(newDir), currentLink) })
	return all
}

// symlink atomically replaces a file below libs with a link.
func (op *operation) symlink(target, name string) error {
	if err := op.root.Symlink(target, scratch); err != nil {
		return err
	}
	return errors.Join(op.root.Rename(scratch, name), syncDir(op.root, path.Dir(name)))
}

func (h *Home) isUpgrading() bool {
	_, err := h.root.Lstat(upgradeDir)
	return err == nil
}

// settle ends an upgrade from any intermediate state, with whichever bundle a broker would load now.
func (op *operation) settle() error {
	if !op.isUpgrading() {
		return nil
	}
	jars, err := safefs.ReadDir(op.root, currentLink)
	backups, backupsErr := safefs.ReadDir(op.root, backupDir)
	if err := errors.Join(ignoreMissing(err), ignoreMissing(backupsErr), op.remove(scratch)); err != nil {
		return err
	}

	var all steps
	for _, jar := range jars {
		all.add("unlink "+jar.Name(), func() error { return op.replaceLink(jar.Name()) })
	}
	if target, _ := op.root.Readlink(currentLink); target == path.Base(newDir) {
		for _, name := range bundle.LicenseDocuments {
			all.add("install "+name, func() error { return op.installText(path.Join(newDocuments, name), documentPath(name)) })
		}
		all.add("install the home's NOTICE", func() error { return op.installText(newNotice, bundle.NoticeFile) })
	}
	for _, backup := range backups {
		all.add("check the backup of "+backup.Name(), func() error { return op.removeUnneededBackup(backup.Name()) })
	}
	all.add("remove "+upgradeDir, func() error {
		if err := errors.Join(syncDir(op.root, "."), syncDir(op.home, ".")); err != nil {
			return err
		}
		return op.root.RemoveAll(upgradeDir)
	})
	return op.runSteps(all)
}

// replaceLink turns a link that an upgrade has made into the file that it points to.
func (op *operation) replaceLink(name string) error {
	file := path.Join(currentLink, name)
	if target, _ := op.root.Readlink(name); target != file {
		return nil
	}
	if err := op.root.Link(file, scratch); err != nil {
		return err
	}
	return op.root.Rename(scratch, name)
}

// installText atomically copies a file below libs to the home, unless the end of an upgrade has removed it.
func (op *operation) installText(from, to string) error {
	text, err := safefs.Read(op.root, from, maxNoticeBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := errors.Join(err, ignoreMissing(op.home.Remove(stagedNotice))); err != nil {
		return err
	}
	if err := writeText(op.home, stagedNotice, text); err != nil {
		return err
	}
	return errors.Join(op.home.Rename(stagedNotice, to), syncDir(op.home, path.Dir(to)))
}

// removeUnneededBackup removes the backup of a jar that only the other bundle patches.
func (op *operation) removeUnneededBackup(name string) error {
	present, presentErr := op.root.Lstat(name)
	backup, backupErr := op.root.Lstat(backupPath(name))
	if err := errors.Join(presentErr, backupErr); err != nil || !os.SameFile(present, backup) {
		return ignoreMissing(err)
	}
	return errors.Join(op.remove(backupPath(name)), syncDir(op.root, backupDir))
}
