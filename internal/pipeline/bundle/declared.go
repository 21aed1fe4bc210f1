package bundle

import (
	"path"
	"regexp"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
)

// readLicenses sets the licenses that j declares for l and its embedded artifacts. Unreadable entries are ignored.
func (l *Library) readLicenses(j jar.Reader) {
	l.Licenses = pomLicenses(j, l.Coordinates)
	if len(l.Licenses) == 0 {
		// Most POMs inherit their licenses from a parent POM that is not in the jar, but the library's build often copies the
		// inherited licenses to the manifest.
		l.Licenses = manifestLicenses(j)
	}
	l.EmbeddedLicenses = map[Coordinates][]string{}
	for _, c := range l.Embedded {
		l.EmbeddedLicenses[c] = pomLicenses(j, c)
	}
}

// pomLicenses returns the license names in j's copy of the POM of c.
func pomLicenses(j jar.Reader, c Coordinates) []string {
	text, err := j.Read(path.Join("META-INF/maven", c.Group, c.Artifact, "pom.xml"))
	if err != nil {
		return nil
	}
	return licenseNames(maven.OwnLicenses(text))
}

var (
	bundleLicense = regexp.MustCompile(`(?mi)^Bundle-License: (.*)$`)
	licenseClause = regexp.MustCompile(`(?:"[^"]*"|[^,"])+`)
	licenseName   = regexp.MustCompile(`^\s*(?:"([^"]*)"|([^\s;"]+))\s*(?:;|$)`)
)

// manifestLicenses returns the names, usually URLs, in the Bundle-License header (OSGi Core, "Bundle-License").
func manifestLicenses(j jar.Reader) []string {
	manifest, _ := j.Read(jar.ManifestEntry) // a missing manifest is treated as empty
	mainSection, _, _ := strings.Cut(strings.ReplaceAll(string(manifest), "\r\n", "\n"), "\n\n")
	header := bundleLicense.FindStringSubmatch(strings.ReplaceAll(mainSection, "\n ", ""))
	if header == nil {
		return nil
	}

	var names []string
	for _, clause := range licenseClause.FindAllString(header[1], -1) {
		name := licenseName.FindStringSubmatch(clause)
		if name == nil {
			// Free text, such as "Apache License, Version 2.0", whose commas do not separate licenses.
			return licenseNames(header[1:])
		}
		names = append(names, name[1]+name[2])
	}
	return licenseNames(names)
}

// licenseNames removes duplicates, empty strings and placeholders such as "${license}".
func licenseNames(texts []string) []string {
	return lo.Uniq(lo.FilterMap(texts, func(text string, _ int) (string, bool) {
		text = strings.TrimSpace(text)
		return text, text != "" && text != "<<EXTERNAL>>" && !strings.Contains(text, "${")
	}))
}
