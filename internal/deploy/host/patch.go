package host

import (
	"fmt"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/pipeline/bundle"
)

const propertiesEntry = bundle.PropertiesEntry

// Patch describes the patch in a jar. It is read from the jar's META-INF/observer-patch.properties.
type Patch struct {
	// Custom is set if the jar contains only the user's own patch (--only-patch). Generation, the revision number of the
	// observer patch, and Profile, "minimal" or "full", are then empty.
	Custom     bool   `json:"foreign,omitempty"`
	Generation string `json:"generation,omitempty"`
	Profile    string `json:"profile,omitempty"`
	Mode       string `json:"mode"`
	Release    string `json:"release"`
	Scala      string `json:"scala"`
	// HooksSHA256 is the digest of the whole diff, including extra patches, without its header.
	HooksSHA256 string `json:"hooksSha256"`
	// Extra lists the names of the extra patches (--with-patch), comma-separated and in order.
	Extra string `json:"extraPatches,omitempty"`
	// Artifacts lists the Maven artifact IDs of all jars that the patch changes, comma-separated and without the Scala
	// suffix.
	Artifacts string `json:"artifacts"`
	// BuiltElsewhere is set if the user built the jar from a patched source tree, outside observer-patch. Such a jar was
	// not compared with the published jar, and Scala is empty.
	BuiltElsewhere bool `json:"builtElsewhere,omitempty"`
}

// String returns a human-readable summary.
func (p Patch) String() string {
	if p.Custom {
		return fmt.Sprintf("custom patch (mode %s, for %s)", p.Mode, p.Release)
	}

	build := " with Scala " + p.Scala
	if p.BuiltElsewhere {
		build = ", built elsewhere and not verified"
	}

	text := fmt.Sprintf("%s profile, generation %s, mode %s, for %s%s, hooks %.12s",
		p.Profile, p.Generation, p.Mode, p.Release, build, p.HooksSHA256)
	if p.Extra != "" {
		text += ", extra patches " + p.Extra
	}
	return text
}

// parsePatch reads META-INF/observer-patch.properties.
func parsePatch(text []byte) (*Patch, error) {
	v, err := javaconf.ReadProperties(text)
	return &Patch{
		Custom:         v["patch"] == "foreign",
		Generation:     v["generation"],
		Profile:        v["profile"],
		Mode:           v["mode"],
		Release:        v["release"],
		Scala:          v["scala"],
		HooksSHA256:    v["hooks.sha256"],
		Extra:          v["extra.patches"],
		Artifacts:      v["artifacts"],
		BuiltElsewhere: v["built"] == "elsewhere",
	}, err
}
