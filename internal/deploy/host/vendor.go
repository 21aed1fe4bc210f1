package host

import (
	"path"
	"strings"
)

// ExplainVendor explains why a vendor's build of Kafka cannot be patched. If file is a core jar whose version has a
// vendor suffix, such as kafka_2.13-7.9.0-ccs.jar, it returns a clause to append to an error message. Otherwise it
// returns "".
func ExplainVendor(file string) string {
	m := coreJar.FindStringSubmatch(path.Base(file))
	if m == nil || strings.Trim(m[2], "0123456789.") == "" {
		return ""
	}
	origin := "not an upstream build of Kafka"
	if strings.HasSuffix(m[2], "-ccs") || strings.HasSuffix(m[2], "-ce") {
		origin = "Confluent's own build of Kafka"
	}
	return "; " + path.Base(file) + " is " + origin + ". A bundle is verified only against upstream's jars, and would " +
		"undo or break the vendor's changes: start from upstream's tarball or image"
}

// explainVendor returns [ExplainVendor] for the home's core jar.
func (h *Home) explainVendor() string {
	for _, f := range h.filesWith(coreClass) {
		if reason := ExplainVendor(f.name); reason != "" {
			return reason
		}
	}
	return ""
}
