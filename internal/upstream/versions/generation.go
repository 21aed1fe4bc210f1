package versions

// Generation is the revision of the broker patch. Increment it when a hunk, anchor or format changes in a way that
// is visible to a patched node.
const Generation = 5
