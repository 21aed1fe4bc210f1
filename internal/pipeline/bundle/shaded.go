package bundle

import (
	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"
)

// shadedLibrary is a library that upstream shades into kafka-clients. The jar contains no pom.properties for it, so it
// must be listed here to appear in the SBOM.
type shadedLibrary struct {
	group, artifact string
	// versions maps a range of Kafka versions to the library's version. The values come from upstream's LICENSE-binary, or
	// from another Kafka version with identical shaded classes. Outside these ranges, the version is unknown.
	versions map[string]string
}

const shadingKafkaVersions = ">=3.7.0"

var shadedLibraries = []shadedLibrary{
	{
		group:    "com.google.protobuf",
		artifact: "protobuf-java",
		versions: map[string]string{"3.7.0 || 3.7.1 || 3.8.0": "3.23.4", "3.7.2 || >=3.8.1 <=4.4.0": "3.25.5"},
	},
	{
		group:    "io.opentelemetry.proto",
		artifact: "opentelemetry-proto",
		versions: map[string]string{">=3.7.0 <=4.1.2": "1.0.0-alpha"},
	},
}

// shadedIn returns the undeclared libraries that are shaded into the Kafka jar c. Unknown versions are empty.
func shadedIn(c Coordinates) []Coordinates {
	kafka, err := semver.NewVersion(c.Version)
	isClientsJar := c.Group == KafkaGroup && c.Artifact == "kafka-clients" && c.Classifier == ""
	if err != nil || !isClientsJar {
		return nil
	}

	within := func(versionRange string) bool {
		constraint, err := semver.NewConstraint(versionRange)
		return err == nil && constraint.Check(kafka)
	}
	if !within(shadingKafkaVersions) {
		return nil
	}

	return lo.Map(shadedLibraries, func(library shadedLibrary, _ int) Coordinates {
		versionRange, _ := lo.Find(lo.Keys(library.versions), within)
		return jarCoordinates(library.group, library.artifact, library.versions[versionRange])
	})
}

// embeddedComponent describes an artifact that is shaded into a jar.
func embeddedComponent(c Coordinates, jar string) cdx.Component {
	part := licensedComponent(c, "")
	part.BOMRef = jar + "#" + part.BOMRef
	part.Hashes = nil
	part.Properties = &[]cdx.Property{{Name: embeddedIn, Value: jar}}
	return part
}

// embeddedIn is the property whose value is the jar that contains a component.
const embeddedIn = "observer-patch:embedded-in"
