package evidence

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/bundle"
)

// Patch identifies the patch that a result measured, on one release, by digests as outputs.lock has them.
type Patch struct {
	Release string `json:"release"`
	// Jars maps the name of each patched jar to its SHA-256, if the measurement ran a bundle.
	Jars map[string]string `json:"jars,omitempty"`
	// Diff is the SHA-256 of the diff, if the measurement compiled the patch itself.
	Diff string `json:"diff,omitempty"`
}

// Describe returns a line of Markdown for each digest.
func (p Patch) Describe() []string {
	var lines []string
	if p.Diff != "" {
		lines = append(lines, fmt.Sprintf("the diff for %s, SHA-256 `%s`", p.Release, p.Diff))
	}
	for _, name := range slices.Sorted(maps.Keys(p.Jars)) {
		lines = append(lines, fmt.Sprintf("`%s`, SHA-256 `%s`", name, p.Jars[name]))
	}
	return lines
}

func (p Patch) matches(locked bundle.LockedOutput) bool {
	if len(p.Jars) > 0 {
		return maps.Equal(p.Jars, locked.Jars)
	}
	return p.Diff != "" && p.Diff == locked.Diff
}

// unchangedReleases returns the set of releases whose diff is the same in both lists.
func unchangedReleases(stored, present []Patch) map[string]bool {
	unchanged := map[string]bool{}
	for _, old := range stored {
		unchanged[old.Release] = slices.ContainsFunc(present, func(p Patch) bool {
			return p.Release == old.Release && p.Diff == old.Diff
		})
	}
	return unchanged
}

// Staleness says why a result does not describe what the repository has now. It is empty if the result does.
type Staleness string

// The values of [Staleness].
const (
	Fresh           Staleness = ""
	PatchChanged    Staleness = "the patch has changed since"
	SettingsChanged Staleness = "the settings under test have changed since"
)

// Label returns a suffix for a name or a verdict, or "" if the result is fresh.
func (s Staleness) Label() string {
	if s == Fresh {
		return ""
	}
	return " (stale)"
}

// Notice returns a sentence of Markdown that goes beside the result's figures, or "" if the result is fresh.
func (s Staleness) Notice() string {
	if s == Fresh {
		return ""
	}
	return fmt.Sprintf("**Stale:** %s this was measured.", s)
}

// Current knows what the present patches/ and anchors/ build, as far as outputs.lock records it. It needs neither
// upstream's sources nor a JDK. A target that has not been locked since the patch changed is unknown, so its results
// count as stale, even if the change did not affect that target. The zero value knows no target.
type Current struct {
	// Outputs has only the entries of outputs.lock that are for the present patch.
	Outputs bundle.Outputs
	// CodeDigest identifies the present Go code. Only [Current.WhyRepeat] uses it, and [ReadCurrent] leaves it empty.
	CodeDigest string
}

// ReadCurrent reads outputs.lock, patches/ and anchors/ from the root of data.
func ReadCurrent(data fs.FS) (Current, error) {
	catalog, err := anchor.ReadCatalog(data)
	if err != nil {
		return Current{}, err
	}
	outputs, err := bundle.ReadOutputs(data)
	if err != nil {
		return Current{}, err
	}
	return Current{Outputs: outputs.ForCatalog(catalog.Digest())}, nil
}

// Staleness returns [Fresh] if each of the measured patches is the present one. A result that names none is stale.
func (c Current) Staleness(measured ...Patch) Staleness {
	unknown := func(p Patch) bool { return !slices.ContainsFunc(c.lockedFor(p.Release), p.matches) }
	if len(measured) == 0 || slices.ContainsFunc(measured, unknown) {
		return PatchChanged
	}
	return Fresh
}

// lockedFor returns the entries of all targets of a release. Two releases can have the same diff, and still differ in
// the next one.
func (c Current) lockedFor(release string) []bundle.LockedOutput {
	var locked []bundle.LockedOutput
	for target, results := range c.Outputs.Targets {
		if strings.HasPrefix(target, release+"-") {
			locked = append(locked, results...)
		}
	}
	return locked
}

// Locks reports whether a build of target with a JDK of this major version has jars to be compared with.
func (c Current) Locks(target string, jdk int) bool {
	_, found := c.Outputs.Get(target, jdk)
	return found
}
