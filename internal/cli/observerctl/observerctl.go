// Package observerctl implements the commands of observerctl, which inspects, configures and recovers a Kafka cluster
// with observers (replicas that stay out of the ISR). The commands parse flags and print results. The logic is in the
// packages below internal/cluster.
package observerctl

import (
	"context"
	"io"

	"github.com/spf13/cobra"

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
}

// Wrapping returns a copy of e that wraps output lines at e.Width. It must not be used for JSON.
func (e *Env) Wrapping() *Env {
	return e.withOutput(textutil.WrappingWriter{Writer: e.Out, Width: e.Width})
}

// withOutput returns a copy of e that writes its results to w.
func (e *Env) withOutput(w io.Writer) *Env {
	process := *e.Env
	process.Out = w
	return &Env{Env: &process, Options: e.Options}
}

// Run runs observerctl with args and returns its exit code. It prints errors to env.Err.
func Run(ctx context.Context, env *cli.Env, args []string) int {
	return Options{}.Run(ctx, env, args)
}

// Run is like the function [Run], with the options in o.
func (o Options) Run(ctx context.Context, env *cli.Env, args []string) int {
	commands := func(process *cli.Env) *cobra.Command {
		root := newRoot(&Env{Env: process, Options: o})
		// Register completions only when the shell asks for them. cobra never frees a command tree that has flag completions,
		// and some tests run millions of commands in one process.
		if cli.IsCompletionRequest(args) {
			addCompletions(root)
		}
		return root
	}
	return cli.Execute(ctx, env, commands, args)
}

// Commands returns the command tree of observerctl.
func Commands(process *cli.Env) *cobra.Command { return newRoot(&Env{Env: process}) }

func newRoot(env *Env) *cobra.Command {
	return cli.NewRoot(env.Env, cli.Program{
		Name:    cli.Observerctl,
		Summary: "Operate observer replicas for Apache Kafka. To build the patched jars, use observer-patch.",
		Groups: []cli.Group{
			{
				Title: "Inspect a cluster",
				Commands: []*cobra.Command{
					NewContext(env),
					NewStatus(env),
					NewLag(env),
					NewWatch(env),
				},
			},
			{
				Title: "Configure a cluster",
				Commands: []*cobra.Command{
					NewProtect(env),
					NewPolicy(env),
					NewPromote(env),
					NewDemote(env),
					NewSwitchover(env),
					NewDrain(env),
					NewReassign(env),
				},
			},
			{
				Title: "Recover a cluster",
				Commands: []*cobra.Command{
					NewFailover(env),
					NewSalvage(env),
					NewQuorum(env),
				},
			},
		},
	})
}

// addCompletions offers the saved contexts for the --context flag of cmd and its descendants.
func addCompletions(cmd *cobra.Command) {
	// Registering fails only for a command without the flag.
	_ = cmd.RegisterFlagCompletionFunc("context", completeContexts)
	for _, sub := range cmd.Commands() {
		addCompletions(sub)
	}
}
