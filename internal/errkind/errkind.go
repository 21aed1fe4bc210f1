// Package errkind classifies errors, so that callers can distinguish them without parsing messages. The commands map
// each kind to an exit code, and package sentinel maps it to a status in its report.
package errkind

import (
	"errors"
	"fmt"
)

// Kind is a class of errors.
type Kind string

// The kinds. None and Other are what [Of] returns for nil and for an unclassified error.
const (
	None      Kind = ""
	Other     Kind = "other"
	Invalid   Kind = "invalid"   // the caller's input is malformed or contradictory
	Drift     Kind = "drift"     // the patch does not apply to Kafka's sources
	Integrity Kind = "integrity" // a build verification, digest check or signature check failed
	Refused   Kind = "refused"   // a safety check rejected the operation
)

// Error attaches a kind to an error without changing its message.
type Error struct {
	Kind Kind
	Err  error
}

// Error implements error.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }

// Wrap returns err as an [*Error] of this kind, or nil if err is nil.
func (k Kind) Wrap(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Kind: k, Err: err}
}

// Errorf is like [fmt.Errorf], but returns an [*Error] of this kind.
func (k Kind) Errorf(format string, args ...any) error {
	return k.Wrap(fmt.Errorf(format, args...))
}

// Of returns the kind of the outermost [*Error] in err's tree.
func Of(err error) Kind {
	if err == nil {
		return None
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return Other
}
