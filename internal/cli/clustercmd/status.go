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
		Long: `Look at a cluster and change nothing. The first line is the verdict. Then come its cause, what to do,
and what not to do. With -v you also see each broker and zone, and what would stop without it.

The exit code is 0 when nothing is wrong, and 1 otherwise. You need DESCRIBE and DESCRIBE_CONFIGS on the
topics and on the cluster. READ on the topics shows why an observer has stopped replicating.`,
		Example: `  observer-patch status --bootstrap-server kafka-1:9092
  observer-patch status -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runStatus(cmd.Context(), env, &o) },
	}
	o.connection.flags(cmd.Flags())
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
