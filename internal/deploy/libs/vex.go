package libs

import "observer-patch/internal/pipeline/bundle"

// VEXFile is the name of the OpenVEX document among the documents of a tarball.
const VEXFile = "openvex.json"

// VEX states which CVEs the backports in a bundle fix.
type VEX interface {
	// Fixes returns the IDs of these CVEs.
	Fixes() []string
	// Document returns the OpenVEX document of a result with these jars. imageDigests has the digests under which the
	// result can be pulled, and is empty for a tarball.
	Document(b *bundle.Bundle, jars []bundle.Library, imageDigests ...string) ([]byte, error)
}
