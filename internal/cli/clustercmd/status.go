package clustercmd

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

type statusOptions struct {
	connection
	format  cmdutil.Format
	verbose bool
}

// NewStatus returns the status command.
func NewStatus(env *cmdutil.Env) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show write availability and recovery steps",
		Long: `Report whether the cluster accepts writes, followed by the cause of any failure, recovery steps and
operations to avoid. With -v, also show the impact of losing each broker and zone. The command is read-only.

The exit code is 0 if the cluster is healthy, and 1 otherwise. Requires DESCRIBE and DESCRIBE_CONFIGS on the
topics and on the cluster, and READ on the topics to diagnose diverged observers.`,
		Example: `  observer-patch status --bootstrap-server kafka-1:9092
  observer-patch status -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runStatus(cmd.Context(), env, &o) },
	}
	o.connection.addFlags(cmd.Flags())
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "also show brokers, zones and unhealthy partitions")
	o.format.AddFlag(cmd)
	return cmd
}

func runStatus(ctx context.Context, env *cmdutil.Env, o *statusOptions) error {
	client, err := o.connect(env)
	if err != nil {
		return err
	}
	defer client.Close()
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	if err := operate.ReadObservers(ctx, client, s); err != nil {
		return err
	}
	r := status.NewReport(s)
	if err := printStatus(env.Out, o, r); err != nil {
		return err
	}
	if r.Verdict != status.OK {
		return cmdutil.ErrReported
	}
	return nil
}

func printStatus(w io.Writer, o *statusOptions, r *status.Report) error {
	if done, err := o.format.EncodeJSON(w, r); done {
		return err
	}
	for i, a := range r.Do {
		if strings.HasPrefix(a.Command, "observer-patch ") {
			r.Do[i].Command = o.command(a.Command)
		}
	}
	return WriteStatus(w, r, o.verbose)
}
