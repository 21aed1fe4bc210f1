package advice

import (
	"errors"
	"fmt"

	"observer-patch/internal/errkind"
)

// suggestingError is an error whose message mentions steps.
type suggestingError struct {
	error
	steps []Step
}

func (e *suggestingError) Unwrap() error { return e.error }

// Errorf is like [fmt.Errorf], but remembers the arguments that are steps for [Suggested]. Format them with %s.
func Errorf(format string, args ...any) error {
	err := &suggestingError{error: fmt.Errorf(format, args...)}
	for _, arg := range args {
		if step, ok := arg.(Step); ok {
			err.steps = append(err.steps, step)
		}
	}
	return err
}

// ErrorWithSteps returns an error that ends with the steps, each on a line of its own.
func ErrorWithSteps(problem string, steps []Step) error {
	if len(steps) > 0 {
		problem += ":"
	}
	for _, step := range steps {
		problem += "\n  " + step.Instruction(Connection{})
	}
	return &suggestingError{error: errors.New(problem), steps: steps}
}

// Refusef is like [Errorf], for an operation that a safety check rejects. The error has the kind [errkind.Refused].
func Refusef(format string, args ...any) error { return errkind.Refused.Wrap(Errorf(format, args...)) }

// Suggested returns the steps that err and its causes mention, the outermost first. They may lack a target that only
// the operator can choose, such as the file of a reassignment.
func Suggested(err error) []Step {
	var steps []Step
	for {
		suggesting, ok := errors.AsType[*suggestingError](err)
		if !ok {
			return steps
		}
		steps = append(steps, suggesting.steps...)
		err = suggesting.error
	}
}
