package jar

import (
	"bytes"
	"regexp"
)

// ManifestEntry is the entry that says, among other things, where a JVM looks for more classes.
const ManifestEntry = "META-INF/MANIFEST.MF"

// buildAttribute is a whole line with an attribute that names a build. A lone carriage return would also end the line
// for a JVM, and begin another attribute.
var buildAttribute = regexp.MustCompile(`^(?:Created-By|Built-By|Built-On|Build-Date|Build-Jdk|Build-Jdk-Spec|Build-Time|Build-Timestamp): [^\r\n\x00]*\r?\n$`)

// WithoutBuild returns a manifest without the attributes that name a build. Two builds of the same sources may differ in
// those. All others stay, and in their order: Class-Path, Launcher-Agent-Class and Multi-Release decide which code runs.
func WithoutBuild(manifest []byte) []byte {
	var out []byte
	skipped := false
	for line := range bytes.Lines(manifest) {
		// A line that begins with a blank continues the one before.
		if skipped = buildAttribute.Match(line) || skipped && bytes.HasPrefix(line, []byte(" ")) && !bytes.Contains(bytes.TrimSuffix(line, []byte("\r\n")), []byte("\r")); !skipped {
			out = append(out, line...)
		}
	}
	return out
}
