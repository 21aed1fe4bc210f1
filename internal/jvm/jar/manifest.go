package jar

import (
	"bytes"
	"regexp"
	"strings"
)

// ManifestEntry is the name of the manifest (JAR File Specification).
const ManifestEntry = "META-INF/MANIFEST.MF"

// buildAttribute matches a manifest line with build metadata. It excludes a bare CR, which the JVM treats as a line
// break.
var buildAttribute = regexp.MustCompile(
	`^(?:Created-By|Built-By|Built-On|Build-Date|Build-Jdk|Build-Jdk-Spec|Build-Time|Build-Timestamp): [^\r\n\x00]*\r?\n$`)

// WithoutBuild strips build metadata, such as Built-By, from a manifest. Other attributes keep their order; some,
// such as Class-Path and Multi-Release, determine which code runs.
func WithoutBuild(manifest []byte) []byte {
	var out []byte
	skipped := false
	for line := range bytes.Lines(manifest) {
		// A leading space marks a continuation line. A line that contains a CR without an LF does not count as a
		// continuation, because the JVM would read the text after the CR as a new attribute.
		hasBareCR := bytes.Contains(bytes.TrimSuffix(line, []byte("\r\n")), []byte("\r"))
		continues := bytes.HasPrefix(line, []byte(" ")) && !hasBareCR
		skipped = buildAttribute.Match(line) || skipped && continues
		if !skipped {
			out = append(out, line...)
		}
	}
	return out
}

var (
	continuation       = regexp.MustCompile(`(\r\n|\r|\n) `)
	indexedJar         = regexp.MustCompile(`[^\r\n]*\.jar\b`)
	classPathAttribute = regexp.MustCompile(`(?i)(?:^|[\r\n])Class-Path:([^\r\n]*)`)
)

// indexEntry is the name of the jar index. The index lists other jars, from which Java 17 also loads classes (JAR File
// Specification, "JAR Index").
const indexEntry = "META-INF/INDEX.LIST"

// ClassPath returns the URLs that a jar's manifest and jar index add to the class path. Like the JVM, it ignores case
// and a trailing slash when it looks for these two entries.
func ClassPath(j Reader) ([]string, error) {
	var urls []string
	for _, name := range j.Names() {
		entry := strings.ToUpper(strings.TrimSuffix(name, "/"))
		if entry != ManifestEntry && entry != indexEntry {
			continue
		}
		text, err := j.Read(name)
		if err != nil {
			return nil, err
		}

		if entry == indexEntry {
			urls = append(urls, indexedJar.FindAllString(string(text), -1)...)
			continue
		}
		for _, match := range classPathAttribute.FindAllSubmatch(continuation.ReplaceAll(text, nil), -1) {
			urls = append(urls, strings.Fields(string(match[1]))...)
		}
	}
	return urls, nil
}
