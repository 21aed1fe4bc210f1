package versions

import (
	"cmp"
	"fmt"
	"strings"
)

// Coordinates identify a Maven artifact.
type Coordinates struct {
	Group    string
	Artifact string
	Version  string
	// Classifier is empty, sources or test.
	Classifier string
	// Extension defaults to "jar".
	Extension string
}

// ParseCoordinates parses group:artifact:version[:extension[:classifier]], the syntax of Maven's dependency plugin.
// It rejects parts that are unsafe in a path.
func ParseCoordinates(s string) (Coordinates, error) {
	parts := strings.Split(s, ":")
	if len(parts) < 3 || len(parts) > 5 {
		return Coordinates{}, fmt.Errorf(
			"coordinates %q: expected group:artifact:version[:extension[:classifier]], found %d parts", s, len(parts))
	}

	for _, p := range parts {
		if err := checkPart(p); err != nil {
			return Coordinates{}, fmt.Errorf("coordinates %q: %w", s, err)
		}
	}

	c := Coordinates{Group: parts[0], Artifact: parts[1], Version: parts[2], Extension: "jar"}
	if len(parts) > 3 {
		c.Extension = parts[3]
	}
	if len(parts) > 4 {
		c.Classifier = parts[4]
	}
	return c, nil
}

// checkPart rejects path traversal, and characters that mvn would interpret.
func checkPart(p string) error {
	if p == "" {
		return fmt.Errorf("a part is empty")
	}
	if p[0] == '.' || p[0] == '-' || p[len(p)-1] == '.' || strings.Contains(p, "..") {
		return fmt.Errorf("part %q: expected a name without a dot or dash at its beginning, a dot at its end or '..'", p)
	}

	for _, r := range p {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', strings.ContainsRune("._-+", r):
		default:
			return fmt.Errorf("part %q: unexpected character %q", p, r)
		}
	}
	return nil
}

// String returns the shortest form that ParseCoordinates reads back to the same value.
func (c Coordinates) String() string {
	s := c.Group + ":" + c.Artifact + ":" + c.Version
	if c.Classifier != "" {
		return s + ":" + c.Ext() + ":" + c.Classifier
	}
	if c.Ext() != "jar" {
		s += ":" + c.Ext()
	}
	return s
}

// File returns the name of the file in a Maven repository, e.g. kafka_2.13-4.1.0-sources.jar.
func (c Coordinates) File() string {
	s := c.Artifact + "-" + c.Version
	if c.Classifier != "" {
		s += "-" + c.Classifier
	}
	return s + "." + c.Ext()
}

// Path returns the slash-separated path of the file below the root of a Maven repository.
func (c Coordinates) Path() string {
	return strings.ReplaceAll(c.Group, ".", "/") + "/" + c.Artifact + "/" + c.Version + "/" + c.File()
}

// Ext returns the extension, with its default.
func (c Coordinates) Ext() string { return cmp.Or(c.Extension, "jar") }

// IsKafkaJar reports whether c is the main jar of one of Kafka's modules, as opposed to sources, tests or a library.
func (c Coordinates) IsKafkaJar() bool {
	return c.Group == "org.apache.kafka" && c.Classifier == "" && c.Ext() == "jar"
}
