package clustercmd

import (
	"context"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

// NewLag returns the lag command.
func NewLag(env *cmdutil.Env) *cobra.Command {
	var c connection
	var format cmdutil.Format
	cmd := &cobra.Command{
		Use:   "lag [TOPIC | PARTITION]...",
		Short: "Show the log end offset and lag of each replica",
		Long: `Read the log end offset of each replica from its own broker. Without arguments, caught-up replicas are
omitted. This also works for leaderless partitions.

Requires DESCRIBE on the topics and on the cluster.`,
		Example: "  observer-patch lag orders --bootstrap-server kafka-1:9092",
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := c.connect(env)
			if err != nil {
				return err
			}
			defer client.Close()
			return runLag(cmd.Context(), env, client, format, args)
		},
	}
	c.addFlags(cmd.Flags())
	format.AddFlag(cmd)
	return cmd
}

func runLag(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, format cmdutil.Format, names operate.Selector,
) error {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	if err := names.Validate(s); err != nil {
		return err
	}
	if err := client.ReadLogs(ctx, s, false, func(t *kafka.Topic, p *kafka.Partition, _ int32) bool {
		return names.Matches(t.Name, health.Name(t, p))
	}); err != nil {
		return err
	}
	rows := status.Lag(s, len(names) > 0)
	if len(rows) == 0 && format == "table" {
		_, err := fmt.Fprintln(env.Out, "every replica has every record")
		return err
	}
	return cmdutil.PrintRows(env.Out, format, rows, table.Row{"partition", "broker", "role", "log end", "behind"},
		func(r status.ReplicaLag) table.Row {
			end, behind := "?", r.Problem
			if r.LogEnd.Known {
				end = fmt.Sprint(r.LogEnd.V)
			}
			if r.Behind.Known && r.Problem == "" {
				behind = fmt.Sprint(r.Behind.V)
			}
			return table.Row{r.Partition, r.Broker, r.Role, end, behind}
		})
}
