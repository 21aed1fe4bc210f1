package libs

import (
	"archive/tar"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// Coverage describes the limits of a successful [Base.Verify]. It lists the files and settings of the image or tarball
// that could affect a broker, but that Verify could not check. They are reported to the user and are not errors,
// because legitimate images and tarballs also contain such files and settings.
type Coverage struct {
	// Unverified lists the files in Kafka's libs directory for which versions.lock has no digest, such as plugins.
	Unverified []string `json:"unverified"`
	// Rebuilt lists the Kafka jars that contain the same classes as the jars published to Maven, but are not
	// byte-identical to them. This is normal, because upstream builds the jars a second time for its tarball. Only the
	// classes in these jars were compared, and not the other entries.
	Rebuilt []string `json:"classesOnly,omitempty"`
	// Variables lists the environment variables that load code, such as a Java agent.
	Variables []string `json:"variables,omitempty"`
	// Archives lists the class data sharing archives, from which a JVM loads classes without reading the jars.
	Archives []string `json:"classArchives,omitempty"`
	// Copies lists the Kafka core jars outside the verified directories.
	Copies []string `json:"otherCopies,omitempty"`
}

// Warnings returns a warning for each entry of c.Variables and c.Archives. The other fields cause no warning, because
// they can be non-empty even for upstream's unmodified image and tarball.
func (c Coverage) Warnings() (warnings []string) {
	for _, name := range slices.Concat(c.Variables, c.Archives) {
		warnings = append(warnings, "the base's "+name+" can change what a broker runs, and is not checked; review it")
	}
	return warnings
}

// Verify checks that a broker started from the image or tarball b would load Kafka's classes only from the patched jars
// and the jars that upstream published. patched provides the expected patched jars. If patched is nil, the content of
// the patched jars in b is not checked.
//
// The verify command runs this check, and so does every build of an image or tarball before it writes its output. A
// failure is an [errkind.Integrity] error.
func (b Base) Verify(patched *bundle.Bundle, options Options) (Coverage, error) {
	published := options.Published
	published.Libraries = maps.Clone(published.Libraries)
	for _, library := range options.Libraries {
		// A library without Maven coordinates is a local file that the user supplied. It may have the name of a
		// published jar but different content, so do not compare it with the published digest.
		if library.Coordinates.Artifact == "" {
			delete(published.Libraries, library.name())
		}
	}

	var coverage Coverage
	for _, dir := range b.Dirs {
		home, _, err := b.Home(dir)
		if err != nil {
			return Coverage{}, err
		}
		verdict, err := host.Verify(home, b.Root+dir, patched, published)
		if err != nil {
			return Coverage{}, err
		}

		coverage.Rebuilt = append(coverage.Rebuilt, verdict.Rebuilt...)
		for _, entry := range b.Tree.Glob(dir, "*") {
			name := path.Base(entry)
			if err := b.checkClassPathEntry(entry, verdict.ClassPath[name]); err != nil {
				return Coverage{}, err
			}
			if !slices.Contains(verdict.Genuine, name) {
				coverage.Unverified = append(coverage.Unverified, name)
			}
		}
	}

	if err := b.checkHomes(); err != nil {
		return Coverage{}, err
	}
	if err := b.checkEnv(&coverage); err != nil {
		return Coverage{}, err
	}
	b.findOtherClasses(&coverage)
	return coverage, nil
}

// relativeURL matches a URL that is a plain path below the directory of its jar.
var relativeURL = regexp.MustCompile(`^\w[\w.+-]*(/\w[\w.+-]*)*/?$`)

// checkClassPathEntry returns an error if entry, a file in the libs directory, adds unchecked files to the class path.
//
// A jar can add paths to the class path through the Class-Path attribute of its manifest, or through a jar index
// (META-INF/INDEX.LIST). urls lists the paths that entry adds in these ways. A path is allowed if it is another jar in
// the same libs directory, which Verify checks anyway. A path that does not exist is also allowed, because many
// libraries declare such paths.
func (b Base) checkClassPathEntry(entry string, urls []string) error {
	if strings.Contains(entry, ":") {
		return errkind.Integrity.Errorf("the colon in %q adds another path to the class path; rename it", b.Root+entry)
	}
	if len(urls) == 0 {
		return nil
	}

	// If entry is a symbolic link, the JVM resolves the URLs relative to the link's target.
	dir := path.Dir(b.Tree.Symlinks().Resolve(entry))
	for _, url := range urls {
		url = strings.TrimPrefix(url, "./")
		first, _, _ := strings.Cut(url, "/")
		isChecked := dir == path.Dir(entry) && url == first && path.Ext(url) == ".jar"
		isHarmless := isChecked || len(b.Tree.Glob(dir, first)) == 0
		if !relativeURL.MatchString(url) || !isHarmless {
			return errkind.Integrity.Errorf("%s adds %q to the class path, which may shadow Kafka's classes; "+
				"remove that path from the jar's manifest or META-INF/INDEX.LIST", b.Root+entry, url)
		}
	}
	return nil
}

// scriptHomes returns the Kafka home of each start script, which is the parent of the script's directory.
func scriptHomes(files tartree.Tree) []string {
	homes := map[string]bool{}
	for name := range files {
		if script := path.Base(name); script == "kafka-server-start.sh" || script == "kafka-run-class.sh" {
			homes[path.Dir(path.Dir(name))] = true
		}
	}
	return slices.Sorted(maps.Keys(homes))
}

// KafkaHome returns the Kafka home whose start scripts load the jars in dir. If there is no such home, it returns the
// parent of dir.
func KafkaHome(files tartree.Tree, dir string) string {
	for _, home := range scriptHomes(files) {
		if files.Resolve(path.Join(home, "libs")) == dir {
			return home
		}
	}
	return path.Dir(dir)
}

// ScriptLibs returns the directories from which Kafka's start scripts load jars, sorted and with links resolved.
func ScriptLibs(files tartree.Tree) []string {
	dirs := map[string]bool{}
	for _, home := range scriptHomes(files) {
		for _, dir := range files.Glob(home, "libs") {
			dirs[files.Resolve(dir)] = true
		}
	}
	return slices.Sorted(maps.Keys(dirs))
}

// CoreJars returns the sorted absolute paths of the core jars of any Kafka version.
func CoreJars(files tartree.Tree) (cores []string) {
	for name := range files {
		if ok, _ := path.Match("kafka_2.*-*.jar", path.Base(name)); ok {
			cores = append(cores, "/"+name)
		}
	}
	slices.Sort(cores)
	return cores
}

// checkHomes returns an error if a start script could load jars from an unchecked directory: either the libs directory
// of a second Kafka home, or a build directory of a source tree.
func (b Base) checkHomes() error {
	for _, dir := range ScriptLibs(b.Tree) {
		if !slices.Contains(b.Dirs, dir) {
			err := errkind.Integrity.Errorf("a Kafka start script loads the jars in %s, which are not checked; "+
				"remove that Kafka home, or patch it too", b.Root+dir)
			return errkind.WithRemedies(err, SelectDirs)
		}
	}

	homes := scriptHomes(b.Tree)
	for _, dir := range b.Dirs {
		homes = append(homes, path.Dir(dir))
	}
	for _, home := range slices.Compact(homes) {
		for _, pattern := range []string{"*/build/*libs*/*", "*/*/build/*libs*/*"} {
			if err := b.checkAbsent(home, pattern); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkAbsent returns an error if a file below home matches pattern. It also refuses a link whose target exists only at
// run time, because the target could contain such a file.
func (b Base) checkAbsent(home, pattern string) error {
	if found := b.Tree.Glob(home, pattern); len(found) > 0 {
		return errkind.Integrity.Errorf("the start scripts may load %s before the jars in libs; remove it", b.Root+found[0])
	}

	// Skip the link check if Kafka is installed in the root directory of an image. The pattern would then match the
	// operating system's own links into /proc, such as /etc/mtab.
	if home == "." && b.Root != "" {
		return nil
	}
	for _, parent := range tartree.Parents(pattern) {
		for _, entry := range b.Tree.Glob(home, parent) {
			if err := b.Tree.CheckVisible(entry); err != nil {
				return err
			}
		}
	}
	return nil
}

// These patterns match environment variables, as NAME=VALUE, that the JVM, bin/kafka-run-class.sh, bash or the dynamic
// linker read. The classPath patterns match settings that change the class path. The code patterns match settings that
// load code in another way, such as a Java agent.
var (
	classPathVariable = regexp.MustCompile(`(?s)^(CLASSPATH|UPGRADE_KAFKA_STREAMS_TEST_VERSION)=.|^INCLUDE_TEST_JARS=true`)
	classPathOption   = regexp.MustCompile(
		`[=\s](-cp|-classpath|--class-path|-Djava\.class\.path|-Xbootclasspath|--patch-module|--(upgrade-)?module-path)\b`)

	codeVariable = regexp.MustCompile(`(?s)^(LD_PRELOAD|LD_AUDIT|BASH_ENV|BASH_FUNC_[^=]*)=.`)
	codeOption   = regexp.MustCompile(`[=\s](@|-p\s|-jar\s|-javaagent|-agent|-Xrun|-Djava\.system\.class\.loader|` +
		`-XX:(SharedArchiveFile|AOTCache|VMOptionsFile|Flags)=)`)
)

// checkEnv refuses an environment variable that puts other classes before Kafka's on the class path. It adds variables
// that load code in other ways to coverage.
func (b Base) checkEnv(coverage *Coverage) error {
	unquote := strings.NewReplacer(`"`, "", "'", "") // the JVM also strips quotes from its options
	for _, variable := range b.Env {
		name, value, _ := strings.Cut(variable, "=")
		options := unquote.Replace(variable)
		isLibsWildcard := slices.ContainsFunc(b.Dirs, func(dir string) bool { return value == "/"+dir+"/*" })
		switch {
		case name == "CLASSPATH" && isLibsWildcard: // allowed, because the jars in libs are verified
		case classPathVariable.MatchString(variable), classPathOption.MatchString(options):
			return errkind.Integrity.Errorf("the image sets %q, which can put other classes before Kafka's; "+
				"move those jars to libs, or set the variable when you start the container", variable)
		case codeVariable.MatchString(variable), codeOption.MatchString(options):
			coverage.Variables = append(coverage.Variables, name)
		}
	}
	return nil
}

// jdkArchive matches the class data archives that belong to a JDK (JEP 341).
var jdkArchive = regexp.MustCompile(`/lib/\w+/classes\w*\.jsa$`)

// findOtherClasses adds class archives and additional core jars to coverage. A broker loads these files only if a
// script or a JVM option refers to them.
func (b Base) findOtherClasses(coverage *Coverage) {
	for name, h := range b.Tree {
		isArchive := path.Ext(name) == ".jsa" || path.Ext(name) == ".aot"
		if isArchive && h.Typeflag != tar.TypeDir && !jdkArchive.MatchString(b.Tree.Resolve(name)) {
			coverage.Archives = append(coverage.Archives, b.Root+name)
		}
	}
	slices.Sort(coverage.Archives)

	for _, core := range CoreJars(b.Tree) {
		if name := core[1:]; !slices.Contains(b.Dirs, path.Dir(name)) {
			coverage.Copies = append(coverage.Copies, b.Root+name)
		}
	}
}
