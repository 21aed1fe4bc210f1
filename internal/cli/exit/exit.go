// Package exit defines the exit codes that scripts rely on.
package exit

import "observer-patch/internal/errkind"

// The exit codes of every command. From Drift on, each is named after its [errkind.Kind].
const (
	Done      = 0
	Failed    = 1
	Usage     = 2
	Drift     = 3 // an anchor does not match exactly once
	Integrity = 4 // a proof, digest or signature does not hold
	Refused   = 5 // a safety check rejected the operation
)

// Code returns the exit code for the result of a command.
func Code(err error) int {
	switch errkind.Of(err) {
	case errkind.None:
		return Done
	case errkind.Invalid:
		return Usage
	case errkind.Drift:
		return Drift
	case errkind.Integrity:
		return Integrity
	case errkind.Refused:
		return Refused
	default:
		return Failed
	}
}
