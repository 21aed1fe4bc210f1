// Package cmdutil provides the environment, the flags and the output that the commands of observerctl share.
package cmdutil

import (
	"io"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Options change how commands reach a cluster. The program uses the zero value, and tests set the fields.
type Options struct {
	// Transport, if set, replaces the cluster that the connection flags select.
	Transport kafka.Transport
	// Timeouts apply to the cluster that the connection flags select.
	Timeouts kafka.Timeouts
}

// Env is the environment of a command.
type Env struct {
	*cli.Env
	Options
	Full FullProfile
}

// Wrapping returns a copy of e that wraps output lines at e.Width. It must not be used for JSON.
func (e *Env) Wrapping() *Env {
	return e.withOutput(textutil.WrappingWriter{Writer: e.Out, Width: e.Width})
}

// withOutput returns a copy of e that writes its results to w.
func (e *Env) withOutput(w io.Writer) *Env {
	process := *e.Env
	process.Out = w
	return &Env{Env: &process, Options: e.Options, Full: e.Full}
}
