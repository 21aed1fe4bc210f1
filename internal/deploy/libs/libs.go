// Package libs plans the changes to the jars in a base, which is the image or tarball to be patched. It checks that the
// base is compatible with the patched jars, replaces third-party libraries, checks native code for arm64, and
// identifies every jar for the SBOM. Packages image and archive write the planned changes.
package libs

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
)

// Options holds the settings that are common to images and tarballs.
type Options struct {
	// Libraries lists the jars that replace libraries of the base, or are added to it.
	Libraries []Library
	// Families are rules that upgrade a whole Maven group. Download fetches the jars that these rules need.
	Families []Family
	Download Downloader
	// Licenses returns the license names that the POM of a downloaded jar declares or inherits. It is required if
	// Download is used.
	Licenses func(context.Context, bundle.Coordinates) ([]string, error)
	// AllowDowngrade accepts a replacement that is older than the library in the base.
	AllowDowngrade bool
	// ARM64Exceptions are patterns of [path.Match] for the names of jars that may fail the arm64 check.
	ARM64Exceptions []string
	// Catalog maps the digests of jars to their Maven coordinates. NewPlan adds the bundle's own dependencies to it.
	Catalog bundle.Catalog
	// Published holds the digests that [Base.Verify] compares the jars with.
	Published host.Published
	// VEX, if not nil, describes the CVEs that the backports fix.
	VEX VEX
}

// Base holds the files of an image or tarball.
type Base struct {
	Tree tartree.Tree
	// Files maps paths in Tree to local copies. It includes the regular files below Dirs, all other jars, and each
	// [LicenseFile].
	Files map[string]string
	// Dirs are the directories to patch, with links resolved.
	Dirs []string
	// Homes are the directories whose jars must pass the arm64 check. Nil means all jars.
	Homes []string
	// Env lists the environment variables of an image, as NAME=VALUE.
	Env []string
	// Root is the prefix for paths in messages and results. It is "/" for an image, and empty for a tarball.
	Root string
	// Temp is a scratch directory on the file system of Files. It must outlive the Plan.
	Temp string
}

// Change is a jar to write. Paths are keys of [Base.Tree].
type Change struct {
	Path string
	// Old is the path of the replaced jar, whose owner and mode the new jar inherits. If Old differs from Path, the caller
	// must remove Old. It is empty for an added library.
	Old string
	// File is the local file with the content.
	File string
	// Before and After are hex SHA-256 digests.
	Before string
	After  string
}

// Plan lists the changes to a base.
type Plan struct {
	// Kafka lists the patched Kafka jars. Libraries lists the replaced and added libraries.
	Kafka     []Change
	Libraries []Change
	Report

	base    Base
	options Options
	// files maps the path of each jar in the result, including links, to a local file with its content.
	files map[string]string
	// newLibraries has the new jar of each element of Replacements.
	newLibraries []contents
	// swaps pairs each replaced jar with its replacement.
	swaps []swap
	// lostARM64 and lostAMD64 map the path of a replacement to an error if the old jar had native code for that
	// architecture and the replacement does not.
	lostARM64 map[string]error
	lostAMD64 map[string]error
}

// Report is the part of a result that images and tarballs share. Paths begin with [Base.Root].
type Report struct {
	Replacements []bundle.Replacement `json:"libraries,omitempty"`
	// Obsolete lists the library rules that are no longer needed, because the base has that version or a newer one.
	Obsolete []string `json:"obsolete,omitempty"`
	// ARM64 lists the jars whose native libraries passed the arm64 check. Excepted lists the jars that failed it, but are
	// allowed by [Options.ARM64Exceptions].
	ARM64    []string `json:"arm64"`
	Excepted []string `json:"arm64Exceptions,omitempty"`
	// Unidentified lists the jars that have no package URL in the SBOM, so that scanners skip them.
	Unidentified []string `json:"unidentified,omitempty"`
	// Unlicensed lists the bom-refs of the components that have no license in the SBOM. The caller sets it when it
	// generates the SBOM.
	Unlicensed []string `json:"unlicensed,omitempty"`
	// Warnings describe what could not be checked, or may affect a broker at run time.
	Warnings []string `json:"warnings,omitempty"`
}

// IsJar reports whether name has the extension .jar, in any case.
func IsJar(name string) bool { return strings.EqualFold(path.Ext(name), ".jar") }

// NewPlan plans the changes to base. It checks that base contains the unpatched jars that b was built for, that each
// replacement library matches a jar of the base, and that all classes still link. A failed check is an
// [errkind.Refused] error, which wraps [host.ErrPatched] if the base is already patched.
func NewPlan(ctx context.Context, base Base, b *bundle.Bundle, options Options) (*Plan, error) {
	options.Catalog = options.Catalog.With(b)
	p := &Plan{
		base:      base,
		options:   options,
		files:     map[string]string{},
		lostARM64: map[string]error{},
		lostAMD64: map[string]error{},
	}

	for name, file := range base.Files {
		if IsJar(name) {
			p.files[name] = file
		}
	}

	var classPaths []classPath
	for _, dir := range base.Dirs {
		jars, err := p.patch(dir, b)
		if err != nil {
			return nil, err
		}
		classPaths = append(classPaths, jars)
	}

	p.addLinks()
	if err := p.replaceLibraries(ctx, classPaths); err != nil {
		return p, err
	}
	return p, p.readLegal()
}

// readLegal sets [bundle.Replacement.Legal].
func (p *Plan) readLegal() error {
	for i, library := range p.newLibraries {
		err := jar.Inspect(library.file, func(j jar.Reader) (err error) {
			p.Replacements[i].Legal, err = bundle.ReadLegal(library.Library, j)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", library.name, err)
		}
	}
	return nil
}

// addLinks adds the jars that are links to p.files. A symbolic link to a patched jar gets the patched content, whereas
// a hard link keeps the original content.
func (p *Plan) addLinks() {
	symlinks := p.base.Tree.Symlinks()
	for name := range p.base.Tree {
		if !IsJar(name) || p.files[name] != "" {
			continue
		}
		if file := cmp.Or(p.files[symlinks.Resolve(name)], p.base.Files[p.base.Tree.Resolve(name)]); file != "" {
			p.files[name] = file
		}
	}
}

// isInHome reports whether a jar belongs to Kafka, and not to the JDK or another application of an image.
func (p *Plan) isInHome(name string) bool {
	return p.base.Homes == nil || slices.ContainsFunc(p.base.Homes, func(home string) bool {
		return home == "." || strings.HasPrefix(name, home+"/")
	})
}

// classPath lists the paths of the jars that a broker loads from one directory.
type classPath []string

// Home creates a temporary Kafka home below b.Temp, and fills its libs directory with the files of dir. It returns the
// path of the home, and the names of the files relative to libs.
func (b Base) Home(dir string) (home string, names []string, err error) {
	sources, err := b.Tree.Files(dir)
	if err != nil {
		return "", nil, err
	}

	if home, err = os.MkdirTemp(b.Temp, "home"); err != nil {
		return "", nil, err
	}
	if err := os.Mkdir(filepath.Join(home, "libs"), 0o700); err != nil {
		return "", nil, err
	}

	for name, source := range sources {
		file := filepath.Join(home, "libs", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return "", nil, err
		}
		if err := os.Link(b.Files[source], file); err != nil {
			return "", nil, err
		}
	}
	return home, lo.Keys(sources), nil
}

// patch plans the patched jars of one directory.
func (p *Plan) patch(dir string, b *bundle.Bundle) (classPath, error) {
	home, all, err := p.base.Home(dir)
	if err != nil {
		return nil, err
	}

	local := filepath.Join(home, "libs")
	for _, name := range all {
		if IsJar(name) {
			p.files[path.Join(dir, name)] = filepath.Join(local, name)
		}
	}

	jars, names, err := host.CheckCompatible(home, p.base.Root+dir, b)
	if err != nil {
		return nil, err
	}
	var loaded classPath
	for _, name := range names {
		loaded = append(loaded, path.Join(dir, name))
		p.files[path.Join(dir, name)] = filepath.Join(local, name) // a JVM loads it whatever its extension
	}
	for _, j := range jars {
		name := path.Join(dir, j.Name)
		file := filepath.Join(home, j.Name)
		if err := os.WriteFile(file, b.Files[j.Name], 0o600); err != nil {
			return nil, err
		}
		p.Kafka = append(p.Kafka, Change{Path: name, Old: name, File: file, Before: j.Before, After: j.After})
		p.files[name] = file
	}
	return loaded, nil
}

// Header returns the tar header for a changed jar: the owner and mode of the old jar, and a later modification time.
// The time must change because the JVM's CDS archives and rsync detect changes only by size and time.
func (p *Plan) Header(c Change) tar.Header {
	model := c.Old
	if model == "" {
		model = p.Kafka[0].Old // an added library gets the same owner and mode as Kafka's jars
	}

	h := *p.base.Tree[p.base.Tree.Resolve(model)]
	h.ModTime = h.ModTime.Add(time.Second)
	return h
}

// Overwrite records that the caller replaced the jar at name with the local file, in addition to the planned changes.
func (p *Plan) Overwrite(name, file string) {
	for other := range p.files {
		if p.base.Tree.Resolve(other) == name {
			p.files[other] = file
		}
	}
}

// CheckARM64 runs [bundle.CheckJarARM64] on the jars in [Base.Homes]. It also checks that each replacement contains
// arm64 code if the old jar did. A failure is an [errkind.Refused] error, unless the jar matches
// [Options.ARM64Exceptions].
func (p *Plan) CheckARM64() error {
	p.ARM64 = []string{}
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(p.files)) {
		if !p.isInHome(name) {
			continue
		}

		file := path.Base(name)
		natives, err := bundle.CheckJarARM64(p.files[name])
		err = cmp.Or(err, p.lostARM64[name])
		isExcepted := slices.ContainsFunc(p.options.ARM64Exceptions, func(pattern string) bool {
			matches, _ := path.Match(pattern, file) // a malformed pattern matches nothing
			return matches
		})

		switch {
		case err != nil && isExcepted:
			p.Excepted = append(p.Excepted, p.base.Root+name)
		case err != nil:
			err = errkind.Refused.Errorf("%s fails the arm64 check: %s",
				p.base.Root+name, strings.ReplaceAll(err.Error(), p.files[name], file))
			problems = append(problems, errkind.WithRemedies(err, replaceLibrary, exceptFromARM64(file)))
		case slices.ContainsFunc(natives, jar.Native.ARM64):
			p.ARM64 = append(p.ARM64, p.base.Root+name)
		}
	}
	return errors.Join(problems...)
}

// CheckAMD64 returns an [errkind.Refused] error if a replacement contains native code, but lacks the x86-64 code that
// the old jar had.
func (p *Plan) CheckAMD64() error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(p.lostAMD64)) {
		err := errkind.Refused.Errorf("%s%s: %w; choose a build for all platforms", p.base.Root, name, p.lostAMD64[name])
		problems = append(problems, errkind.WithRemedies(err, onlyARM64))
	}
	return errors.Join(problems...)
}

// Inventory identifies every jar of the result, sorted by path.
func (p *Plan) Inventory() ([]bundle.Library, error) {
	hints, err := p.hints()
	if err != nil {
		return nil, err
	}

	var jars []bundle.Library
	for _, name := range slices.Sorted(maps.Keys(p.files)) {
		l, err := p.identify(name, p.files[name])
		if err != nil {
			return nil, err
		}

		if target := p.base.Tree.Resolve(name); l.Evidence == "" && target != name && p.base.Tree[name] != nil {
			// The name of a link often has no version number, so try the name of its target.
			if l, err = p.identify(target, p.files[name]); err != nil {
				return nil, err
			}
			l.Path = p.base.Root + name
		}

		_ = jar.Inspect(p.files[name], func(j jar.Reader) error { // an unreadable jar is reported as unidentified
			hints.Complete(&l, j)
			return nil
		})

		if library, ok := lo.Find(p.options.Libraries, func(r Library) bool { return r.Coordinates == l.Coordinates }); ok {
			l.ResolvedLicenses = library.Licenses
		}

		l.Natives, _ = jar.Natives(p.files[name]) // CheckARM64 reports unreadable jars
		p.warnAboutCopies(name, l)
		jars = append(jars, l)
	}
	p.Unidentified = lo.FilterMap(jars, func(l bundle.Library, _ int) (string, bool) {
		return l.Path, l.Evidence == "" && !bundle.IsPartOfJDK(l.Path)
	})
	return jars, nil
}

// MaxTextBytes limits the size of a text file of a base, such as its NOTICE.
const MaxTextBytes = 16 << 20

// LicenseFile returns the path of the LICENSE that belongs to a directory of jars.
func LicenseFile(dir string) string { return path.Join(path.Dir(dir), "LICENSE") }

func (p *Plan) hints() (bundle.MetadataHints, error) {
	hints := bundle.NewMetadataHints()
	for _, file := range p.files {
		_ = jar.Inspect(file, hints.AddDependencies) // an unreadable jar provides no hints
	}

	for _, dir := range p.base.Dirs {
		file, exists := p.base.Files[p.base.Tree.Resolve(LicenseFile(dir))]
		if !exists {
			continue
		}

		text, err := os.ReadFile(file)
		if err != nil {
			return hints, err
		}
		hints.AddLicenseFile(string(text))
	}
	return hints, nil
}

// identify describes the local jar file, whose path in the result is name. An invalid jar gets only a digest.
func (p *Plan) identify(name, file string) (bundle.Library, error) {
	l := bundle.Library{Path: p.base.Root + name}
	in, err := os.Open(file)
	if err != nil {
		return l, err
	}
	defer in.Close()

	sum := sha256.New()
	if _, err := io.Copy(sum, in); err != nil {
		return l, err
	}

	l.SHA256 = fmt.Sprintf("%x", sum.Sum(nil))
	if j, err := jar.NewReader(in); err == nil {
		_ = p.options.Catalog.Identify(&l, j) // on error, the jar is reported as unidentified
	}
	return l, nil
}
