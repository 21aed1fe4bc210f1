package errkind

// A Remedy is an option that avoids an error. It is kept out of the error's message, because the code that fails does
// not know which command is running, and the commands have different flags.
type Remedy struct {
	// Purpose completes a sentence that begins with "To", such as "build without Gradle".
	Purpose string
	// Flag is the flag with its value, if any, such as "--source maven".
	Flag string
	// Setting is the equivalent in a recipe, such as "source: maven". It is empty if there is none.
	Setting string
}

type remedyError struct {
	error
	remedies []Remedy
}

func (e *remedyError) Unwrap() error { return e.error }

// WithRemedies attaches remedies to a non-nil error, without changing its message or kind.
func WithRemedies(err error, remedies ...Remedy) error {
	return &remedyError{error: err, remedies: remedies}
}

// Remedies returns all remedies in err's tree, outermost first. It may return duplicates.
func Remedies(err error) (all []Remedy) {
	switch e := any(err).(type) {
	case *remedyError:
		all = append(all, e.remedies...)
		all = append(all, Remedies(e.error)...)
	case interface{ Unwrap() error }:
		all = Remedies(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, joined := range e.Unwrap() {
			all = append(all, Remedies(joined)...)
		}
	}
	return all
}
