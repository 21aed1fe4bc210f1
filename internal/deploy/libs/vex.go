package libs

import "observer-patch/internal/pipeline/bundle"

// VEXFile is the name of the OpenVEX document among the documents of a tarball.
const VEXFile = "openvex.json"

// VEX generates OpenVEX documents, which tell vulnerability scanners which CVEs the user's backports fix.
type VEX interface {
	// Fixes returns the IDs of these CVEs.
	Fixes() []string
	// Document returns the OpenVEX document for an image or tarball that contains the given jars. imageDigests lists the
	// digests by which the image can be pulled, and is empty for a tarball.
	Document(b *bundle.Bundle, jars []bundle.Library, imageDigests ...string) ([]byte, error)
}
