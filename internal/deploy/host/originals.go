package host

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

const (
	// keptDir has the stock jars. It is on no class path: the shell hides it, and a JVM's wildcard ignores directories.
	keptDir = "libs/.observer-patch"
	// newSuffix ends the names of jars there that are about to be renamed into libs.
	newSuffix = ".new"
)

func kept(name string) string { return keptDir + "/" + name }

// path returns the path of a file of the home, for messages.
func (h *Home) path(name string) string { return filepath.Join(h.Dir, name) }

// installation is what the directory of stock jars shows about a home.
type installation struct {
	// names are the jars whose stock jar is kept, in the order in which they are replaced. By their names, the core
	// jar (kafka_…) comes after the modules that it needs (kafka-…).
	names []string
	// interrupted is set when an install or a rollback did not finish.
	interrupted bool
}

// String is none, installed or interrupted.
func (i *installation) String() string {
	switch {
	case i == nil:
		return "none"
	case i.interrupted:
		return "interrupted"
	}
	return "installed"
}

// installation returns nil when nothing is installed.
func (h *Home) installation() (*installation, error) {
	entries, err := safefs.ReadDir(h.root, keptDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	i := &installation{interrupted: len(entries) == 0}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), newSuffix) {
			i.interrupted = true
			continue
		}
		i.names = append(i.names, e.Name())
		state, err := h.compareWithOriginal(e.Name())
		if err != nil {
			return nil, err
		}
		i.interrupted = i.interrupted || state == isOriginal
	}
	return i, nil
}

// jarState describes how a jar in libs relates to the stock jar that is kept.
type jarState int

const (
	isPatched  jarState = iota // it has a patch
	isOriginal                 // it is the stock jar
	isOther                    // it is missing, damaged, or somebody else replaced it
)

func (h *Home) compareWithOriginal(name string) (jarState, error) {
	if f := h.file(name); f != nil && f.patch != nil {
		return isPatched, nil
	}
	now, err := h.digest(inLibs(name))
	if errors.Is(err, fs.ErrNotExist) {
		return isOther, nil
	}
	if err != nil {
		return isOther, err
	}
	original, err := h.digest(kept(name))
	if now == original {
		return isOriginal, err
	}
	return isOther, err
}

// advice returns what to do about a jar that is neither patched nor the stock jar.
func (h *Home) advice(name string) string {
	return fmt.Sprintf("to get the stock jar back: mv %s %s; to keep what is there: rm %[1]s",
		textutil.ShellQuote(h.path(kept(name))), textutil.ShellQuote(h.path(inLibs(name))))
}

// checkOriginal reads every entry of a stock jar that is kept.
func (h *Home) checkOriginal(name string) error {
	return h.openJar(kept(name), func(j *jar.Jar) error {
		_, err := j.Digests()
		return err
	})
}

// putBack restores the stock jars from any state that an interrupted run can leave, and removes the directory that kept
// them. It can itself be interrupted and run again.
func (r *run) putBack(i *installation) error {
	back, err := r.toPutBack(i)
	if err != nil {
		return err
	}
	for _, name := range back {
		if err := r.step("put back " + name); err != nil {
			return err
		}
		if err := r.replaceByOriginal(name); err != nil {
			return err
		}
	}
	if err := r.sync("libs"); err != nil {
		return err
	}
	entries, err := safefs.ReadDir(r.root, keptDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := r.step("remove " + e.Name()); err != nil {
			return err
		}
		if err := r.remove(kept(e.Name())); err != nil {
			return err
		}
	}
	if err := r.step("remove " + path.Base(keptDir)); err != nil {
		return err
	}
	return errors.Join(r.remove(keptDir), r.sync("libs"))
}

// replaceByOriginal renames a second link to the stock jar into libs. The first one stays until all jars are back: that is how
// the next run knows about this one.
func (h *Home) replaceByOriginal(name string) error {
	staged := kept(name) + newSuffix
	if err := h.remove(staged); err != nil {
		return err
	}
	if err := h.root.Link(kept(name), staged); err != nil {
		return err
	}
	return h.root.Rename(staged, inLibs(name))
}

// toPutBack returns the jars that have to be put back, the last installed first. It refuses to overwrite a jar that
// somebody else put there, and to put a damaged jar back.
func (r *run) toPutBack(i *installation) ([]string, error) {
	var back []string
	for _, name := range slices.Backward(i.names) {
		state, err := r.compareWithOriginal(name)
		if err != nil {
			return nil, err
		}
		switch state {
		case isOther:
			return nil, refused("%s was changed or removed since the patch was installed; %s; then run this again",
				r.path(inLibs(name)), r.advice(name))
		case isPatched:
			if err := r.checkOwner(kept(name)); err != nil {
				return nil, err
			}
			if err := r.checkOriginal(name); err != nil {
				return nil, refused("the stock jar that was kept is damaged: %w; copy %s from the release's archive "+
					"to %s, and run this again", err, name, r.path(kept(name)))
			}
			back = append(back, name)
		}
	}
	return back, nil
}

// remove removes a file or an empty directory, if it is there.
func (h *Home) remove(name string) error {
	if err := h.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// sync syncs the names in a directory to the disk.
func (h *Home) sync(dir string) error {
	d, err := safefs.OpenDir(h.root, dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// digest returns the SHA-256 of a file of the home.
func (h *Home) digest(name string) (string, error) {
	f, err := safefs.Open(h.root, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}
