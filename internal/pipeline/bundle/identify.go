package bundle

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/package-url/packageurl-go"
	"github.com/samber/lo"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/versions"
)

// Coordinates identify a Maven artifact.
type Coordinates = versions.Coordinates

// KafkaGroup is the Maven group of Kafka's own jars.
const KafkaGroup = "org.apache.kafka"

// Library is a jar in an image or tarball.
type Library struct {
	// Path is slash-separated, and SHA256 lowercase hex.
	Path   string
	SHA256 string
	// Coordinates is zero if the jar could not be identified. Otherwise Evidence is the method that identified it:
	// "digest", "pom.properties" or "file-name".
	Coordinates Coordinates
	Evidence    string
	// Embedded lists the artifacts that are shaded into the jar. They are found from pom.properties entries and, for
	// Kafka's own jars, from shadedLibraries.
	Embedded []Coordinates
	// Licenses lists the license names or URLs that the jar declares, verbatim. EmbeddedLicenses maps each embedded
	// artifact to the licenses in its POM.
	Licenses         []string
	EmbeddedLicenses map[Coordinates][]string
	// ResolvedLicenses lists the license names that the jar's POM in a Maven repository declares or inherits. It is set
	// only for a jar that was downloaded by its coordinates, and takes precedence over every other source.
	ResolvedLicenses []string
	// Natives lists the jar's readable native libraries.
	Natives []jar.Native
}

// Catalog maps the hex SHA-256 of published artifacts to their coordinates.
type Catalog map[string]Coordinates

// NewCatalog returns a catalog of the artifacts in versions.lock.
func NewCatalog(lock *versions.Lock) Catalog {
	c := Catalog{}
	// Two artifacts may have the same digest. Sort them so that the result is deterministic.
	byName := func(a, b Coordinates) int { return strings.Compare(a.String(), b.String()) }
	for _, coordinates := range slices.SortedFunc(maps.Keys(lock.Digests), byName) {
		c[lock.Digests[coordinates].SHA256] = coordinates
	}
	return c
}

// With returns a copy of c that also contains b's input jars and patched jars. A patched jar gets the coordinates of
// the upstream jar that it replaces.
func (c Catalog) With(b *Bundle) Catalog {
	all := lo.Assign(c)
	for _, dependency := range b.Statement.Predicate.BuildDefinition.ResolvedDependencies {
		p, err := packageurl.FromString(dependency.URI)
		if err != nil || p.Type != packageurl.TypeMaven {
			continue
		}
		coordinates := jarCoordinates(p.Namespace, p.Name, p.Version)
		coordinates.Classifier = p.Qualifiers.Map()["classifier"]
		all[dependency.Digest["sha256"]] = coordinates
		if patched, ok := b.Files[coordinates.File()]; ok {
			all[digest(patched)] = coordinates
		}
	}
	return all
}

func jarCoordinates(group, artifact, version string) Coordinates {
	return Coordinates{Group: group, Artifact: artifact, Version: version, Extension: "jar"}
}

// Identify sets the coordinates and licenses of l from the jar j. It tries the digest, then the jar's own
// pom.properties, and then the file name. The file name is used only if it belongs to a known artifact and is
// consistent with the version in the manifest. An unreadable pom.properties is an error.
func (c Catalog) Identify(l *Library, j jar.Reader) error {
	declared, err := declaredArtifacts(j)
	if err != nil {
		return err
	}
	name := path.Base(l.Path)
	artifact, version := SplitJarName(name)
	own := lo.Filter(declared, func(d Coordinates, _ int) bool { return d.Artifact == artifact })
	// If the jar's only pom.properties does not match the file name, the jar is either a renamed copy of that library or a
	// plugin that shades it. Treat the jar as the library only if its manifest has the same version.
	mayBeRenamed := len(own) == 0 && len(declared) == 1 && version == ""
	if mayBeRenamed && len(statedVersions(j)) > 0 && manifestAllows(j, declared[0].Version) {
		own = declared
	}
	if known, ok := c[l.SHA256]; ok {
		l.Coordinates = known
		l.Evidence = "digest"
	} else if len(own) == 1 {
		l.Coordinates = own[0]
		l.Evidence = "pom.properties"
		if classifier, ok := strings.CutPrefix(version, own[0].Version+"-"); ok {
			l.Coordinates.Classifier = classifier
		}
	} else if named, ok := c.byName(name); ok && manifestAllows(j, named.Version) {
		l.Coordinates = named
		l.Evidence = "file-name"
	}
	l.Embedded = lo.Reject(declared, func(d Coordinates, _ int) bool {
		return d.Group == l.Coordinates.Group && d.Artifact == l.Coordinates.Artifact
	})
	for _, shaded := range shadedIn(l.Coordinates) {
		if !slices.ContainsFunc(l.Embedded, func(d Coordinates) bool { return d.Artifact == shaded.Artifact }) {
			l.Embedded = append(l.Embedded, shaded)
		}
	}

	l.readLicenses(j)
	return nil
}

var versionedName = regexp.MustCompile(`^(.+?)-(\d+(?:\.[^-]*)?(?:-.*)?)$`)

// SplitJarName splits a file name such as "zstd-jni-1.5.6-4.jar" into the artifact id and the rest, which begins with
// the version and is empty if there is none.
func SplitJarName(name string) (artifact, version string) {
	stem := strings.TrimSuffix(name, path.Ext(name))
	if m := apiForVersion.FindStringSubmatch(stem); m != nil {
		return m[1], m[2]
	}
	if m := versionedName.FindStringSubmatch(stem); m != nil {
		return m[1], m[2]
	}
	return stem, ""
}

var (
	// apiForVersion matches artifact ids that contain a version themselves, such as log4j-1.2-api.
	apiForVersion = regexp.MustCompile(`^(.+-\d[\d.]*-[a-z]+)-(\d+\..*)$`)
	plainVersion  = regexp.MustCompile(`^\d+(\.\w+)*(-\d+)?$`)
	// kafkaArtifact matches the names of Kafka's modules. Other projects use similar names, so check the version too.
	kafkaArtifact = regexp.MustCompile(`^(kafka[-_]|connect-|trogdor$)`)
)

// byName derives coordinates from a jar's file name. It returns false if the Maven group is unknown or ambiguous.
func (c Catalog) byName(name string) (Coordinates, bool) {
	artifact, version := SplitJarName(name)
	var exact []Coordinates
	groups := map[string]bool{}
	for _, known := range c {
		if known.File() == name {
			exact = append(exact, known)
		}
		isModule := known.Group == KafkaGroup && known.Version == version && kafkaArtifact.MatchString(artifact)
		if known.Artifact == artifact || isModule {
			groups[known.Group] = true
		}
	}

	// Kafka's distribution also contains its shaded libraries as separate jars. Kafka's POMs omit them, so they are not in
	// versions.lock.
	for _, library := range shadedLibraries {
		if library.artifact == artifact {
			groups[library.group] = true
		}
	}

	exact = lo.Uniq(exact)
	if len(exact) == 1 {
		return exact[0], true
	}
	if len(groups) != 1 || !plainVersion.MatchString(version) {
		return Coordinates{}, false
	}
	return jarCoordinates(lo.Keys(groups)[0], artifact, version), true
}

var (
	manifestVersion = regexp.MustCompile(`(?m)^(?:Implementation|Bundle)-Version: *(\S+)`)
	numbers         = regexp.MustCompile(`\d+`)
)

// manifestAllows reports whether the manifest of j is consistent with version. That is the case if the manifest states
// no version, or states a version with the same first three numbers.
func manifestAllows(j jar.Reader, version string) bool {
	leading := func(text string) []string { return append(numbers.FindAllString(text, 3), "0", "0", "0")[:3] }
	stated := lo.Map(statedVersions(j), func(text string, _ int) []string { return leading(text) })
	return len(stated) == 0 || slices.ContainsFunc(stated, func(n []string) bool {
		return slices.Equal(n, leading(version))
	})
}

func statedVersions(j jar.Reader) []string {
	manifest, _ := j.Read(jar.ManifestEntry) // a missing manifest is treated as empty
	matches := manifestVersion.FindAllStringSubmatch(string(manifest), -1)
	return lo.Map(matches, func(m []string, _ int) string { return m[1] })
}

// declaredArtifacts returns the valid coordinates in a jar's META-INF/maven/GROUP/ARTIFACT/pom.properties files.
func declaredArtifacts(j jar.Reader) ([]Coordinates, error) {
	var declared []Coordinates
	for _, entry := range jar.Files(j) {
		if ok, _ := path.Match("META-INF/maven/*/*/pom.properties", entry); !ok {
			continue
		}

		text, err := j.Read(entry)
		if err != nil {
			return nil, err
		}

		values, _ := javaconf.ReadProperties(text) // a malformed file declares nothing
		value := func(key string) string { return strings.TrimSpace(values[key]) }
		c, err := versions.ParseCoordinates(value("groupId") + ":" + value("artifactId") + ":" + value("version"))
		if err == nil {
			declared = append(declared, c)
		}
	}
	return lo.Uniq(declared), nil
}
