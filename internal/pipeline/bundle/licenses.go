package bundle

import (
	"context"
	"fmt"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"observer-patch/internal/upstream/maven"
)

// licenses maps a group:artifact prefix to the license in its POM, as an SPDX expression. The longest prefix wins.
// An unlisted dependency gets the license names of its POM verbatim; see [Contents.ResolveLicenses].
var licenses = map[string]string{
	"com.google.protobuf:":                  "BSD-3-Clause",
	"io.opentelemetry":                      "Apache-2.0",
	"at.yawk.lz4:":                          "Apache-2.0",
	"ch.qos.reload4j:":                      "Apache-2.0",
	"com.dynatrace.hash4j:":                 "Apache-2.0",
	"com.fasterxml.jackson.":                "Apache-2.0",
	"com.github.ben-manes.caffeine:":        "Apache-2.0",
	"com.github.luben:zstd-jni":             "BSD-2-Clause",
	"com.google.errorprone:":                "Apache-2.0",
	"com.google.re2j:":                      "BSD-3-Clause",
	"com.sun.activation:jakarta.activation": "BSD-3-Clause",
	"com.thoughtworks.paranamer:":           "BSD-3-Clause",
	"com.typesafe.scala-logging:":           "Apache-2.0",
	"com.yammer.metrics:":                   "Apache-2.0",
	"commons-beanutils:":                    "Apache-2.0",
	"commons-cli:":                          "Apache-2.0",
	"commons-collections:":                  "Apache-2.0",
	"commons-digester:":                     "Apache-2.0",
	"commons-io:":                           "Apache-2.0",
	"commons-logging:":                      "Apache-2.0",
	"commons-validator:":                    "Apache-2.0",
	"io.dropwizard.metrics:":                "Apache-2.0",
	"io.netty:":                             "Apache-2.0",
	"jakarta.activation:":                   "BSD-3-Clause",
	"jakarta.xml.bind:":                     "BSD-3-Clause",
	"javax.ws.rs:":                          "EPL-2.0 OR GPL-2.0-only WITH Classpath-exception-2.0",
	"net.sf.jopt-simple:":                   "MIT",
	"net.sourceforge.argparse4j:":           "MIT",
	"org.apache.kafka:":                     "Apache-2.0",
	"org.apache.logging.log4j:":             "Apache-2.0",
	"org.apache.yetus:":                     "Apache-2.0",
	"org.apache.zookeeper:":                 "Apache-2.0",
	"org.bitbucket.b_c:jose4j":              "Apache-2.0",
	"org.checkerframework:checker-qual":     "MIT",
	"org.hdrhistogram:":                     "CC0-1.0 OR BSD-2-Clause",
	"org.jline:":                            "BSD-3-Clause",
	"org.jspecify:":                         "Apache-2.0",
	"org.lz4:":                              "Apache-2.0",
	"org.pcollections:":                     "MIT",
	"org.scala-lang:":                       "Apache-2.0",
	"org.scala-lang.modules:":               "Apache-2.0",
	"org.slf4j:":                            "MIT",
	"org.xerial.snappy:":                    "Apache-2.0",
	"org.yaml:snakeyaml":                    "Apache-2.0",
}

// reviewedLicense returns the SPDX expression for an artifact, or "" if it is not listed.
func reviewedLicense(a maven.Coordinates) string {
	id := a.Group + ":" + a.Artifact
	best := ""
	for prefix := range licenses {
		if strings.HasPrefix(id, prefix) && len(prefix) > len(best) {
			best = prefix
		}
	}
	return licenses[best]
}

// HasReviewedLicense reports whether the table of reviewed licenses covers an artifact that versions.lock pins.
func HasReviewedLicense(a maven.Coordinates) bool { return reviewedLicense(a) != "" }

// ResolveLicenses reads the POM of each library in Classpath that is missing from the licenses table, such as a
// dependency added by a new Kafka version. It fails if a POM cannot be read.
func (c *Contents) ResolveLicenses(ctx context.Context, resolver *maven.Resolver) error {
	c.declaredLicenses = map[maven.Coordinates][]string{}
	for _, a := range c.Classpath {
		if reviewedLicense(a.Coordinates) != "" {
			continue
		}
		names, err := resolver.Licenses(ctx, a.Coordinates)
		if err != nil {
			return err
		}
		c.Log.Warn("unreviewed dependency; the SBOM quotes its POM", "artifact", a.Coordinates, "licenses", names)
		c.declaredLicenses[a.Coordinates] = names
	}
	return nil
}

// licensesOf returns an artifact's licenses for the SBOM. It returns an error if no license is known, so that a
// maintainer has to look the license up.
func (c Contents) licensesOf(a maven.Coordinates) (*cdx.Licenses, error) {
	if expression := reviewedLicense(a); expression != "" {
		return &cdx.Licenses{{Expression: expression}}, nil
	}
	quoted := quotedLicenses(c.declaredLicenses[a])
	if quoted == nil {
		return nil, fmt.Errorf("%s:%s: unknown license: its POM declares none; "+
			"look it up and add it to internal/pipeline/bundle/licenses.go", a.Group, a.Artifact)
	}
	return quoted, nil
}

// quotedLicenses converts free-text license names to CycloneDX licenses. It returns nil if names is empty.
func quotedLicenses(names []string) *cdx.Licenses {
	if len(names) == 0 {
		return nil
	}
	var out cdx.Licenses
	for _, name := range names {
		out = append(out, cdx.LicenseChoice{License: &cdx.License{Name: name}})
	}
	return &out
}
