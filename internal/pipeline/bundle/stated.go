package bundle

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/jar"
)

// MetadataHints holds licenses and Maven groups collected from a distribution's LICENSE file and from the POMs in its
// jars. They fill the gaps for jars that have no such metadata of their own.
type MetadataHints struct {
	// licenses maps the name of a jar, without the extension, to the name of its license.
	licenses map[string]string
	// licenseTexts maps such a name to the path of the license's text in the distribution, if LICENSE gives one.
	licenseTexts map[string]string
	// groups maps an artifact ID to the Maven groups under which other jars' POMs depend on it.
	groups map[string][]string
}

// NewMetadataHints returns an empty [MetadataHints].
func NewMetadataHints() MetadataHints {
	return MetadataHints{licenses: map[string]string{}, licenseTexts: map[string]string{}, groups: map[string][]string{}}
}

var (
	licenseSection = regexp.MustCompile(`(?m)^-{10,}\s*$`)
	licensedJar    = regexp.MustCompile(`(?m)^(?:- )?([\w.-]+-\d[\w.-]*)(?:.*\bsee:? +(\S+))?`)
	sectionText    = regexp.MustCompile(`(?m)^see:? +(\S+)`)
)

// AddLicenseFile parses the LICENSE file of upstream's distribution. Each section consists of a line of dashes, the
// name of a license, and one line for each jar under that license. The section or a jar's line may point to the
// license's text.
func (s MetadataHints) AddLicenseFile(text string) {
	for _, section := range licenseSection.Split(text, -1)[1:] {
		license, jars, _ := strings.Cut(strings.TrimSpace(section), "\n")
		if strings.HasSuffix(license, "under the Apache") { // the first section has a sentence instead of a name
			license = "Apache License Version 2.0"
		}

		shared := ""
		if match := sectionText.FindStringSubmatch(jars); match != nil {
			shared = match[1]
		}
		for _, match := range licensedJar.FindAllStringSubmatch(jars, -1) {
			name := strings.TrimSuffix(match[1], ".jar")
			s.licenses[name], s.licenseTexts[name] = license, cmp.Or(match[2], shared)
		}
	}
}

var pomDependency = regexp.MustCompile(
	`<dependency>\s*<groupId>([\w.-]+)</groupId>\s*<artifactId>([\w.-]+)</artifactId>`)

// AddDependencies records the Maven group of each dependency in a jar's POMs.
func (s MetadataHints) AddDependencies(j jar.Reader) error {
	for _, entry := range jar.Files(j) {
		if isPOM, _ := path.Match("META-INF/maven/*/*/pom.xml", entry); !isPOM {
			continue
		}

		text, err := j.Read(entry)
		if err != nil {
			return err
		}
		for _, match := range pomDependency.FindAllStringSubmatch(string(text), -1) {
			s.groups[match[2]] = lo.Union(s.groups[match[2]], match[1:2])
		}
	}
	return nil
}

// gradleProjects maps a Maven group to a pattern for its artifact IDs. It covers libraries that are common in Kafka
// images but contain no POM, because they are built with Gradle.
var gradleProjects = map[string]*regexp.Regexp{
	"io.opentelemetry":                 regexp.MustCompile(`^opentelemetry-(api|common|context|exporter|sdk)(-|$)`),
	"io.opentelemetry.instrumentation": regexp.MustCompile(`^opentelemetry-(instrumentation-api|kafka-clients)(-|$)`),
	"io.opentelemetry.proto":           regexp.MustCompile(`^opentelemetry-proto$`),
	"io.grpc":                          regexp.MustCompile(`^grpc-(api|context|core|netty|protobuf|stub|util)(-|$)`),
	"org.jetbrains.kotlin":             regexp.MustCompile(`^kotlin-stdlib(-|$)`),
	"com.squareup.okio":                regexp.MustCompile(`^okio(-jvm)?$`),
}

// Complete fills in the missing license and coordinates of l if the hints are unambiguous. j is the content of l.
func (s MetadataHints) Complete(l *Library, j jar.Reader) {
	name := path.Base(l.Path)
	if license := s.licenses[strings.TrimSuffix(name, ".jar")]; license != "" && len(l.Licenses) == 0 {
		l.Licenses = []string{license}
	}

	artifact, version := SplitJarName(name)
	groups := s.groups[artifact]
	for group, artifacts := range gradleProjects {
		if artifacts.MatchString(artifact) {
			groups = lo.Union(groups, []string{group})
		}
	}

	hasVersion := plainVersion.MatchString(strings.TrimSuffix(version, "-alpha")) && manifestAllows(j, version)
	if l.Evidence == "" && len(groups) == 1 && hasVersion {
		l.Coordinates = jarCoordinates(groups[0], artifact, version)
		l.Evidence = "file-name"
	}
}
