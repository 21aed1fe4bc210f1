package bundle

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/goccy/go-yaml"
	"github.com/google/renameio/v2"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// OutputsFile is the name of the lock file that pins build outputs.
const OutputsFile = "outputs.lock"

// Outputs is the content of outputs.lock, which lists the expected digests of the patched jars for each target. A
// target is a Kafka version with its build variant. Builds are compared with these digests to check that they are
// reproducible.
type Outputs struct {
	// Targets maps a target name, such as "4.1.0-kraft-minimal", to one entry per JDK major version, in ascending order.
	Targets map[string][]LockedOutput `yaml:"targets"`
}

// LockedOutput holds the expected digests of one target when it is built with one JDK major version.
type LockedOutput struct {
	// JDK is the major version, e.g. 17.
	JDK int `yaml:"jdk"`
	// Generation is the revision number of the observer patch.
	Generation int `yaml:"generation"`
	// Catalog is [anchor.Catalog.DigestFor] at the time of the build. If that has changed, the entry is stale. Unlike
	// Diff, it can be checked without Kafka's sources.
	Catalog string `yaml:"catalog"`
	// Diff is the SHA-256 of the diff, excluding the header, which contains the tool's version.
	Diff string `yaml:"diff"`
	// Jars maps the file name of each patched jar to its SHA-256.
	Jars map[string]string `yaml:"jars"`
}

const outputsHeader = `# Results by target and JDK: SHA-256 of the target's hunks and anchors (catalog), of the diff
# (without header) and of each changed jar. An entry for another catalog is stale.
# Written by "observer-patch apply --update-outputs-lock". A build fails if the same diff and JDK give other jars.
`

// ReadOutputs parses outputs.lock in fsys. A missing file yields an empty lock; unknown fields are an error.
func ReadOutputs(fsys fs.FS) (Outputs, error) {
	o := Outputs{Targets: map[string][]LockedOutput{}}
	text, err := fs.ReadFile(fsys, OutputsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err != nil {
		return o, err
	}
	if err := textutil.DecodeYAML(text, &o); err != nil {
		return o, fmt.Errorf("%s: %w", OutputsFile, err)
	}

	if o.Targets == nil {
		o.Targets = map[string][]LockedOutput{}
	}
	return o, nil
}

// Write atomically writes the lock to path, sorted by target.
func (o Outputs) Write(path string) error {
	text, err := yaml.Marshal(o)
	if err != nil {
		return err
	}
	return renameio.WriteFile(path, append([]byte(outputsHeader), text...), os.FileMode(0o644))
}

// Locked returns the build's entry for outputs.lock.
func (c Contents) Locked() LockedOutput {
	l := LockedOutput{
		JDK:        c.JDK.Major,
		Generation: versions.Generation,
		Catalog:    c.CatalogDigest,
		Diff:       c.PatchDigest,
		Jars:       map[string]string{},
	}

	for _, j := range c.Jars {
		l.Jars[j.Name] = j.SHA256
	}
	return l
}

// Get returns the result locked for a target and JDK major version.
func (o Outputs) Get(target string, jdk int) (LockedOutput, bool) {
	for _, l := range o.Targets[target] {
		if l.JDK == jdk {
			return l, true
		}
	}
	return LockedOutput{}, false
}

// SamePatch reports whether two entries of one target were built from the same patch, in which case the same JDK must
// produce the same jars. Catalog is ignored, because a repaired anchor can yield the same diff.
func (l LockedOutput) SamePatch(other LockedOutput) bool {
	return l.Generation == other.Generation && l.Diff == other.Diff
}

// Current returns the entries of the given targets that are not stale.
func (o Outputs) Current(catalog *anchor.Catalog, targets []versions.Target) Outputs {
	current := Outputs{Targets: map[string][]LockedOutput{}}
	for _, target := range targets {
		name := target.String()
		for _, l := range o.Targets[name] {
			if l.Generation == versions.Generation && l.Catalog == catalog.DigestFor(target) {
				current.Targets[name] = append(current.Targets[name], l)
			}
		}
	}
	return current
}

// weeklyTargets are the targets, without their profile, that .github/workflows/sentinel.yml builds.
var weeklyTargets = []string{
	"3.6.2-zk", "3.7.1-zk", "3.8.1-zk", "3.9.1-zk", "3.7.1-kraft", "4.0.0-kraft", "4.1.0-kraft",
}

// MustBeLocked reports whether a release of this project needs an entry for the target. It does for the default mode
// and Scala version of every Kafka version, and for the targets of the weekly workflow, in both profiles.
func MustBeLocked(t versions.Target) bool {
	isDefault := t.Mode == t.Release.Modes[0] && t.Scala == t.Release.Scala[0]
	return isDefault || slices.Contains(weeklyTargets, t.WithoutProfile())
}

// Put records a result, replacing the entry for the same target and JDK. The target's entries for other JDKs get the
// new catalog digest if their diff is the same, and are dropped otherwise. A build with a single JDK therefore leaves
// no stale entry for the target. o must come from ReadOutputs.
func (o Outputs) Put(target string, result LockedOutput) {
	all := []LockedOutput{result}
	for _, other := range o.Targets[target] {
		if other.JDK != result.JDK && other.SamePatch(result) {
			other.Catalog = result.Catalog
			all = append(all, other)
		}
	}
	slices.SortFunc(all, func(a, b LockedOutput) int { return a.JDK - b.JDK })
	o.Targets[target] = all
}

// Check compares got with the entry for the same target, JDK, generation and diff. compared is false if no such entry
// exists. If the digests of the jars differ, the error is [errkind.Integrity].
func (o Outputs) Check(target string, got LockedOutput) (compared bool, err error) {
	want, ok := o.Get(target, got.JDK)
	if !ok || !want.SamePatch(got) {
		return false, nil
	}
	if problems := diffSums(want.Jars, got.Jars); len(problems) > 0 {
		return true, errkind.Integrity.Errorf("%s: the same diff produced jars that differ from %s for JDK %d: "+
			"%v; find out which compiler or dependency differs. If the change is intended, empty %[2]s and run 'make relock'",
			target, OutputsFile, got.JDK, problems)
	}
	return true, nil
}
