package libs

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/linkage"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
)

// Library is a third-party jar that replaces a jar in the base image or tarball, or is added to it.
type Library struct {
	// File is its local path.
	File string
	// Coordinates is set only if the jar was downloaded from Maven.
	Coordinates bundle.Coordinates
	// Licenses is the result of [Options.Licenses] for Coordinates.
	Licenses []string
	// SHA256 is the expected digest in lowercase hex. Empty skips the check.
	SHA256 string
	// Rule is the flag value or recipe entry that requested the library. Replaces is the artifact ID of the old jar, if
	// the rule specifies it.
	Rule, Replaces string
	// Add means that the library is new, and must not match a jar of the base.
	Add bool
}

// isFor reports whether the library is meant to replace an artifact.
func (l Library) isFor(artifact string) bool {
	named, _ := bundle.SplitJarName(l.name())
	return !l.Add && artifact == cmp.Or(l.Replaces, l.Coordinates.Artifact, named)
}

// name returns the file name that l gets in the result.
func (l Library) name() string {
	if l.Coordinates.Artifact != "" {
		return l.Coordinates.File()
	}
	return filepath.Base(l.File)
}

// contents is an identified jar with its classes.
type contents struct {
	bundle.Library
	// name is the path without Base.Root, and file the local copy.
	name    string
	file    string
	classes map[string]bool
	// request is the user's request for this jar. It is zero for a jar of the base.
	request Library
}

func (p *Plan) read(name, file string) (contents, error) {
	l, err := p.identify(name, file)
	if err != nil {
		return contents{}, err
	}
	c := contents{Library: l, name: name, file: file}
	err = jar.Inspect(file, func(j jar.Reader) error {
		c.classes = map[string]bool{}
		for _, class := range linkage.Classes(j) {
			c.classes[class] = true
		}
		return nil
	})
	return c, err
}

// artifact returns the artifact id and classifier, which stay the same when a library moves to another group.
func (c contents) artifact() string {
	if c.Evidence != "" {
		return c.Coordinates.Artifact + ":" + c.Coordinates.Classifier
	}
	id, _ := bundle.SplitJarName(path.Base(c.name))
	return id + ":"
}

// shared counts the classes that are in both jars.
func (c contents) shared(other contents) int {
	return lo.CountBy(lo.Keys(c.classes), func(class string) bool { return other.classes[class] })
}

// hasOtherCode reports whether c contains a class outside the namespaces of library. A namespace is the first two
// elements of a package name, such as org/yaml.
func (c contents) hasOtherCode(library contents) bool {
	namespaces := func(of contents) []string {
		return lo.Uniq(lo.Map(lo.Keys(of.classes), func(class string, _ int) string {
			parts := strings.Split(path.Dir(class), "/")
			return path.Join(parts[:min(len(parts), 2)]...)
		}))
	}
	return !lo.Every(namespaces(library), namespaces(c))
}

// replaceLibraries plans the replacements in each class path. Each replacement must match a jar in at least one class
// path.
func (p *Plan) replaceLibraries(ctx context.Context, classPaths []classPath) error {
	if len(p.options.Families) > 0 {
		members, err := p.expandFamilies(ctx, classPaths)
		if err != nil {
			return err
		}
		p.options.Libraries = slices.Concat(p.options.Libraries, members)
	}

	if len(p.options.Libraries) == 0 {
		return nil
	}
	libraries, err := p.loadLibraries()
	if err != nil {
		return err
	}
	for _, jars := range classPaths {
		if err := p.replaceIn(ctx, jars, libraries); err != nil {
			return err
		}
	}
	for _, library := range libraries {
		if slices.ContainsFunc(p.Libraries, func(c Change) bool { return c.File == library.file }) {
			continue
		}

		isLibrary := func(c bundle.Coordinates) bool { return library.request.isFor(c.Artifact) }
		if err := p.refuseShaded(library.name, classPaths, isLibrary); err != nil {
			return err
		}
		err := errkind.Refused.Errorf("%s matches no jar in %s%s: no jar is another version of it or contains mostly the "+
			"same classes. Check the artifact id", library.name, p.base.Root, strings.Join(p.base.Dirs, ", "+p.base.Root))
		return errkind.WithRemedies(err, addLibrary)
	}
	return p.checkLinks()
}

// refuseShaded is called for a rule that matches no jar. If the requested library is shaded into another jar, it
// returns an error that says so. Otherwise it returns nil.
func (p *Plan) refuseShaded(rule string, classPaths []classPath, matches func(bundle.Coordinates) bool) error {
	for _, name := range slices.Concat(classPaths...) {
		file, isKept := p.files[name]
		if !isKept {
			continue
		}

		l, err := p.identify(name, file)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(l.Embedded, matches); i >= 0 {
			return errkind.Refused.Errorf("%s: %s is shaded into %s, so it cannot be replaced separately; "+
				"remove the rule", rule, l.Embedded[i].Artifact, l.Path)
		}
	}
	return nil
}

// CheckLibraries runs the checks of [NewPlan] that need no base, so that a caller can fail early. A file that is not a
// usable jar is an [errkind.Invalid] error, and a wrong digest is [errkind.Integrity].
func CheckLibraries(libraries []Library) error {
	if len(libraries) == 0 {
		return nil
	}

	temp, err := os.MkdirTemp("", "observer-patch-libraries-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	p := Plan{base: Base{Temp: temp}, options: Options{Libraries: libraries, Catalog: bundle.Catalog{}}}
	_, err = p.loadLibraries()
	return err
}

func (p *Plan) loadLibraries() ([]contents, error) {
	var libraries []contents
	for _, l := range p.options.Libraries {
		library, err := p.load(l)
		if err != nil {
			return nil, fmt.Errorf("library %s: %w", l.name(), err)
		}
		if slices.ContainsFunc(libraries, func(other contents) bool { return other.name == library.name }) {
			return nil, errkind.Invalid.Errorf("two libraries are named %s; pass one, or rename the other", library.name)
		}
		library.request = l
		libraries = append(libraries, library)
	}
	return libraries, nil
}

// load copies a library to a temporary file and validates the copy, so that it cannot change after it is checked.
func (p *Plan) load(l Library) (contents, error) {
	if name := l.name(); path.Ext(name) != ".jar" || !host.IsLoaded(name) {
		return contents{}, errkind.Invalid.Errorf("Kafka's scripts would not put a file of that name on the class path")
	}

	in, err := safefs.OpenFollowing(l.File)
	if err != nil {
		return contents{}, errkind.Invalid.Wrap(err)
	}
	defer in.Close()

	dir, err := os.MkdirTemp(p.base.Temp, "library")
	if err != nil {
		return contents{}, err
	}

	out, err := os.Create(filepath.Join(dir, l.name()))
	if err != nil {
		return contents{}, err
	}

	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Close()); err != nil {
		return contents{}, err
	}

	c, err := p.read(l.name(), out.Name())
	if invalid, ok := errors.AsType[*jar.FormatError](err); ok {
		return contents{}, errkind.Invalid.Errorf("it is not a valid jar: %w", invalid.Err)
	}
	if err != nil {
		return contents{}, err
	}
	if l.SHA256 != "" && l.SHA256 != c.SHA256 {
		return contents{}, errkind.Integrity.Errorf("expected SHA-256 %s, found %s; find out who changed it",
			l.SHA256, c.SHA256)
	}

	if l.Coordinates.Artifact == "" {
		return c, nil
	}

	p.options.Catalog[c.SHA256] = l.Coordinates
	return p.read(c.name, c.file)
}

// replaceIn plans the replacements in one class path. They are checked together, because the modules of a project such
// as Jetty link correctly only if they all have the same version.
func (p *Plan) replaceIn(ctx context.Context, names classPath, libraries []contents) error {
	var jars []contents
	for _, name := range names {
		c, err := p.read(name, p.files[name])
		if err != nil {
			return err
		}
		jars = append(jars, c)
	}

	var exchange linkage.Exchange
	var added []contents
	replacedBy := map[string]string{}
	earlier := len(p.swaps)
	for _, library := range libraries {
		matches, err := match(library, jars)
		if err != nil {
			return err
		}
		switch {
		case library.request.Add && len(matches) > 0:
			return errkind.Refused.Errorf("cannot add %s, because the base has %s; replace that library instead",
				library.name, matches[0].Path)
		case library.request.Add:
			p.recordAddition(path.Dir(names[0]), library)
		case len(matches) == 0:
			continue
		}

		for _, old := range matches {
			if other, taken := replacedBy[old.name]; taken {
				return errkind.Invalid.Errorf("both %s and %s would replace %s; pass one", other, library.name, old.Path)
			}
			if err := p.checkRequest(old, library); err != nil {
				return err
			}

			replacedBy[old.name] = library.name
			exchange.Removed = append(exchange.Removed, old.file)
			p.record(old, library)
			p.compareNatives(old, library)
		}

		exchange.Added = append(exchange.Added, library.file)
		added = append(added, library)
	}

	if len(added) == 0 {
		return nil
	}

	removed, kept := lo.FilterReject(jars, func(c contents, _ int) bool { return replacedBy[c.name] != "" })
	if err := checkOverlap(kept, removed, added); err != nil {
		return err
	}

	p.warnAboutShadows(kept, added)
	for _, s := range p.swaps[earlier:] {
		p.warnAboutVersions(s, kept)
	}

	exchange.Kept = lo.Map(kept, func(c contents, _ int) string { return c.file })
	return p.checkLinkage(ctx, exchange)
}

// match returns the jars that library replaces, which are all versions of the same artifact, in any Maven group. If no
// such jar exists, match returns the jar that shares more than half of its classes with library. An equal artifact ID
// alone does not make a match, because Kafka 3 ships two unrelated jars named metrics-core.
func match(library contents, jars []contents) ([]contents, error) {
	matches := lo.Filter(jars, func(old contents, _ int) bool {
		sameGroup := old.Evidence != "" && old.Coordinates.Group == library.Coordinates.Group
		related := old.shared(library) > 0 || sameGroup
		if len(library.classes) == 0 { // an empty relocation stub must not replace a jar that contains code
			related = len(old.classes) == 0
		}
		return old.artifact() == library.artifact() && related
	})

	if len(matches) == 0 {
		matches = lo.Filter(jars, func(old contents, _ int) bool { return 2*old.shared(library) > len(old.classes) })
		// A plugin may consist mostly of a shaded library. Replacing such a jar would delete the plugin's own code.
		matches = lo.Reject(matches, func(old contents, _ int) bool {
			return old.Coordinates.Group != bundle.KafkaGroup && old.hasOtherCode(library)
		})
		if len(matches) > 1 {
			return nil, errkind.Refused.Errorf("%s contains the classes of both %s and %s; pass one library for each",
				library.name, matches[0].Path, matches[1].Path)
		}
	}

	for _, old := range matches {
		if old.Coordinates.Group == bundle.KafkaGroup {
			return nil, errkind.Refused.Errorf("%s would replace %s, which is part of Kafka and not a library; "+
				"change it with 'observer-patch apply --with-patch'", library.name, old.Path)
		}
	}
	return matches, nil
}

// record adds the replacement of old with library to the plan.
func (p *Plan) record(old, library contents) {
	name := path.Join(path.Dir(old.name), library.name)
	library.Path = p.base.Root + name
	change := Change{Path: name, Old: old.name, File: library.file, Before: old.SHA256, After: library.SHA256}
	p.Libraries = append(p.Libraries, change)
	p.Replacements = append(p.Replacements, bundle.Replacement{Old: old.Resource(), New: library.Resource()})
	p.newLibraries = append(p.newLibraries, library)
	p.swaps = append(p.swaps, swap{old: old, library: library})
	delete(p.files, old.name)
	p.files[name] = library.file
}

// recordAddition adds library to the plan as a new jar in dir.
func (p *Plan) recordAddition(dir string, library contents) {
	name := path.Join(dir, library.name)
	library.Path = p.base.Root + name
	p.Libraries = append(p.Libraries, Change{Path: name, File: library.file, After: library.SHA256})
	p.Replacements = append(p.Replacements, bundle.Replacement{New: library.Resource()})
	p.newLibraries = append(p.newLibraries, library)
	p.files[name] = library.file
}

// compareNatives records the platforms for which old has native code and library has none. Without this comparison, a
// jar built only for macOS would pass the arm64 check as if it needed no native code.
func (p *Plan) compareNatives(old, library contents) {
	name := path.Join(path.Dir(old.name), library.name)
	before, _ := jar.Natives(old.file) // an unreadable jar is treated as having no native code
	after, _ := jar.Natives(library.file)
	isLost := func(isFor func(jar.Native) bool) bool {
		return slices.ContainsFunc(before, isFor) && !slices.ContainsFunc(after, isFor)
	}

	if isLost(jar.Native.ARM64) {
		p.lostARM64[name] = fmt.Errorf("unlike %s, it has no library for Linux on aarch64", path.Base(old.name))
	}

	if isLost(jar.Native.AMD64) {
		lost := fmt.Errorf("unlike %s, it has no library for Linux on x86-64", path.Base(old.name))
		p.warnf("%s: %v", library.name, lost)
		if len(after) > 0 { // a jar without any native code may be a pure Java implementation
			p.lostAMD64[name] = lost
		}
	}
}

// warnAboutShadows warns about jars that contain their own copy of a new library's classes. It compares class names,
// because few jars declare what they embed.
func (p *Plan) warnAboutShadows(kept, added []contents) {
	for _, library := range added {
		for _, other := range kept {
			if library.shared(other) > 0 {
				p.warnf("%s also contains classes of %s, and a broker may load those instead", other.Path, library.name)
			}
		}
	}
}

// checkOverlap refuses a library that adds a second copy of a class, because class path order would then decide which
// copy is loaded.
func checkOverlap(kept, removed, added []contents) error {
	for i, library := range added {
		for _, class := range slices.Sorted(maps.Keys(library.classes)) {
			has := func(c contents) bool { return c.classes[class] }
			other, found := lo.Find(slices.Concat(kept, added[:i]), has)
			if found && !slices.ContainsFunc(removed, has) {
				return errkind.Refused.Errorf("%s contains the class %s, which is also in %s; class path order would "+
					"decide which one is loaded. Replace that jar as well, or use a library without it",
					library.name, class, other.name)
			}
		}
	}
	return nil
}

// optionalPackages maps the artifact ID of a library to packages that it references but does not need. It suppresses
// the missing-package warning for libraries that our documentation recommends and that we have tested.
var optionalPackages = map[string][]string{
	"jmx_prometheus_javaagent": {
		"io.opentelemetry.api.trace",
		"io.opentelemetry.javaagent.shaded.io.opentelemetry.api.trace",
	},
}

func (p *Plan) checkLinkage(ctx context.Context, exchange linkage.Exchange) error {
	names := strings.Join(lo.Map(exchange.Added, func(file string, _ int) string { return filepath.Base(file) }), ", ")
	report, err := linkage.Check(ctx, exchange)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return errkind.Refused.Errorf("cannot check the linkage of %s: %w", names, err)
	}

	if len(report.Problems) > 0 {
		const limit = 8
		causes := lo.UniqBy(report.Problems, func(p linkage.Problem) linkage.Cause { return p.Cause })
		lines := lo.Map(causes[:min(len(causes), limit)], func(p linkage.Problem, _ int) string { return p.String() })
		if len(causes) > limit {
			lines = append(lines, fmt.Sprintf("and %d more", len(causes)-limit))
		}
		return errkind.Refused.Errorf("with %s, these classes would not link:\n  %s\nChoose a compatible version, or "+
			"replace the jars that belong together in the same command", names, strings.Join(lines, "\n  "))
	}

	for _, file := range exchange.Added {
		artifact, _ := bundle.SplitJarName(filepath.Base(file))
		report.Absent = lo.Without(report.Absent, optionalPackages[artifact]...)
	}
	if len(report.Absent) > 0 {
		p.warnf("%s: the packages %s are now referenced, but are not on the class path; make sure that they are optional",
			names, strings.Join(report.Absent, ", "))
	}
	if len(report.Unreadable) > 0 {
		p.warnf("unreadable classes of %s were not checked against %s", strings.Join(report.Unreadable, ", "), names)
	}
	if report.JavaAfter > report.JavaBefore {
		p.warnf("with %s the jars need Java %d instead of %d", names, report.JavaAfter, report.JavaBefore)
	}
	return nil
}

// checkLinks refuses replacements that would overwrite another file, or leave a link dangling.
func (p *Plan) checkLinks() error {
	tree := p.base.Tree
	removed := map[string]bool{}
	for _, s := range p.swaps {
		removed[s.old.name] = true
	}

	for _, c := range p.Libraries {
		if tree[c.Path] != nil && !removed[c.Path] {
			return errkind.Refused.Errorf("%s exists, and is not the jar to be replaced; rename the library",
				p.base.Root+c.Path)
		}
	}

	// Remove the replaced jars from a copy of the tree, so that Resolve stops at a replaced jar even if that jar is itself
	// a link.
	rest := maps.Clone(tree)
	for name := range removed {
		delete(rest, name)
	}
	for _, name := range slices.Sorted(maps.Keys(rest)) {
		isLink := rest[name].Typeflag == tar.TypeLink || rest[name].Typeflag == tar.TypeSymlink
		if isLink && removed[rest.Resolve(name)] {
			return errkind.Refused.Errorf("%s is a link to %s, which is to be replaced; remove the link from the base",
				p.base.Root+name, p.base.Root+rest.Resolve(name))
		}
	}
	return nil
}

func (p *Plan) warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(p.Warnings, warning) {
		p.Warnings = append(p.Warnings, warning)
	}
}
