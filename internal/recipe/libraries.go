package recipe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
)

// Libraries holds the settings for third-party jars. They apply to both images and tarballs.
type Libraries struct {
	// Replace lists the values of --replace-library.
	Replace LibraryRules `yaml:"libraries"`
	// Add lists the values of --add-library.
	Add []string `yaml:"add-libraries"`
	// AllowDowngrade accepts a replacement that is older than the library in the base image or tarball.
	AllowDowngrade bool `yaml:"allow-downgrade"`
	// ARM64Exceptions lists file name patterns for jars that are allowed to fail the arm64 check.
	ARM64Exceptions []string `yaml:"arm64-exceptions"`
}

// checkCovers refuses to package a bundle without the libraries that its recipe replaces.
func (l Libraries) checkCovers(b *bundle.Bundle) error {
	if b.Statement.Predicate.BuildDefinition.External.NeedsLibraries && len(l.Replace) == 0 {
		return errkind.Refused.Errorf("the recipe of %s also replaces libraries; pass its rules with --replace-library, "+
			"or let 'observer-patch release' build this", b.Dir)
	}
	return nil
}

// LibraryRules lists values of --replace-library. The entry "KEY: VALUE" of a recipe is the rule KEY=VALUE.
type LibraryRules []string

var sha256Digest = regexp.MustCompile(`^[0-9a-f]{64}$`)

// familyRule matches GROUP=VERSION, which upgrades every artifact in a Maven group (a [libs.Family]). artifactRule
// matches GROUP:ARTIFACT=REPLACEMENT.
var (
	familyRule   = regexp.MustCompile(`^([\w.-]+)=(\d[\w.+-]*)$`)
	artifactRule = regexp.MustCompile(`^([\w.-]+):([\w.-]+)=(.+)$`)
)

// parseLibrary parses a value of --replace-library. For a family, the result has only a group and a version.
func parseLibrary(text string) (libs.Library, error) {
	if m := familyRule.FindStringSubmatch(text); m != nil && !libs.IsJar(text) {
		return libs.Library{Rule: text, Coordinates: maven.Coordinates{Group: m[1], Version: m[2]}}, nil
	}

	replacement := text
	replaces := ""
	if m := artifactRule.FindStringSubmatch(text); m != nil {
		replaces = m[2]
		replacement = m[3]
		if source, _, _ := strings.Cut(replacement, "@"); !strings.Contains(source, ":") && !libs.IsJar(source) {
			replacement = m[1] + ":" + m[2] + ":" + replacement
		}
	}

	l, err := parseJar(replacement)
	l.Rule = text
	l.Replaces = replaces
	return l, err
}

// parseAddition parses a value of --add-library.
func parseAddition(text string) (libs.Library, error) {
	l, err := parseJar(text)
	l.Rule = text
	l.Add = true
	return l, err
}

func parseJar(text string) (l libs.Library, err error) {
	source, digest, pinned := strings.Cut(text, "@sha256:")
	l.SHA256 = strings.ToLower(digest)
	if pinned && !sha256Digest.MatchString(l.SHA256) {
		return l, fmt.Errorf("expected 64 hexadecimal digits after @sha256:, found %q", digest)
	}
	if libs.IsJar(source) {
		l.File = source
		return l, nil
	}

	l.Coordinates, err = parseCoordinates(source)
	if err != nil || l.Coordinates.Extension != "jar" {
		return l, fmt.Errorf("expected a .jar file or GROUP:ARTIFACT:VERSION[:jar:CLASSIFIER], such as "+
			"at.yawk.lz4:lz4-java:1.10.1, or GROUP=VERSION for an entire group; found %q", source)
	}
	return l, nil
}

// jarTypes maps the Maven types whose files are jars to their default classifiers.
var jarTypes = map[string]string{"jar": "", "bundle": "", "test-jar": "tests"}

var mavenScope = regexp.MustCompile(`:(compile|provided|runtime|test|system)( \(optional\))?$`)

// parseCoordinates parses GROUP:ARTIFACT:VERSION[:TYPE[:CLASSIFIER]], which 'mvn dependency:get' takes, or
// GROUP:ARTIFACT:TYPE[:CLASSIFIER]:VERSION[:SCOPE], which 'mvn dependency:tree' prints.
func parseCoordinates(text string) (maven.Coordinates, error) {
	parts := strings.Split(mavenScope.ReplaceAllString(text, ""), ":")
	if last := len(parts) - 1; last >= 2 && lo.HasKey(jarTypes, parts[2]) {
		if last == 2 {
			return maven.Coordinates{}, fmt.Errorf("coordinates %q: the version is missing", text)
		}
		text = strings.Join(slices.Concat(parts[:2], parts[last:], parts[2:last]), ":")
	}

	c, err := versions.ParseCoordinates(text)
	if classifier, isJar := jarTypes[c.Extension]; isJar {
		c.Extension = "jar"
		c.Classifier = cmp.Or(c.Classifier, classifier)
	}
	return c, err
}

// resolveLibraries validates the rules, downloads the libraries that are given by coordinates, and checks all of them.
func (p *Packager) resolveLibraries(ctx context.Context, l Libraries) (libs.Options, error) {
	options := libs.Options{VEX: p.vex, ARM64Exceptions: l.ARM64Exceptions, AllowDowngrade: l.AllowDowngrade}
	for _, pattern := range l.ARM64Exceptions {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.Contains(pattern, "/") {
			return options, errkind.Invalid.Errorf("arm64 exception %q: expected the name of a jar without its "+
				"directory, or a pattern such as 'bc-fips-*'", pattern)
		}
	}

	known := bundle.NewCatalog(p.Upstream.Lock)
	options.Catalog = known
	options.Licenses = p.licenses
	options.Download = func(ctx context.Context, wanted []maven.Coordinates) (map[maven.Coordinates]string, error) {
		found, err := p.download(ctx, wanted)
		if err != nil {
			return nil, explainDownload(err, wanted, known)
		}
		return lo.MapValues(found, func(a maven.Artifact, _ maven.Coordinates) string { return a.Path }), nil
	}

	if err := addRules(ctx, &options, l.Replace, parseLibrary); err != nil {
		return options, fmt.Errorf("replace a library: %w", err)
	}
	if err := addRules(ctx, &options, l.Add, parseAddition); err != nil {
		return options, fmt.Errorf("add a library: %w", err)
	}
	return options, nil
}

// addRules parses the rules, and adds them to the options. It downloads individual libraries immediately. The artifacts
// of a GROUP=VERSION rule are downloaded later, once it is known which of them the base image or tarball contains.
func addRules(
	ctx context.Context, options *libs.Options, rules []string, parse func(string) (libs.Library, error),
) error {
	if len(rules) == 0 {
		return nil
	}

	var wanted []maven.Coordinates
	for _, rule := range rules {
		library, err := parse(rule)
		if err != nil {
			return errkind.Invalid.Wrap(err)
		}

		if c := library.Coordinates; c.Group != "" && c.Artifact == "" {
			options.Families = append(options.Families, libs.Family{Rule: rule, Group: c.Group, Version: c.Version})
			continue
		}

		options.Libraries = append(options.Libraries, library)
		if library.File == "" {
			wanted = append(wanted, library.Coordinates)
		} else if _, err := os.Stat(library.File); errors.Is(err, fs.ErrNotExist) {
			return missingLibrary(library.File, options.Catalog)
		}
	}

	if len(wanted) > 0 {
		files, err := options.Download(ctx, lo.Uniq(wanted))
		if err != nil {
			return err
		}
		for i, library := range options.Libraries {
			if library.File != "" {
				continue
			}
			options.Libraries[i].File = files[library.Coordinates]
			if options.Libraries[i].Licenses, err = options.Licenses(ctx, library.Coordinates); err != nil {
				return err
			}
		}
	}
	return libs.CheckLibraries(options.Libraries)
}

// knownCoordinates looks up an artifact ID among Kafka's dependencies. It returns GROUP:ARTIFACT:VERSION for each group
// that has such an artifact, sorted.
func knownCoordinates(known bundle.Catalog, artifact, version string) []string {
	var found []string
	for _, c := range known {
		if c.Artifact == artifact && version != "" {
			found = append(found, c.Group+":"+artifact+":"+version)
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// missingLibrary returns the error for a jar file that does not exist. It suggests Maven coordinates, in case the user
// meant to download the jar.
func missingLibrary(file string, known bundle.Catalog) error {
	artifact, version := bundle.SplitJarName(path.Base(file))
	coordinates := "GROUP:ARTIFACT:VERSION"
	if found := knownCoordinates(known, artifact, version); len(found) > 0 {
		coordinates = strings.Join(found, " or ")
	}
	return errkind.Invalid.Errorf("%s: no such file; correct the path, or pass %s to download it with Maven",
		file, coordinates)
}

// explainDownload adds advice to the error of a failed download.
func explainDownload(err error, wanted []maven.Coordinates, known bundle.Catalog) error {
	if maven.IsNotPublished(err) {
		err = errkind.Invalid.Errorf("%w\nYour Maven repositories do not have it. Check the group, artifact and "+
			"version, or pass a .jar file", err)
	}

	for _, c := range wanted {
		found := knownCoordinates(known, c.Artifact, c.Version)
		if len(found) > 0 && !slices.Contains(found, c.Group+":"+c.Artifact+":"+c.Version) {
			err = fmt.Errorf("%w\nKafka's %s is not in the group %s; did you mean %s?",
				err, c.Artifact, c.Group, strings.Join(found, " or "))
		}
	}
	return err
}

// download fetches artifacts with the user's Maven settings, and verifies those that versions.lock pins.
func (p *Packager) download(
	ctx context.Context, wanted []maven.Coordinates,
) (map[maven.Coordinates]maven.Artifact, error) {
	client := p.Upstream
	resolver, err := client.Maven()
	if err != nil {
		return nil, err
	}

	var locked []versions.LockedArtifact
	var unlocked []maven.Coordinates
	for _, c := range wanted {
		if digest, ok := client.Lock.Digests[c]; ok {
			locked = append(locked, versions.LockedArtifact{Coordinates: c, Digest: digest})
		} else {
			unlocked = append(unlocked, c)
		}
	}

	verified, err := resolver.Resolve(ctx, locked)
	if err != nil {
		return nil, err
	}

	others, err := resolver.ResolveUnlocked(ctx, unlocked)
	if err == nil {
		resolver.PrefetchLicenses(ctx, unlocked)
	}
	return lo.KeyBy(append(verified, others...), func(a maven.Artifact) maven.Coordinates { return a.Coordinates }), err
}

// licenses returns the license names that an artifact's POM declares or inherits. It returns nil for a dependency of
// Kafka whose license was reviewed. An unavailable POM is an error, because the SBOM, and with it the digest of the
// image or tarball, would otherwise depend on whether a download succeeded.
func (p *Packager) licenses(ctx context.Context, c maven.Coordinates) ([]string, error) {
	if lo.HasKey(p.Upstream.Lock.Digests, c) && bundle.HasReviewedLicense(c) {
		return nil, nil
	}

	resolver, err := p.Upstream.Maven()
	if err != nil {
		return nil, err
	}
	names, err := resolver.Licenses(ctx, c)
	if err != nil && !resolver.Offline { // in offline mode, the error already says what to do
		err = fmt.Errorf("%w; make that POM available to Maven, or pass the library as a .jar file", err)
	}
	return names, err
}
