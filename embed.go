// Package observerpatch embeds the list of supported Kafka versions, the lock files and the broker patch, so that each
// binary contains exactly one revision of the patch.
package observerpatch

import (
	"embed"
	"io/fs"
)

//go:embed advisories.yaml versions.yaml versions.lock outputs.lock anchors patches
var data embed.FS

// Data returns the embedded files with the paths they have in the repository:
// advisories.yaml, versions.yaml, versions.lock, outputs.lock, anchors/ and patches/.
func Data() fs.FS { return data }
