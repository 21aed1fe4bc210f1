// Package versions describes the supported Kafka versions ([Matrix], from versions.yaml), the digests of their build
// inputs ([Lock], from versions.lock), and the variants that can be built from each version ([Target]).
package versions

import (
	"github.com/Masterminds/semver/v3"
)

// Mode is the metadata mode that a build supports: ZooKeeper, KRaft or both.
type Mode string

const (
	// Both serves ZooKeeper and KRaft nodes with one set of jars; the default on 3.x.
	Both Mode = "both"
	// ZK patches only the code that a ZooKeeper cluster runs (3.x).
	ZK Mode = "zk"
	// KRaft patches only the code that a KRaft cluster runs. It is the only mode of 4.x.
	KRaft Mode = "kraft"
)

// Includes reports whether jars of mode m run on clusters of mode want (zk or kraft).
func (m Mode) Includes(want Mode) bool { return m == want || m == Both }

// Profile selects which features of the broker patch a build includes. The full one adds patches/full.
type Profile string

const (
	// Minimal is the default. It has one observer list and one promotion policy for the whole cluster, and includes
	// the fixes for upstream's defects.
	Minimal Profile = "minimal"
	// Full is the whole patch.
	Full Profile = "full"
)

// Profiles lists the profiles, the default first. Every profile is available for every Kafka version.
var Profiles = []Profile{Minimal, Full}

// Release is one Kafka version, as described in versions.yaml.
type Release struct {
	// Version is upstream's version, e.g. 4.1.0.
	Version *semver.Version `yaml:"version" json:"version"`
	// Tag is the tag of that version in upstream's git.
	Tag string `yaml:"tag" json:"tag"`
	// Modes lists the modes in which this version can be built, the default first.
	Modes []Mode `yaml:"modes,flow" json:"modes"`
	// Scala are the Scala binary versions upstream published, the default first.
	Scala []string `yaml:"scala,flow" json:"scala"`
	// ClassRelease is the Java release of core's and metadata's class files (8 or 17),
	// given to javac --release and scalac -release.
	ClassRelease int `yaml:"class-release" json:"class-release"`
	// Sources lists where the source code is available: "maven" (sources jars) or "git" (the tag).
	Sources []string `yaml:"sources,flow" json:"sources"`
	// Status is supported, or Untested for a Kafka version that versions.yaml does not have.
	Status string `yaml:"status" json:"status"`
	// Baseline is the supported version that precedes an untested one. It is nil for a supported version.
	Baseline *semver.Version `yaml:"-" json:"-"`
}

// Untested is the status of a Kafka version that is not in versions.yaml.
const Untested = "untested"

// String returns the version, e.g. "4.1.0".
func (r Release) String() string { return r.Version.String() }

// Target is a buildable combination of Kafka version, mode, Scala binary version (such as "2.13") and profile.
type Target struct {
	Release Release
	Mode    Mode
	Scala   string
	Profile Profile
}

// String returns the name of the target's output directory: RELEASE-MODE[-scala2.12]-PROFILE.
func (t Target) String() string { return t.WithoutProfile() + "-" + string(t.Profile) }

// WithoutProfile is like [Target.String], for a build that does not contain the observer patch.
func (t Target) WithoutProfile() string {
	s := t.Release.String() + "-" + string(t.Mode)
	if t.Scala != t.Release.Scala[0] {
		s += "-scala" + t.Scala
	}
	return s
}

// UpstreamImage returns the name of upstream's image for the target, or "" if none is known to exist. Upstream's images
// begin with Kafka 3.7.0, and are built only for Scala 2.13 and KRaft.
func (t Target) UpstreamImage() string {
	hasVariant := t.Scala == "2.13" && t.Mode.Includes(KRaft)
	if !hasVariant || t.Release.Status == Untested || t.Release.Version.LessThan(semver.MustParse("3.7.0")) {
		return ""
	}
	return "docker.io/apache/kafka:" + t.Release.String()
}
