package versions

// Generation is the revision of the broker patch. Increment it when a hunk, anchor or format changes in a way that
// is visible to a patched node.
const Generation = 5

// GenerationDate is when the patch was last revised. It dates an SBOM unless SOURCE_DATE_EPOCH is set, because the time
// of the build would make the output irreproducible.
const GenerationDate = "2027-01-02T00:00:00Z"
