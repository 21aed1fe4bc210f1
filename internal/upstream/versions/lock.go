package versions

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// Lock is the content of versions.lock, which pins all build inputs by SHA-256.
type Lock struct {
	// Digests has one immutable entry per artifact.
	Digests map[Coordinates]Digest
	// Releases are keyed by version.
	Releases map[string]*LockedRelease
}

// Digest identifies the content of an artifact.
type Digest struct {
	// SHA256 is 64 lower-case hexadecimal digits.
	SHA256 string
	// Size is in bytes.
	Size int64
	// Classes is a SHA-256 over the class files. The doctor command uses it to recognize installed jars. It is set only
	// for Kafka's own jars; see [Coordinates.IsKafkaJar].
	Classes string
}

// LockedRelease holds the pinned inputs of one Kafka version.
type LockedRelease struct {
	// Commit is the git commit of the tag, 40 hexadecimal digits, or empty if it is not confirmed. It cannot be taken from
	// the jars on Maven, because upstream may build those from a different commit than the tag.
	Commit string
	// Javac is the major version of the oldest JDK that compiles the Kafka version.
	Javac int
	// Scalac is the full compiler version by Scala binary version.
	Scalac map[string]string
	// Uses maps each purpose (a "use") to an ordered list of artifacts. The keys are source, module/<scala>,
	// classpath/<scala>, scalac/<scala>, lab/<scala> (for running local clusters), [ExtraSources], [ExtraClasspath] and,
	// for some versions, test.
	Uses map[string][]Coordinates
}

// LockedArtifact is an artifact with its expected digest.
type LockedArtifact struct {
	Coordinates Coordinates
	Digest
}

// lockFile is the YAML form of a Lock. A list may start with "+<use>" to include another list.
type lockFile struct {
	Releases  map[string]lockedEntry `yaml:"releases"`
	Artifacts map[string]string      `yaml:"artifacts"`
}

type lockedEntry struct {
	Commit quoted              `yaml:"commit,omitempty"`
	Javac  int                 `yaml:"javac"`
	Scalac map[string]string   `yaml:"scalac"`
	Uses   map[string][]string `yaml:"uses"`
}

var (
	digestPattern = regexp.MustCompile(`^([0-9a-f]{64}) ([0-9]{1,12})(?: ([0-9a-f]{64}))?$`)
	commitPattern = regexp.MustCompile(`^([0-9a-f]{40})?$`)
	usePattern    = regexp.MustCompile(`^(source|test|extra-(source|classpath)|(module|classpath|scalac|lab)/2\.1[23])$`)
)

// ReadLock parses versions.lock, using name in error messages. It rejects unknown fields, malformed digests and
// artifacts without a digest.
func ReadLock(data []byte, name string) (*Lock, error) {
	var file lockFile
	if err := textutil.DecodeYAML(data, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	lock := NewLock()
	for _, text := range slices.Sorted(maps.Keys(file.Artifacts)) {
		digest := file.Artifacts[text]
		c, err := ParseCoordinates(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}

		d, err := parseDigest(digest)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", name, text, err)
		}
		if _, duplicate := lock.Digests[c]; duplicate {
			return nil, fmt.Errorf("%s: %s is listed twice", name, c)
		}
		lock.Digests[c] = d
	}

	for _, version := range slices.Sorted(maps.Keys(file.Releases)) {
		e := file.Releases[version]
		r, err := lock.parseRelease(version, e)
		if err != nil {
			return nil, fmt.Errorf("%s: version %s: %w", name, version, err)
		}
		lock.Releases[version] = r
	}
	return lock, nil
}

func parseDigest(s string) (Digest, error) {
	m := digestPattern.FindStringSubmatch(s)
	if m == nil {
		return Digest{}, fmt.Errorf("digest %q: expected 64 lower-case hexadecimal digits, a space, the size in bytes, "+
			"and optionally a space and another 64 digits", s)
	}
	var size int64
	if _, err := fmt.Sscan(m[2], &size); err != nil {
		return Digest{}, fmt.Errorf("size %q: %w", m[2], err)
	}
	return Digest{SHA256: m[1], Size: size, Classes: m[3]}, nil
}

func (l *Lock) parseRelease(version string, entry lockedEntry) (*LockedRelease, error) {
	if _, err := semver.StrictNewVersion(version); err != nil {
		return nil, fmt.Errorf("expected a version such as 4.1.0")
	}

	commit := string(entry.Commit)
	if !commitPattern.MatchString(commit) {
		return nil, fmt.Errorf("commit %q: expected 40 hexadecimal digits", commit)
	}
	if entry.Javac <= 0 {
		return nil, fmt.Errorf("javac %d: expected a JDK's major version", entry.Javac)
	}

	r := &LockedRelease{
		Commit: commit,
		Javac:  entry.Javac,
		Scalac: entry.Scalac,
		Uses:   map[string][]Coordinates{},
	}

	for _, use := range slices.Sorted(maps.Keys(entry.Uses)) {
		list, err := l.parseUse(entry.Uses, use)
		if err != nil {
			return nil, fmt.Errorf("use %s: %w", use, err)
		}
		r.Uses[use] = list
	}
	return r, nil
}

func (l *Lock) parseUse(uses map[string][]string, use string) ([]Coordinates, error) {
	if !usePattern.MatchString(use) {
		return nil, fmt.Errorf("expected source, test, extra-source, extra-classpath, " +
			"or module, classpath, scalac, lab with a Scala version")
	}

	var out []Coordinates
	add := func(text string) error {
		c, err := ParseCoordinates(text)
		if err != nil {
			return err
		}
		if _, known := l.Digests[c]; !known {
			return fmt.Errorf("%s has no digest under 'artifacts'", c)
		}
		if slices.Contains(out, c) {
			return fmt.Errorf("%s is listed twice", c)
		}

		out = append(out, c)
		return nil
	}

	entries := uses[use]
	if len(entries) > 0 && strings.HasPrefix(entries[0], "+") {
		include := entries[0]
		entries = entries[1:]
		included, known := uses[include[1:]]
		if !known {
			return nil, fmt.Errorf("%s: no such use in this version", include)
		}

		for _, text := range included {
			if err := add(text); err != nil {
				return nil, fmt.Errorf("in %s: %w", include, err)
			}
		}
	}

	for _, text := range entries {
		if err := add(text); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Artifacts returns one list of [LockedRelease.Uses] with its digests. An unknown version or use is an error.
func (l *Lock) Artifacts(version, use string) ([]LockedArtifact, error) {
	r, ok := l.Releases[version]
	if !ok {
		return nil, fmt.Errorf("version %s is not in versions.lock; in a clone of observer-patch, "+
			"'observer-patch sentinel --data . --add --until check --version %s' adds it",
			version, version)
	}

	list, ok := r.Uses[use]
	if !ok {
		return nil, fmt.Errorf("version %s has no use %q in versions.lock; it has %s",
			version, use, strings.Join(r.useNames(), ", "))
	}

	out := make([]LockedArtifact, len(list))
	for i, c := range list {
		out[i] = LockedArtifact{Coordinates: c, Digest: l.Digests[c]}
	}
	return out, nil
}

// ClassDigests returns the digests of Kafka's own jars, by file name. Only these jars have [Digest.Classes].
func (l *Lock) ClassDigests() map[string]Digest {
	digests := map[string]Digest{}
	for c, d := range l.Digests {
		if d.Classes != "" {
			digests[c.File()] = d
		}
	}
	return digests
}

// UnpinnedModules returns the non-broker modules whose jars are not pinned for a Kafka version. Patches to these
// modules cannot be compiled. For an unknown version it returns all non-broker modules.
func (l *Lock) UnpinnedModules(version string) []Module {
	var jars []Coordinates
	if r := l.Releases[version]; r != nil {
		jars = slices.Concat(r.Uses["classpath/2.13"], r.Uses[ExtraClasspath])
	}
	return lo.Filter(Modules, func(m Module, _ int) bool {
		pinned := slices.ContainsFunc(jars, func(c Coordinates) bool { return c.IsKafkaJar() && c.Artifact == m.Artifact })
		return !m.Broker && !pinned
	})
}

func (r *LockedRelease) useNames() []string { return slices.Sorted(maps.Keys(r.Uses)) }
