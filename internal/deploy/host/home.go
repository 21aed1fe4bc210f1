// Package host puts the patched jars of a bundle into a Kafka home, restores the stock jars, and examines homes.
//
// The stock jars are kept in libs/.observer-patch, as hard links. There is no other record of an installation: a jar that
// is patched and has its stock jar there was installed. Each jar is replaced by one rename, so that it is always whole.
package host

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/safefs"
)

// Home is an open Kafka home.
type Home struct {
	// Dir is the home and Libs its directory libs, both without symbolic links.
	Dir, Libs string
	// root keeps every access inside the home, and in this directory even if its path leads elsewhere by now.
	root *os.Root
	// files are those in libs that a class path may contain, sorted by name.
	files []file
}

// file is a jar in libs, or a copy of one under another name.
type file struct {
	name    string
	patch   *Patch // nil for a jar that is not patched
	link    bool   // a symbolic link
	damaged error  // why a jar cannot be read
	classes map[string]bool
}

// Open opens a Kafka home: the directory with bin, config and libs.
func Open(dir string) (*Home, error) {
	home, err := filepath.Abs(dir)
	if err == nil {
		home, err = filepath.EvalSymlinks(home)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errkind.Invalid.Errorf("there is no directory %s; expected a Kafka home: the directory with "+
			"bin, config and libs", dir)
	}
	if err != nil {
		return nil, err
	}
	libs, err := filepath.EvalSymlinks(filepath.Join(home, "libs"))
	if err != nil {
		hint := "expected the directory with bin, config and libs"
		if info, err := os.Stat(filepath.Join(filepath.Dir(home), "libs")); err == nil && info.IsDir() {
			hint = "did you mean " + filepath.Dir(home) + "?"
		}
		return nil, errkind.Invalid.Errorf("%s is not a Kafka home: it has no directory libs; %s", dir, hint)
	}
	if rel, err := filepath.Rel(home, libs); err != nil || !filepath.IsLocal(rel) {
		return nil, refused("%s/libs is a link to %s, outside the Kafka home; other homes may use that directory, too",
			home, libs)
	}
	root, err := os.OpenRoot(home)
	if err != nil {
		return nil, err
	}
	return &Home{Dir: home, Libs: libs, root: root}, nil
}

// Close closes the home.
func (h *Home) Close() error { return h.root.Close() }

// scan reads which classes are in the jars of libs.
func (h *Home) scan() error {
	entries, err := safefs.ReadDir(h.root, "libs")
	if err != nil {
		return err
	}
	h.files = nil
	for _, e := range entries {
		if !onClassPath(e.Name()) {
			continue
		}
		f := file{name: e.Name(), link: e.Type()&fs.ModeSymlink != 0}
		if e.IsDir() {
			inside, err := safefs.ReadDir(h.root, inLibs(e.Name()))
			if len(inside) > 0 || err != nil {
				f.damaged = cmp.Or(err, errDirectory)
				h.files = append(h.files, f)
			}
			continue
		}
		f.damaged = h.read(&f)
		var invalid *jar.FormatError
		if errors.As(f.damaged, &invalid) {
			f.damaged = invalid.Err // without the path
		}
		isZip := invalid != nil && !errors.Is(f.damaged, jar.ErrNotZip)
		if errors.Is(f.damaged, fs.ErrNotExist) || f.damaged != nil && !isZip && !strings.HasSuffix(f.name, ".jar") {
			continue // a dangling link, or a text: a JVM ignores them
		}
		h.files = append(h.files, f)
	}
	return nil
}

// errDirectory is why a directory in libs counts as damaged: bin/kafka-run-class.sh puts it on the class path like a jar.
var errDirectory = errors.New("it is a directory, in which a JVM looks for classes")

func (h *Home) read(f *file) error {
	list := func(j *jar.Jar) error {
		f.classes = map[string]bool{}
		for _, name := range j.Names() {
			if name = versioned.ReplaceAllString(name, ""); isClass(name) {
				f.classes[name] = true
			}
		}
		if !j.Has(propertiesEntry) {
			return nil
		}
		text, err := j.Read(propertiesEntry)
		f.patch = parsePatch(string(text))
		return err
	}
	if !f.link {
		return h.openJar(inLibs(f.name), list)
	}
	// A class path may contain jars from elsewhere, such as an agent. They are only looked at.
	j, err := jar.Open(filepath.Join(h.Libs, f.name))
	if err != nil {
		return err
	}
	defer j.Close()
	return list(j)
}

// openJar opens a jar of the home while use runs.
func (h *Home) openJar(name string, use func(*jar.Jar) error) error {
	f, err := safefs.Open(h.root, name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	j, err := jar.New(f.Name(), f, info.Size())
	if err != nil {
		return err
	}
	return use(j)
}

func inLibs(name string) string { return "libs/" + name }

// notOnClassPath are the names that upstream's bin/kafka-run-class.sh leaves out of the class path.
var notOnClassPath = regexp.MustCompile(`(-(test|test-sources|src|scaladoc|javadoc)\.jar|jar.asc|connect-file.*\.jar)$`)

// onClassPath reports whether a file in libs can be on a class path: bin/kafka-run-class.sh takes every file whose name
// does not begin with a dot, jar or not; a JVM's wildcard (libs/*) takes names that end with .jar or .JAR, hidden or not.
func onClassPath(name string) bool {
	wildcard := strings.HasSuffix(name, ".jar") || strings.HasSuffix(name, ".JAR")
	return wildcard || !strings.HasPrefix(name, ".") && !notOnClassPath.MatchString(name)
}

// versioned is where a jar has classes for some versions of Java only. A JVM finds them there, too.
var versioned = regexp.MustCompile(`^META-INF/versions/\d+/`)

// isClass reports whether two jars with an entry of that name hide each other's on one class path.
func isClass(entry string) bool {
	base := entry[strings.LastIndexByte(entry, '/')+1:]
	return strings.HasSuffix(entry, ".class") && !strings.HasPrefix(entry, "META-INF/") &&
		base != "module-info.class" && base != "package-info.class"
}

// filesWith returns the files that have one of the classes.
func (h *Home) filesWith(classes ...string) []file {
	return slices.DeleteFunc(slices.Clone(h.files), func(f file) bool {
		return !slices.ContainsFunc(classes, func(c string) bool { return f.classes[c] })
	})
}

// file returns a file of libs by its name; nil when there is none.
func (h *Home) file(name string) *file {
	i := slices.IndexFunc(h.files, func(f file) bool { return f.name == name })
	if i < 0 {
		return nil
	}
	return &h.files[i]
}

func fileNames(files []file) string {
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = f.name
	}
	return strings.Join(names, ", ")
}

// coreJar is the name of the core jar: Scala version, release and whatever follows it.
var coreJar = regexp.MustCompile(`^kafka_(\d+\.\d+)-(\d+\.\d+\.\d+\S*?)\.jar$`)

// The classes by which a module's jar is recognized, whatever its name.
const (
	coreClass     = "kafka/cluster/Partition.class"
	metadataClass = "org/apache/kafka/controller/ReplicationControlManager.class"
)

// release returns the release and the Scala version in the name of the core jar.
func (h *Home) release() (version, scala string) {
	for _, f := range h.filesWith(coreClass) {
		if m := coreJar.FindStringSubmatch(f.name); m != nil {
			return m[2], m[1]
		}
	}
	return "", ""
}

func refused(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}
