// Package observerctl implements the commands of observerctl, which inspects and configures a Kafka cluster with
// observers (replicas that stay out of the ISR). The commands parse flags and print results. The logic is in the
// packages below internal/cluster. The commands that need the full profile of the patch are in package recoverycmd.
package observerctl

import (
	"context"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cli/observerctl/recoverycmd"
)

// Run runs observerctl with args and returns its exit code. It prints errors to env.Err.
func Run(ctx context.Context, env *cli.Env, args []string) int {
	return RunWith(ctx, cmdutil.Options{}, env, args)
}

// RunWith is like [Run], with the given options.
func RunWith(ctx context.Context, o cmdutil.Options, env *cli.Env, args []string) int {
	commands := func(process *cli.Env) *cobra.Command {
		root := newRoot(&cmdutil.Env{Env: process, Options: o})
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
func Commands(process *cli.Env) *cobra.Command { return newRoot(&cmdutil.Env{Env: process}) }

func newRoot(env *cmdutil.Env) *cobra.Command {
	env.Full = recoverycmd.Profile()
	groups := []cli.Group{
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
				NewElect(env),
				NewAcceptLoss(env),
				NewDrain(env),
				NewReassign(env),
			},
		},
	}
	if env.Full.Commands != nil {
		groups = append(groups, env.Full.Commands(env))
	}
	return cli.NewRoot(env.Env, cli.Program{
		Name:    cli.Observerctl,
		Summary: "Operate observer replicas for Apache Kafka. To build the patched jars, use observer-patch.",
		Groups:  groups,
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
