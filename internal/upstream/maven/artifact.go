// Package maven downloads artifacts with the user's mvn, verifies them against versions.lock and caches them.
package maven

import "observer-patch/internal/upstream/versions"

// Coordinates identify a Maven artifact.
type Coordinates = versions.Coordinates

// Artifact is a file that was checked against the lock.
type Artifact struct {
	Coordinates Coordinates
	// SHA256 is the verified digest in lowercase hex.
	SHA256 string
	// Path is the file in the cache. Callers must not modify it.
	Path string
}
