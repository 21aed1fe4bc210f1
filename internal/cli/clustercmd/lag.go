package clustercmd

import (
	"context"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

// NewLag returns the lag command.
func NewLag(env *cmdutil.Env) *cobra.Command {
	var c connection
	var format cmdutil.Format
	cmd := &cobra.Command{
		Use:   "lag [TOPIC[:PARTITION]]...",
		Short: "Show the log end offset and lag of each replica",
		Long: `Show each replica's log end offset, its lag in records and in time, and its condition: in sync, caught up,
lagging, stalled, diverged, offline or unknown. Without arguments, healthy replicas are omitted. This also works for
leaderless partitions.

Requires DESCRIBE and READ on the topics, and DESCRIBE on the cluster.`,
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
	s, err := client.Inspect(ctx)
	if err != nil {
		return err
	}
	if err := names.Validate(s); err != nil {
		return err
	}

	rows := status.Lag(s, names)
	if len(rows) == 0 && format == "table" {
		_, err := fmt.Fprintln(env.Out, "every replica is in sync or caught up")
		return err
	}

	header := table.Row{"partition", "broker", "role", "log end", "behind", "time", "condition"}
	return cmdutil.PrintRows(env.Out, format, rows, header, func(r status.ReplicaLag) table.Row {
		end := "?"
		behind := "?"
		delay := "?"
		condition := string(r.Condition)
		if r.LogEnd.Known {
			end = fmt.Sprint(r.LogEnd.Value)
		}
		if r.Behind.Known {
			behind = fmt.Sprint(r.Behind.Value)
			delay = status.FormatDelay(r.BehindMs.Value)
		}
		if r.Problem != "" {
			condition += ": " + r.Problem
		}
		return table.Row{r.Partition, r.Broker, r.Role, end, behind, delay, condition}
	})
}
