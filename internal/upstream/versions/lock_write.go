package versions

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
)

const lockHeader = `# Inputs of every build, by SHA-256 and size in bytes. Written by "sentinel --add", which only
# adds: a known file whose digest changes is an error. A use may begin with "+" and another
# use of the same release, which stands for that list. Order counts in class paths.
# Kafka's own jars have a second SHA-256, over their class files, for "observer-patch doctor".
`

// NewLock returns an empty lock.
func NewLock() *Lock {
	return &Lock{Digests: map[Coordinates]Digest{}, Releases: map[string]*LockedRelease{}}
}

// Add pins an artifact. A conflict with an existing digest is an [errkind.Integrity] error.
func (l *Lock) Add(c Coordinates, d Digest) error {
	known, ok := l.Digests[c]
	differs := known.SHA256 != d.SHA256 || known.Size != d.Size
	if ok && differs {
		return errkind.Integrity.Errorf("%s: versions.lock has SHA-256 %s (%d bytes), found %s (%d bytes); "+
			"published files do not change: find out which is right before touching the lock",
			c, known.SHA256, known.Size, d.SHA256, d.Size)
	}
	l.Digests[c] = d
	return nil
}

// Put pins the artifact list for one purpose (use) of a Kafka version, which must already be in l.Releases. A conflict
// with an existing list is an [errkind.Integrity] error.
func (l *Lock) Put(version, use string, list []Coordinates) error {
	r := l.Releases[version]
	if known, ok := r.Uses[use]; ok && !slices.Equal(known, list) {
		removed := lo.Without(known, list...)
		added := lo.Without(list, known...)
		return errkind.Integrity.Errorf(
			"version %s, use %s: the lock has %d files, Maven now resolves %d: removed %v, added %v",
			version, use, len(known), len(list), removed, added)
	}
	r.Uses[use] = list
	return nil
}

// Format returns the lock as sorted YAML, with one artifact per line.
func (l *Lock) Format() []byte {
	f := lockFile{Releases: map[string]lockedEntry{}, Artifacts: map[string]string{}}
	for version, r := range l.Releases {
		uses := map[string][]string{}
		for use, list := range r.Uses {
			if other := r.classpathPrefix(use); other != "" {
				uses[use] = []string{"+" + other}
				list = list[len(r.Uses[other]):]
			}
			for _, c := range list {
				uses[use] = append(uses[use], c.String())
			}
		}

		f.Releases[version] = lockedEntry{
			Commit: quoted(r.Commit),
			Javac:  r.Javac,
			Scalac: r.Scalac,
			Uses:   uses,
		}
	}

	for c, d := range l.Digests {
		f.Artifacts[c.String()] = strings.TrimSpace(fmt.Sprintf("%s %d %s", d.SHA256, d.Size, d.Classes))
	}

	text, err := yaml.Marshal(f)
	if err != nil {
		panic(err) // unreachable, because f contains only strings and numbers
	}
	return append([]byte(lockHeader), text...)
}

// quoted is a string that YAML could mistake for a number, such as 12e4567.
type quoted string

// MarshalYAML implements [yaml.BytesMarshaler].
func (q quoted) MarshalYAML() ([]byte, error) { return strconv.AppendQuote(nil, string(q)), nil }

// classpathPrefix returns the name of the "classpath/" list that is a prefix of r.Uses[use], or "". Format abbreviates
// that prefix as "+NAME". The "classpath/" lists themselves are never abbreviated, so these references do not nest.
func (r *LockedRelease) classpathPrefix(use string) string {
	if strings.HasPrefix(use, "classpath/") {
		return ""
	}

	list := r.Uses[use]
	best := ""
	for _, other := range r.useNames() {
		head := r.Uses[other]
		isPrefix := len(head) <= len(list) && slices.Equal(head, list[:len(head)])
		if strings.HasPrefix(other, "classpath/") && len(head) > 1 && isPrefix {
			best = other
		}
	}
	return best
}
