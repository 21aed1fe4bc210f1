package host

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// IDsFileVariable names the text file that lists observers in the environment of a node. DefaultIDsFile is used without it.
const (
	IDsFileVariable = "KAFKA_OBSERVER_IDS_FILE"
	DefaultIDsFile  = "/opt/kafka/observer.ids"
)

// Severity describes how bad a finding is.
type Severity string

// A home with errors or warnings is not healthy; notes are for information.
const (
	Error   Severity = "error"
	Warning Severity = "warning"
	Note    Severity = "note"
)

// Finding is something that does not fit together.
type Finding struct {
	Severity Severity `json:"severity"`
	// Code names the kind of finding for scripts; docs/install.md lists them.
	Code string `json:"code"`
	Text string `json:"text"`
	// Do is what to do about it.
	Do string `json:"do"`
}

// Report is what Examine found.
type Report struct {
	Home string `json:"home"`
	// Release and Scala are in the name of the core jar; empty when there is none.
	Release string `json:"release"`
	Scala   string `json:"scala"`
	// Patched reports whether any jar is. Patch is that of the core jar, else of the first patched one.
	Patched bool   `json:"patched"`
	Patch   *Patch `json:"patch"`
	// Jars are the patched ones.
	Jars []PatchedJar `json:"jars"`
	// Installation is none, installed or interrupted.
	Installation string    `json:"installation"`
	Findings     []Finding `json:"findings"`
}

// PatchedJar is a jar that has a patch.
type PatchedJar struct {
	Name  string `json:"name"`
	Patch Patch  `json:"patch"`
}

// Healthy reports whether there is no error and no warning.
func (r *Report) Healthy() bool {
	return !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity != Note })
}

func (r *Report) find(s Severity, code, do, format string, args ...any) {
	r.Findings = append(r.Findings, Finding{s, code, fmt.Sprintf(format, args...), do})
}

// Diagnose reports which patch a home has and what does not fit together. It changes nothing. The text file that lists
// observers is only looked at from the outside: whether the user who runs this can read it.
func (h *Home) Diagnose(idsFile string) (*Report, error) {
	if err := h.scan(); err != nil {
		return nil, err
	}
	i, err := h.installation()
	if err != nil {
		return nil, err
	}
	r := &Report{Home: h.Dir, Jars: []PatchedJar{}, Installation: i.String(), Findings: []Finding{}}
	r.Release, r.Scala = h.release()
	for _, f := range h.files {
		if f.patch != nil {
			r.Patched = true
			r.Jars = append(r.Jars, PatchedJar{f.name, *f.patch})
			if r.Patch == nil || f.classes[coreClass] {
				r.Patch = f.patch
			}
		}
	}
	r.modules(h)
	r.patches()
	if err := r.originals(h, i); err != nil {
		return nil, err
	}
	if r.Patched {
		r.idsFile(h, idsFile)
		if err := r.mode(h); err != nil {
			return nil, err
		}
	}
	rank := []Severity{Error, Warning, Note}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return slices.Index(rank, a.Severity) - slices.Index(rank, b.Severity)
	})
	return r, nil
}

// modules looks for the jars of the modules that a patch changes.
func (r *Report) modules(h *Home) {
	allRead := true
	for _, f := range h.files {
		switch {
		case f.damaged == nil:
			continue
		case errors.Is(f.damaged, fs.ErrPermission):
			r.find(Error, "unreadable-jar", "let the broker's user read it",
				"user %d cannot read %s", os.Geteuid(), f.name)
		default:
			r.find(Error, "damaged-jar", "take it from the release's archive",
				"%s cannot be read: %v", f.name, f.damaged)
		}
		allRead = false
	}
	core, metadata := h.filesWith(coreClass), h.filesWith(metadataClass)
	for _, m := range []struct {
		name  string
		files []file
	}{{"core", core}, {"metadata", metadata}} {
		if len(m.files) == 1 { // another file may have only some of its classes
			m.files = h.filesWith(slices.Collect(maps.Keys(m.files[0].classes))...)
		}
		switch {
		case len(m.files) == 0 && allRead:
			r.find(Error, "no-"+m.name, "unpack the release's archive again",
				"%s has no jar with the classes of module %s", h.Libs, m.name)
		case len(m.files) > 1:
			r.find(Error, "duplicate-jar",
				"move all but one out of libs; bin/kafka-run-class.sh takes every file there, whatever its name ends with",
				"%d files have the classes of module %s: %s; which one a JVM uses is unpredictable",
				len(m.files), m.name, fileNames(m.files))
		}
	}
	patched := func(list []file) bool { return slices.ContainsFunc(list, func(f file) bool { return f.patch != nil }) }
	if r.Patched && len(core) > 0 && len(metadata) > 0 && patched(core) != patched(metadata) {
		yes, no := core, metadata
		if patched(metadata) {
			yes, no = metadata, core
		}
		r.find(Error, "half-patched", "roll back, and install the whole bundle",
			"%s is patched and %s is not; the jars of a bundle belong together", fileNames(yes), fileNames(no))
	}
}

// patches compares the patched jars with each other and with their names.
func (r *Report) patches() {
	for _, j := range r.Jars {
		if j.Patch != *r.Patch {
			r.find(Error, "mixed-patches", "roll back, and install one bundle",
				"%s has another patch (%s) than the other jars (%s)", j.Name, j.Patch, *r.Patch)
		}
		if !strings.Contains(j.Name, "-"+j.Patch.Release+".jar") {
			r.find(Error, "other-release", "put the stock jar in its place, and install the bundle for that release",
				"%s was made for Kafka %s", j.Name, j.Patch.Release)
		}
	}
}

// originals looks at the stock jars that install kept.
func (r *Report) originals(h *Home, i *installation) error {
	if i == nil {
		if r.Patched {
			r.find(Note, "not-installed", "nothing, if the jars came with an image; 'rollback' cannot undo it",
				"the jars are patched, but 'observer-patch install' did not do it here")
		}
		return nil
	}
	if i.interrupted {
		r.find(Error, "interrupted",
			"run 'observer-patch rollback', which puts the stock jars back, or 'install' again",
			"an install or a rollback did not finish")
	}
	for _, name := range i.names {
		state, err := h.compareWithOriginal(name)
		if err != nil {
			return err
		}
		if state == isOther {
			r.find(Error, "changed-since", h.advice(name),
				"%s was changed or removed since the patch was installed", name)
		}
		if err := h.checkOriginal(name); err != nil {
			r.find(Warning, "original-damaged", "copy "+name+" from the release's archive to "+h.path(kept(name)),
				"'rollback' cannot put the stock jar back: %v", err)
		}
	}
	return nil
}

// idsFile looks at the text file that lists observers where the configuration of the cluster does not.
func (r *Report) idsFile(h *Home, name string) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var info fs.FileInfo
	if err == nil {
		defer f.Close()
		info, err = f.Stat()
	}
	switch {
	case err != nil:
		r.find(Error, "ids-file-unreadable", "let the broker's user read the file and search its directories",
			"user %d cannot read %s", os.Geteuid(), name)
		return
	case !info.Mode().IsRegular():
		r.find(Error, "ids-file-unusable", "replace it by a text file", "%s is not a regular file", name)
		return
	case info.Mode().Perm()&0o022 != 0:
		r.find(Warning, "ids-file-writable", "chmod go-w "+textutil.ShellQuote(name),
			"%s can be written by others than its owner; who can write it decides who is an observer", name)
	}
	if dir, err := filepath.EvalSymlinks(filepath.Dir(name)); err == nil && strings.HasPrefix(dir+"/", h.Dir+"/") {
		r.find(Warning, "ids-file-in-home", "keep it in /etc/kafka, and name it in "+IDsFileVariable,
			"%s is inside the Kafka home; a node that is upgraded to another home starts without it", name)
	}
}

var (
	controllerRole   = regexp.MustCompile(`(?m)^\s*process\.roles\s*=.*controller`)
	zooKeeperAddress = regexp.MustCompile(`(?m)^\s*zookeeper\.connect\s*=\s*\S`)
)

// mode compares the mode of the patch with the configuration of the node.
func (r *Report) mode(h *Home) error {
	for _, dir := range []string{"config", "config/kraft"} {
		entries, err := safefs.ReadDir(h.root, dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			if path.Ext(e.Name()) != ".properties" {
				continue
			}
			name := path.Join(dir, e.Name())
			text, err := safefs.Read(h.root, name, 1<<20)
			if err != nil {
				continue // it may hold passwords, and says nothing to who cannot read it
			}
			kraft := controllerRole.Match(text)
			zooKeeper := zooKeeperAddress.Match(text) && e.Name() == "server.properties"
			if kraft && r.Patch.Mode == "zk" || zooKeeper && r.Patch.Mode == "kraft" {
				r.find(Note, "other-mode", "install a bundle of mode both if this file is used",
					"the jars are patched for mode %s, but %s is for the other kind of controller", r.Patch.Mode, name)
			}
		}
	}
	return nil
}
