package observerctl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type reassignOptions struct {
	moveOptions
	cancel bool
}

// NewReassign returns the reassign command.
func NewReassign(env *cmdutil.Env) *cobra.Command {
	var o reassignOptions
	cmd := &cobra.Command{
		Use:   "reassign FILE [TOPIC]... | --cancel [TOPIC]...",
		Short: "Move replicas and observers to other brokers",
		Long: `Reassign partitions according to FILE. The file contains either assignments in the JSON format of
kafka-reassign-partitions, or placement constraints for the given topics:

  {"version": 2, "replicas": [{"count": 1, "constraints": {"rack": "a"}},
                              {"count": 1, "constraints": {"rack": "b"}}],
   "observers": [{"count": 1, "constraints": {"rack": "c"}}]}

Constraints are stored as the topics' layout (see 'observerctl protect'). The optional field
observerPromotionPolicy sets the topics' promotion policy. With the minimal profile, it must match the cluster's.

If you interrupt the command, Kafka continues the reassignment. You can then run the command again to finish, or
use --cancel. Canceling does not remove observers that were already added.

Requires the ACLs of 'observerctl protect'.`,
		Example: `  observerctl reassign placement.json orders payments --dry-run
  observerctl reassign assignments.json --throttle 100 --backup before.json
  observerctl reassign --cancel`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.report(env, func(env *cmdutil.Env) error { return runReassign(cmd.Context(), env, &o, args) })
		},
	}

	o.addFlags(cmd)
	cmd.Flags().BoolVar(&o.cancel, "cancel", false, "cancel ongoing reassignments, and remove this tool's throttle")
	return cmd
}

func runReassign(ctx context.Context, env *cmdutil.Env, o *reassignOptions, args []string) error {
	if err := cmdutil.CheckThrottle(o.throttle); err != nil {
		return err
	}
	if o.cancel {
		return runCancel(ctx, env, o, args)
	}

	file, topics, err := readPlacement(args)
	if err != nil {
		return errkind.Invalid.Wrap(err)
	}

	client, s, err := o.connectToMove(ctx, env, topics...)
	if err != nil {
		return err
	}
	defer client.Close()

	r, err := operate.PlanReassignment(s, file)
	if err != nil {
		return err
	}

	planner := o.newPlanner(env, client, func(r operate.Reassignment) {
		cmdutil.PrintLines(env, r.Notes)
		if len(r.Moves) == 0 {
			fmt.Fprintln(env.Out, "every partition is where it should be")
		}
	})
	plan, err := planner.Plan(ctx, s, r, topics)
	if err != nil {
		return err
	}

	plan.Question = fmt.Sprintf("Move %s?", textutil.Count(len(r.Moves), "partition"))
	_, err = o.Runner.Run(ctx, client, s, plan)
	return err
}

func runCancel(ctx context.Context, env *cmdutil.Env, o *reassignOptions, topics []string) error {
	client, s, err := o.connectToMove(ctx, env, topics...)
	if err != nil {
		return err
	}
	defer client.Close()

	r, err := operate.PlanCancel(s)
	if err != nil {
		return err
	}

	planner := o.newPlanner(env, client, func(r operate.Reassignment) { cmdutil.PrintLines(env, r.Notes) })
	plan := planner.Cancel(ctx, s, r, topics)
	plan.Question = fmt.Sprintf("Cancel %s, and remove this tool's throttle?", textutil.Count(len(r.Moves), "move"))
	if done, err := o.Runner.Run(ctx, client, s, plan); !done {
		return err
	}

	fmt.Fprintf(env.Out, "%s cancelled\n", textutil.Count(len(r.Moves), "move"))
	return nil
}

// readPlacement parses the file in args[0] and returns it with the topics that it applies to.
func readPlacement(args []string) (*layout.File, []string, error) {
	if len(args) == 0 {
		return nil, nil, errors.New("specify a file with assignments or constraints; see 'observerctl reassign --help'")
	}

	text, err := textutil.ReadFile(args[0], layout.MaxFileBytes, encoding.Nop)
	if err != nil {
		return nil, nil, err
	}

	f, err := layout.ParseFile(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", args[0], err)
	}

	topics := args[1:]
	switch {
	case len(f.Partitions) == 0 && len(topics) == 0:
		return nil, nil, fmt.Errorf("%s contains placement constraints; specify the topics after the file name", args[0])
	case len(f.Partitions) > 0 && len(topics) > 0:
		return nil, nil, fmt.Errorf("%s already lists its partitions; remove the arguments %q", args[0], topics)
	}

	for _, a := range f.Partitions {
		topics = append(topics, a.Topic)
	}

	slices.Sort(topics)
	return f, slices.Compact(topics), nil
}
