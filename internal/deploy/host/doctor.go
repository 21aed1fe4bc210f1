package host

import (
	"encoding/json"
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

	"github.com/samber/lo"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// IDsFileVariable is the environment variable that locates a node's observer ids file. DefaultIDsFile applies if it
// is unset.
const (
	IDsFileVariable = "KAFKA_OBSERVER_IDS_FILE"
	DefaultIDsFile  = "/opt/kafka/observer.ids"
)

// Severity ranks a Finding.
type Severity string

// Errors and warnings make a home unhealthy. Notes are informational.
const (
	Error   Severity = "error"
	Warning Severity = "warning"
	Note    Severity = "note"
)

// Finding is one inconsistency in a Kafka home.
type Finding struct {
	Severity Severity `json:"severity"`
	// Code is a stable identifier for scripts; see docs/ship/deploy.md.
	Code string `json:"code"`
	Text string `json:"text"`
	// Remedy is the suggested fix.
	Remedy string `json:"do"`
}

// Report is the result of [Home.Diagnose].
type Report struct {
	Home string `json:"home"`
	// Release and Scala are the Kafka and Scala versions in the core jar's name. They are empty if there is no core jar.
	Release string `json:"release"`
	Scala   string `json:"scala"`
	// Patched reports whether any jar is patched. Patch describes the core jar, or else the first patched jar.
	Patched bool   `json:"patched"`
	Patch   *Patch `json:"patch"`
	// Jars lists the patched jars.
	Jars []PatchedJar `json:"jars"`
	// Modified lists the Kafka jars that are not marked as patched, but differ from the published jars.
	Modified []string `json:"modified,omitempty"`
	// Installation is "none", "installed" or "interrupted".
	Installation string    `json:"installation"`
	Findings     []Finding `json:"findings"`
}

// PatchedJar is a file in libs and the patch it declares.
type PatchedJar struct {
	Name  string `json:"name"`
	Patch Patch  `json:"patch"`
}

// Healthy reports whether the report is free of errors and warnings.
func (r *Report) Healthy() bool {
	return !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity != Note })
}

func (r *Report) addFinding(severity Severity, code, remedy, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Findings = append(r.Findings, Finding{Severity: severity, Code: code, Text: text, Remedy: remedy})
}

// Diagnose implements the doctor command. It reports the installed patch and any inconsistencies, most severe first,
// and changes nothing. It checks the type, location, permissions and content of idsFile, and compares the unpatched
// Kafka jars with the published jars that stock describes.
func (h *Home) Diagnose(idsFile string, stock Stock) (*Report, error) {
	if err := h.scan(); err != nil {
		return nil, err
	}

	installed, err := h.loadInstallation()
	if err != nil {
		return nil, err
	}

	report := h.newReport()
	if installed != nil && installed.superseded != "" {
		installed = nil
	}
	report.Installation = installed.String()
	report.checkModules(h)
	report.checkPatches()
	report.checkStock(h, stock)
	report.checkARM64(h)
	report.checkJVM(h)
	if err := report.checkBackups(h, installed); err != nil {
		return nil, err
	}
	if report.Patched {
		report.checkProfile(h)
		report.checkIDsFile(h, idsFile)
		report.checkConfigs(h)
	}

	rank := []Severity{Error, Warning, Note}
	slices.SortStableFunc(report.Findings, func(a, b Finding) int {
		return slices.Index(rank, a.Severity) - slices.Index(rank, b.Severity)
	})
	return report, nil
}

// CheckJars returns the errors that [Home.Diagnose] would report about missing, damaged, duplicate and partly patched
// jars in home. It needs no published jars. origin replaces the path of the libs directory in the error, because home
// may be a temporary copy.
func CheckJars(home, origin string) error {
	h, err := openAndScan(home)
	if err != nil {
		return err
	}
	defer h.Close()

	report := h.newReport()
	report.checkModules(h)
	report.checkPatches()
	var errs []error
	for _, f := range report.Findings {
		errs = append(errs, fmt.Errorf("%s; %s", strings.ReplaceAll(f.Text, h.Libs, origin), f.Remedy))
	}
	return errors.Join(errs...)
}

// newReport returns a report that describes the patched jars, and has no findings yet.
func (h *Home) newReport() *Report {
	report := &Report{Home: h.Dir, Jars: []PatchedJar{}, Findings: []Finding{}}
	report.Release, report.Scala = h.release()
	for _, f := range h.files {
		if f.patch != nil {
			report.Patched = true
			report.Jars = append(report.Jars, PatchedJar{Name: f.name, Patch: *f.patch})
			if report.Patch == nil || f.classes[coreClass] {
				report.Patch = f.patch
			}
		}
	}
	return report
}

// checkModules reports unreadable, missing, duplicate and partially patched modules.
func (r *Report) checkModules(h *Home) {
	allRead := true
	for _, f := range h.files {
		switch {
		case f.readErr == nil:
			continue
		case errors.Is(f.readErr, fs.ErrPermission):
			r.addFinding(Error, "unreadable-jar", "make it readable by the broker's user",
				"user %d cannot read %s", os.Geteuid(), f.name)
		default:
			r.addFinding(Error, "damaged-jar", "restore it from the Kafka tarball",
				"%s cannot be read: %v", f.name, f.readErr)
		}
		allRead = false
	}

	core := h.filesWith(coreClass)
	metadata := h.filesWith(metadataClass)
	type module struct {
		name  string
		files []libFile
	}

	modules := []module{{name: "core", files: core}, {name: "metadata", files: metadata}}
	for _, f := range h.files {
		if f.patch != nil && len(f.classes) > 0 && !f.isCoreOrMetadata() {
			modules = append(modules, module{name: strings.TrimSuffix(f.name, ".jar"), files: []libFile{f}})
		}
	}

	for _, m := range modules {
		// A second file may duplicate only some of the module's classes, so search for every class of the module.
		if len(m.files) == 1 {
			m.files = h.filesWith(slices.Collect(maps.Keys(m.files[0].classes))...)
		}
		switch {
		case len(m.files) == 0 && allRead:
			r.addFinding(Error, "no-"+m.name, "unpack the Kafka tarball again",
				"%s has no jar with the classes of module %s", h.Libs, m.name)
		case len(m.files) > 1:
			r.addFinding(Error, "duplicate-jar",
				"move all but one out of libs; bin/kafka-run-class.sh loads every file there, regardless of extension",
				"%d files contain the classes of module %s: %s; class path order decides which one is loaded",
				len(m.files), m.name, fileNames(m.files))
		}
	}

	if r.Patched && allRead {
		r.checkAllPatched()
	}
}

// checkAllPatched reports an error if only some of the jars that the patch changes are patched.
func (r *Report) checkAllPatched() {
	artifacts := strings.Split(r.Patch.Artifacts, ",")
	missing := slices.DeleteFunc(artifacts, func(artifact string) bool {
		named := regexp.MustCompile(`^` + regexp.QuoteMeta(artifact) + `(_|-\d)`)
		return slices.ContainsFunc(r.Jars, func(j PatchedJar) bool { return named.MatchString(j.Name) })
	})

	if len(missing) > 0 {
		r.addFinding(Error, "half-patched", "roll back, and install the whole bundle",
			"%s is patched, but there is no patched jar of %s; all patched jars must be installed together",
			r.Jars[0].Name, textutil.JoinAnd(missing))
	}
}

// checkPatches reports jars that contain a different patch from the other jars, or that were patched for a different
// Kafka version from the one in their file name.
func (r *Report) checkPatches() {
	for _, j := range r.Jars {
		if j.Patch != *r.Patch {
			r.addFinding(Error, "mixed-patches", "roll back, and install one bundle",
				"%s has a different patch (%s) from the other jars (%s)", j.Name, j.Patch, *r.Patch)
		}

		// Vendors who build Kafka themselves add a suffix to the version.
		named := versionedJar.FindStringSubmatch(j.Name)
		suffixed := j.Patch.BuiltElsewhere && named != nil && named[2] == j.Patch.Release
		if !suffixed && !strings.Contains(j.Name, "-"+j.Patch.Release+".jar") {
			r.addFinding(Error, "other-release", "restore the stock jar, and install the bundle for this Kafka version",
				"%s was built for Kafka %s", j.Name, j.Patch.Release)
		}
	}
}

// checkJVM reports a JVM that is too old for the core jar.
func (r *Report) checkJVM(h *Home) {
	for _, f := range h.filesWith(coreClass) {
		// Ignore the error for an unreadable jar, because checkModules already reports it.
		_ = jar.Inspect(h.path(f.name), func(entries jar.Reader) error {
			if err := h.JVM.Check(f.name, entries); err != nil {
				r.addFinding(Error, "java-too-old", newerJVMAdvice, "%v", err)
			}
			return nil
		})
	}
}

// checkARM64 reports jars whose native code does not load on arm64. The finding is only informational, because many
// libraries fall back to a pure Java implementation.
func (r *Report) checkARM64(h *Home) {
	for _, f := range h.files {
		if f.readErr != nil || f.directory {
			continue
		}
		if _, err := bundle.CheckJarARM64(h.path(f.name)); err != nil {
			r.addFinding(Note, "no-arm64", "replace it on arm64 hosts, unless it works without its native code",
				"%s fails the arm64 check: %v", f.name, err)
		}
	}
}

// checkBackups reports problems that would prevent a rollback.
func (r *Report) checkBackups(h *Home, installed *installation) error {
	if installed == nil {
		if r.Patched && r.Patch.BuiltElsewhere {
			r.addFinding(Note, "built-elsewhere", "to get verified jars, build them with 'observer-patch apply'",
				"the jars are marked as patched, but were built outside observer-patch and have not been verified")
		} else if r.Patched {
			r.addFinding(Note, "not-installed",
				"nothing, if the jars came with an image or a tarball; 'rollback' cannot restore the stock jars",
				"the jars are patched, but not by 'observer-patch install'")
			r.checkProvenance(h)
		}
		return nil
	}

	if installed.interrupted {
		r.addFinding(Error, "interrupted",
			"run "+h.rollbackCommand()+", which restores the stock jars, or 'install' again",
			"an install or a rollback did not finish")
	}

	for _, name := range installed.names {
		state, err := h.stateOf(name)
		if err != nil {
			return err
		}
		if state == stateModified {
			r.addFinding(Error, "changed-since", h.conflictHint(name),
				"%s was changed or removed since the patch was installed", name)
		}
		if err := h.verifyBackup(name); err != nil {
			r.addFinding(Warning, "original-damaged", "copy "+name+" from the Kafka tarball to "+h.path(backupPath(name)),
				"'rollback' cannot restore the stock jar: %v", err)
		}
	}
	return nil
}

// checkProvenance compares the jars of a home that was extracted from a patched tarball with their recorded digests.
func (r *Report) checkProvenance(h *Home) {
	const remedy = "extract the patched tarball again"
	name := path.Join(bundle.DocumentsDir, bundle.ProvenanceFile)
	text, err := safefs.ReadFollowing(filepath.Join(h.Dir, name), 16<<20)
	// ENOTDIR occurs if the home contains the observer-patch binary, which has the same name as the documents directory.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return
	}

	var statement bundle.Statement
	if err == nil {
		err = json.Unmarshal(text, &statement)
	}
	if err != nil {
		r.addFinding(Warning, "provenance-unreadable", remedy, "the jars were not compared with %s: %v", name, err)
		return
	}

	for _, subject := range statement.Subject {
		if path.Ext(subject.Name) != ".jar" {
			continue
		}
		if sum, err := h.digest(subject.Name); err != nil || sum != subject.Digest["sha256"] {
			r.addFinding(Error, "changed-since", remedy, "%q is missing, unreadable or differs from %s", subject.Name, name)
		}
	}
}

// checkIDsFile checks the observer.ids file, which nodes read if the dynamic configuration has no observer list.
func (r *Report) checkIDsFile(h *Home, name string) {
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
		r.addFinding(Error, "ids-file-unreadable", "let the broker's user read the file and search its directories",
			"user %d cannot read %s", os.Geteuid(), name)
		return
	case !info.Mode().IsRegular():
		r.addFinding(Error, "ids-file-unusable", "replace it with a text file", "%s is not a regular file", name)
		return
	case info.Mode().Perm()&0o022 != 0:
		r.addFinding(Warning, "ids-file-writable", "chmod go-w "+textutil.ShellQuote(name),
			"%s is group- or world-writable; anyone who can write it controls the observer list", name)
	}

	if err := validateIDsFile(f); err != nil {
		r.addFinding(Error, "ids-file-invalid", "list only broker IDs, separated by commas or white space",
			"nodes reject %s, because %v; unless the cluster stores a list, a node that starts now would let the "+
				"observers join the ISR", name, err)
	}

	if dir, err := filepath.EvalSymlinks(filepath.Dir(name)); err == nil && strings.HasPrefix(dir+"/", h.Dir+"/") {
		r.addFinding(Warning, "ids-file-in-home", "move it to /etc/kafka, and set its path in "+IDsFileVariable,
			"%s is inside the Kafka home; after an upgrade to a new directory, the node would start without it", name)
	}
}

// checkConfigs reports properties files that set an observer.* key, or that use a controller mode (KRaft or ZooKeeper)
// for which the jars are not patched.
func (r *Report) checkConfigs(h *Home) {
	for _, dir := range []string{"config", "config/kraft"} {
		entries, err := os.ReadDir(filepath.Join(h.Dir, dir)) // config is often a link into /etc
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			r.addFinding(Note, "config-unreadable", "run this as a user who can read it",
				"the properties files in %s were not checked: %v", dir, err)
			return
		}

		for _, e := range entries {
			if path.Ext(e.Name()) != ".properties" {
				continue
			}

			name := path.Join(dir, e.Name())
			text, err := safefs.ReadFollowing(filepath.Join(h.Dir, name), 1<<20)
			if err != nil {
				continue // files with credentials are often unreadable
			}
			values, _ := javaconf.ReadProperties(text) // no node starts with a malformed file
			isObserverKey := func(key string) bool { return strings.HasPrefix(key, "observer.") }
			if key, found := lo.Find(slices.Sorted(maps.Keys(values)), isObserverKey); found && !r.Patch.Custom {
				r.addFinding(Warning, "static-observer-config", "remove it, and use 'observerctl demote' or 'policy'",
					"%s sets %s, which nodes ignore: observers are configured as cluster defaults", name,
					textutil.Sanitize(key))
			}

			kraft := strings.Contains(values["process.roles"], "controller")
			zooKeeper := values["zookeeper.connect"] != "" && e.Name() == "server.properties"
			needsOtherMode := kraft && r.Patch.Mode == "zk" || zooKeeper && r.Patch.Mode == "kraft"
			if needsOtherMode {
				r.addFinding(Note, "other-mode", "if this file is in use, install a bundle built with --mode both",
					"the jars are patched for mode %s, but %s uses the other controller mode", r.Patch.Mode, name)
			}
		}
	}
}
