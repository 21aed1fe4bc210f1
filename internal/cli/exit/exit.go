// Package exit defines the exit codes that scripts rely on.
package exit

import "observer-patch/internal/errkind"

// The exit codes of every command. Drift, Integrity and Refused correspond to the [errkind.Kind] of the same name.
const (
	Done      = 0
	Failed    = 1
	Usage     = 2
	Drift     = 3 // the patch does not apply to Kafka's sources
	Integrity = 4 // a build verification, digest check or signature check failed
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
