// Package host installs patched jars into a Kafka home, rolls them back, and diagnoses installations. A Kafka home is
// the directory that contains bin, config and libs. The patched jars come from a [bundle.Bundle], and replace the stock
// jars, which are the unpatched jars that upstream published.
//
// Stock jars are backed up as hard links in libs/.observer-patch. That directory is the only installation state: a
// patched jar with a backup counts as installed. Each jar is replaced atomically by a rename, and upgrade.go replaces
// all jars of a bundle at once.
package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// Home is an open Kafka installation directory. It is not safe for concurrent use.
type Home struct {
	// Dir and Libs are the absolute paths of the home and its libs directory, with symlinks resolved.
	Dir  string
	Libs string
	// JVM is the JVM that brokers use, or nil if it is unknown. See [Home.FindJVM].
	JVM *toolchain.JVM
	// home and root confine file access to Dir and to Libs, even if their paths are redirected later.
	home *os.Root
	root *os.Root
	// files are the potential class path entries in libs, sorted by name.
	files []libFile
	// readsBackupsOf lists the jars in whose place the backups are read, to see the home as it is after a rollback.
	readsBackupsOf []string
}

// libFile is a class path entry in libs: a jar, whatever its extension, or a directory.
type libFile struct {
	name      string
	patch     *Patch // nil if unpatched
	link      bool   // is a symlink
	readErr   error  // non-nil if unreadable
	classes   map[string]bool
	directory bool
}

func (f libFile) isCoreOrMetadata() bool { return f.classes[coreClass] || f.classes[metadataClass] }

// openAndScan opens the Kafka home at dir, and reads its jars.
func openAndScan(dir string) (*Home, error) {
	h, err := Open(dir)
	if err != nil {
		return nil, err
	}
	if err := h.scan(); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// Open opens the Kafka home at dir, which contains bin, config and libs. Package managers often make libs a symlink; in
// that case dir may also be the target of the link. Any other directory is an [errkind.Invalid] error.
func Open(dir string) (*Home, error) {
	home, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}

	home, err = filepath.EvalSymlinks(home)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errkind.Invalid.Errorf("there is no directory %s; expected a Kafka home: the directory with "+
			"bin, config and libs", dir)
	}
	if err != nil {
		return nil, err
	}

	h := &Home{Dir: home}
	if h.Libs, err = findLibs(home); err != nil {
		return nil, errkind.Invalid.Errorf("%s is not a Kafka home: %w", dir, err)
	}
	if h.home, err = os.OpenRoot(home + "/."); err != nil {
		return nil, err
	}

	// The trailing "/." makes the call fail unless the path is a directory. Without it, a named pipe would block the call.
	if relative, inside := h.libsInHome(); inside {
		h.root, err = h.home.OpenRoot(relative + "/.")
	} else {
		h.root, err = os.OpenRoot(h.Libs + "/.")
	}
	if err != nil {
		return nil, errors.Join(err, h.home.Close())
	}
	return h, nil
}

// findLibs returns the directory with the jars of home, with symlinks resolved.
func findLibs(home string) (string, error) {
	if libs, err := filepath.EvalSymlinks(filepath.Join(home, "libs")); err == nil {
		return libs, nil
	}

	parent := filepath.Dir(home)
	if info, err := os.Stat(filepath.Join(parent, "libs")); err == nil && info.IsDir() {
		if libs, _ := filepath.EvalSymlinks(filepath.Join(parent, "libs")); libs == home || findCoreJar(home) == "" {
			return "", fmt.Errorf("it has no libs directory; did you mean %s?", parent)
		}
	}

	if findCoreJar(home) != "" {
		return home, nil
	}

	return "", fmt.Errorf("it has no libs directory; expected the directory with bin, config and libs%s",
		ExplainVendor(findCoreJar(filepath.Join(home, "share/java/kafka"))))
}

// findCoreJar returns the name of a core jar in dir, or "".
func findCoreJar(dir string) string {
	entries, _ := os.ReadDir(dir) // an unreadable directory is treated as empty
	for _, e := range entries {
		if coreJar.MatchString(e.Name()) && !notOnClassPath.MatchString(e.Name()) {
			return e.Name()
		}
	}
	return ""
}

// libsInHome returns the path of Libs relative to Dir, and reports whether Libs is inside Dir.
func (h *Home) libsInHome() (relative string, inside bool) {
	relative, err := filepath.Rel(h.Dir, h.Libs)
	return relative, err == nil && filepath.IsLocal(relative)
}

// checkWritable refuses if libs is a link to a directory outside the home. Otherwise the owner of the home could
// redirect our writes to any directory.
func (h *Home) checkWritable() error {
	if _, inside := h.libsInHome(); inside {
		return nil
	}
	name := h.Libs
	if filepath.Base(name) == "libs" {
		name = filepath.Dir(name)
	}
	return refusef("%s/libs is a link to %s, outside the Kafka home, which other installations may share; "+
		"to change it for all of them, pass --kafka-home %s", h.Dir, h.Libs, textutil.ShellQuote(name))
}

// linkTarget returns " to TARGET" for an error message about a symbolic link, or "" if the target does not exist.
func linkTarget(link string) string {
	target, err := filepath.EvalSymlinks(link)
	if err != nil {
		return ""
	}
	return " to " + target
}

// Close releases the directory handles.
func (h *Home) Close() error { return errors.Join(h.root.Close(), h.home.Close()) }

// scan indexes the classes of every jar in libs.
func (h *Home) scan() error {
	// The directory may have been opened as root, before privileges were dropped. Check that the current user can also
	// access it.
	if _, inside := h.libsInHome(); !inside {
		if _, err := os.Stat(h.Libs); err != nil {
			return err
		}
	}

	entries, err := safefs.ReadDir(h.root, ".")
	if err != nil {
		return err
	}

	h.files = nil
	for _, e := range entries {
		if !onClassPath(e.Name()) {
			continue
		}

		f := libFile{name: e.Name(), link: e.Type()&fs.ModeSymlink != 0}
		dir := filepath.Join(h.Libs, f.name)
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			f.directory = true
			f.classes, f.readErr = directoryClasses(dir)
			h.files = append(h.files, f)
			continue
		}

		f.readErr = h.read(&f)
		invalid, malformed := errors.AsType[*jar.FormatError](f.readErr)
		if malformed {
			f.readErr = invalid.Err // strip the path
		}

		dangling := errors.Is(f.readErr, fs.ErrNotExist)
		isZip := f.readErr == nil || malformed && !errors.Is(f.readErr, jar.ErrNotZip)
		isOtherFile := !isZip && !strings.HasSuffix(f.name, ".jar")
		if dangling || isOtherFile {
			continue // the JVM ignores dangling symlinks and non-zip files
		}
		h.files = append(h.files, f)
	}
	return nil
}

// maxDirectoryEntries bounds the search of a subdirectory of libs, which may link to anything.
const maxDirectoryEntries = 200_000

// directoryClasses returns the class files below dir, following links. bin/kafka-run-class.sh adds each subdirectory of
// libs to the class path, where a JVM loads class files from it but ignores jars.
func directoryClasses(dir string) (map[string]bool, error) {
	classes := map[string]bool{}
	count := 0
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		entries, err := os.ReadDir(filepath.Join(dir, queue[0]))
		if err != nil {
			return nil, err
		}

		count += len(entries)
		if count > maxDirectoryEntries {
			return nil, fmt.Errorf("it has more than %d entries", maxDirectoryEntries)
		}

		for _, e := range entries {
			name := path.Join(queue[0], e.Name())
			switch info, err := os.Stat(filepath.Join(dir, name)); {
			case errors.Is(err, fs.ErrNotExist): // a dangling link
			case err != nil:
				return nil, err
			case info.IsDir():
				queue = append(queue, name)
			case isClass(name):
				classes[name] = true
			}
		}
	}
	return classes, nil
}

// read opens the jar f, and fills in f.classes and f.patch.
func (h *Home) read(f *libFile) error {
	return h.inspect(f, func(j jar.Reader) error {
		f.classes = map[string]bool{}
		names := j.Names()
		for _, name := range names {
			name = multiReleasePrefix.ReplaceAllString(name, "")
			name = strings.TrimSuffix(name, "/") // if A.class is missing, a JVM also tries the entry "A.class/"
			if isClass(name) {
				f.classes[name] = true
			}
		}

		if !slices.Contains(names, propertiesEntry) {
			return nil
		}

		text, err := j.Read(propertiesEntry)
		if err == nil {
			f.patch, err = parsePatch(text)
		}
		return err
	})
}

// inspect calls use with the entries of f, which may be a third-party jar.
func (h *Home) inspect(f *libFile, use func(jar.Reader) error) error {
	file, err := h.open(f.name)
	if err != nil {
		return err
	}
	defer file.Close()
	return jar.InspectFile(file, use)
}

// open opens a regular file below libs for reading. A link in libs may point anywhere, for example to an agent.
func (h *Home) open(name string) (*os.File, error) {
	if slices.Contains(h.readsBackupsOf, name) {
		name = backupPath(name)
	}
	if info, err := h.root.Lstat(name); err == nil && info.Mode()&fs.ModeSymlink != 0 && path.Dir(name) == "." {
		return safefs.OpenFollowing(h.path(name))
	}
	return safefs.Open(h.root, name)
}

// openJar opens a jar below libs, calls use, and closes it.
func (h *Home) openJar(name string, use func(*jar.Jar) error) error {
	f, err := h.open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	j, err := jar.FromFile(f)
	if err != nil {
		return err
	}
	return use(j)
}

// notOnClassPath matches the names that bin/kafka-run-class.sh excludes.
var notOnClassPath = regexp.MustCompile(`(-(test|test-sources|src|scaladoc|javadoc)\.jar|jar.asc|connect-file.*\.jar)$`)

// onClassPath reports whether a file in libs can end up on the class path. bin/kafka-run-class.sh adds non-hidden
// files of any extension; the wildcard libs/* adds *.jar and *.JAR, hidden or not.
func onClassPath(name string) bool {
	wildcard := strings.HasSuffix(name, ".jar") || strings.HasSuffix(name, ".JAR")
	return wildcard || IsLoaded(name)
}

// IsLoaded reports whether bin/kafka-run-class.sh puts a file in libs on the class path.
func IsLoaded(name string) bool {
	return !strings.HasPrefix(name, ".") && !notOnClassPath.MatchString(name)
}

// multiReleasePrefix matches the version prefix in a multi-release jar (JEP 238).
var multiReleasePrefix = regexp.MustCompile(`^META-INF/versions/\d+/`)

// isClass reports whether entry is a class that can shadow one in another jar.
func isClass(entry string) bool {
	if !strings.HasSuffix(entry, ".class") || strings.HasPrefix(entry, "META-INF/") {
		return false
	}
	base := path.Base(entry)
	return base != "module-info.class" && base != "package-info.class"
}

// filesWith returns the files that contain any of the classes.
func (h *Home) filesWith(classes ...string) []libFile {
	return lo.Filter(h.files, func(f libFile, _ int) bool {
		return slices.ContainsFunc(classes, func(class string) bool { return f.classes[class] })
	})
}

// file returns the named file in libs, or nil.
func (h *Home) file(name string) *libFile {
	i := slices.IndexFunc(h.files, func(f libFile) bool { return f.name == name })
	if i < 0 {
		return nil
	}
	return &h.files[i]
}

func fileNames(files []libFile) string {
	return strings.Join(lo.Map(files, func(f libFile, _ int) string { return f.name }), ", ")
}

// coreJar matches the name of the core jar. It captures the Scala version, and the Kafka version with any vendor
// suffix.
var coreJar = regexp.MustCompile(`^kafka_(\d+\.\d+)-(\d+\.\d+\.\d+\S*?)\.jar$`)

// Marker classes identify a module regardless of its file name.
const (
	coreClass     = "kafka/cluster/Partition.class"
	metadataClass = "org/apache/kafka/controller/ReplicationControlManager.class"
)

// release parses the Kafka and Scala versions from the core jar's name.
func (h *Home) release() (version, scala string) {
	for _, f := range h.filesWith(coreClass) {
		if m := coreJar.FindStringSubmatch(f.name); m != nil {
			return m[2], m[1]
		}
	}
	return "", ""
}

func refusef(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}
