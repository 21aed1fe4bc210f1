package host

import (
	"path"
	"strings"
)

// ExplainVendor says why a bundle cannot patch a Kafka that a vendor compiled, given the path of its core jar. The
// result is a clause to append to a message, or empty for any other file.
func ExplainVendor(file string) string {
	m := coreJar.FindStringSubmatch(path.Base(file))
	if m == nil || strings.Trim(m[2], "0123456789.") == "" {
		return ""
	}
	origin := "not one of upstream's releases"
	if strings.HasSuffix(m[2], "-ccs") || strings.HasSuffix(m[2], "-ce") {
		origin = "Confluent's own build of Kafka"
	}
	return "; " + path.Base(file) + " is " + origin + ". A bundle is proven only against upstream's jars, and would " +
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
