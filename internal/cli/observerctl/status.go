package observerctl

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
)

type statusOptions struct {
	cmdutil.Connection
	format          cli.Format
	verbose         bool
	ignoreTopics    []string
	controllerRacks []string
	restart         []int32
}

// NewStatus returns the status command.
func NewStatus(env *cmdutil.Env) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show availability, protection, observer lag and quorum",
		Long: `Report whether writes work, which topics have observers, how far the observers lag, and whether the
controller quorum would survive a rack outage. For each problem, print the cause and what to do. The command is
read-only.

It exits with 1 if a node or replica is unhealthy, a partition lacks an observer, or a recovery is unfinished.
With --can-restart, it exits with 0 only if the given nodes can safely restart now, all at the same time.

Requires DESCRIBE and DESCRIBE_CONFIGS on all topics and on the cluster.`,
		Example: `  observerctl status --bootstrap-server kafka-1:9092
  observerctl status --controller-rack 101=a,102=b,103=c -o json
  observerctl status --can-restart 2
  observerctl status --can-restart 1,4,101`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runStatus(cmd.Context(), env, &o) },
	}

	f := cmd.Flags()
	o.Scope.Reporting = true
	o.Connection.AddFlags(f)
	f.BoolVarP(&o.verbose, "verbose", "v", false, "also show risks, finding IDs, brokers, racks and unhealthy partitions")
	addNodesFlag(f, &o.restart, "can-restart",
		"only check whether the brokers or controllers with these `IDS` can restart together")
	cmdutil.AddTopologyFlags(f, &o.ignoreTopics, &o.controllerRacks)
	o.format.AddFlag(cmd)
	return cmd
}

// addNodesFlag registers a flag for a list of node IDs.
func addNodesFlag(f *pflag.FlagSet, ids *[]int32, name, usage string) {
	f.Int32SliceVar(ids, name, nil, usage)
	f.Lookup(name).DefValue = "" // pflag would print "(default [])"
}

func runStatus(ctx context.Context, env *cmdutil.Env, o *statusOptions) error {
	client, err := o.Connect(env)
	if err != nil {
		return err
	}
	defer client.Close()

	inspect := client.InspectHealth
	if len(o.restart) > 0 {
		inspect = client.InspectForRestart
	}
	s, err := inspect(ctx)
	if err != nil {
		return err
	}

	racks, err := cmdutil.ParseControllerRacks(s.Quorum, o.controllerRacks)
	if err != nil {
		return err
	}

	options := status.Options{IgnoreTopics: o.ignoreTopics, ControllerRacks: racks, Extend: env.Full.Status}
	if len(o.restart) > 0 {
		return checkRestart(env, o, s, options)
	}

	r := status.NewReport(s, options)
	if err := printStatus(env, o, r); err != nil {
		return err
	}
	if r.Verdict != status.OK {
		return cli.ErrReported
	}
	return nil
}

func printStatus(env *cmdutil.Env, o *statusOptions, r *status.Report) error {
	if done, err := o.format.EncodeJSON(env.Out, r); done {
		return err
	}
	return WriteStatus(env.Wrapping().Out, r, o.Flags(), o.verbose)
}

func checkRestart(env *cmdutil.Env, o *statusOptions, s *kafka.Snapshot, options status.Options) error {
	check, err := status.CanRestart(s, o.restart, options)
	if err != nil {
		return err
	}

	done, err := o.format.EncodeJSON(env.Out, check)
	if !done {
		err = writeRestartCheck(env.Wrapping().Out, check)
	}
	if err == nil && !check.Safe {
		return cli.ErrReported
	}
	return err
}
