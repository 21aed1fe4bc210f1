package observerctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/textutil"
)

// NewLag returns the lag command.
func NewLag(env *cmdutil.Env) *cobra.Command {
	var c cmdutil.Connection
	var format cli.Format
	cmd := &cobra.Command{
		Use:   "lag [TOPIC[:PARTITION]]...",
		Short: "Show the log end offset and lag of each replica",
		Long: `Show each replica's log end offset, condition, and lag in records and in time. A time marked "est." is
estimated from record timestamps. Without arguments, healthy replicas are omitted.

Requires the ACLs of 'observerctl status'.`,
		Example: "  observerctl lag orders --bootstrap-server kafka-1:9092",
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := c.Connect(env)
			if err != nil {
				return err
			}
			defer client.Close()
			return runLag(cmd.Context(), env, client, format, args)
		},
	}

	c.Scope.Reporting = true
	c.AddFlags(cmd.Flags())
	format.AddFlag(cmd)
	return cmd
}

func runLag(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, format cli.Format, names operate.Selector,
) error {
	s, err := client.Inspect(ctx)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		err = s.CheckVisible()
	}
	if err := cmp.Or(err, s.CheckRolesVisible(), names.Validate(s)); err != nil {
		return err
	}

	rows := status.Lag(s, names)
	if done, err := format.EncodeJSON(env.Out, rows); done {
		return err
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(env.Out, "every replica is in sync or caught up")
		return err
	}
	return printLag(env.Wrapping(), rows, len(names) > 0)
}

// printLag prints the table of replicas, followed by each distinct problem. Internal topics are summarized in one line,
// unless named is set, which means that the user selected topics by name.
func printLag(env *cmdutil.Env, rows []status.ReplicaLag, named bool) error {
	internal, listed := lo.FilterReject(rows, func(r status.ReplicaLag, _ int) bool {
		return !named && textutil.IsInternalPartition(r.Partition)
	})
	slices.SortStableFunc(listed, func(a, b status.ReplicaLag) int {
		return textutil.ApplicationsFirst(a.Partition, b.Partition)
	})

	if len(listed) > 0 {
		header := table.Row{"partition", "broker", "role", "log end", "behind", "time", "condition"}
		if err := cmdutil.PrintFitted(env, listed, header, lagRow); err != nil {
			return err
		}
	}

	var counts []string
	for _, alike := range lo.PartitionBy(internal, func(r status.ReplicaLag) health.Condition { return r.Condition }) {
		counts = append(counts, fmt.Sprintf("%s %s", textutil.Count(len(alike), "replica"), alike[0].Condition))
	}
	if len(counts) > 0 {
		fmt.Fprintf(env.Out, "%s: %s; specify a topic to list them\n", cmdutil.InternalTopics, textutil.JoinAnd(counts))
	}

	printLagProblems(env, rows)
	return nil
}

func lagRow(r status.ReplicaLag) table.Row {
	end := "?"
	behind := "?"
	delay := "?"
	if r.LogEnd.Known {
		end = fmt.Sprint(r.LogEnd.Value)
	}
	if r.Behind.Known {
		behind = fmt.Sprint(r.Behind.Value)
	}
	if r.BehindMs.Known {
		delay = status.FormatDelay(r.BehindMs.Value)
	} else if r.EstimatedMs.Known {
		delay = "est. " + status.FormatDelay(r.EstimatedMs.Value)
	}
	return table.Row{r.Partition, r.Broker, r.Role, end, behind, delay, r.Condition}
}

func printLagProblems(env *cmdutil.Env, rows []status.ReplicaLag) {
	problemOf := func(r status.ReplicaLag) status.ReplicaLag {
		return status.ReplicaLag{Broker: r.Broker, Problem: r.Problem}
	}

	for _, alike := range lo.PartitionBy(rows, problemOf) {
		first := alike[0]
		if first.Problem == "" || first.Problem == health.CauseBrokerOffline { // the table already shows "offline"
			continue
		}

		partitions := lo.Map(alike, func(r status.ReplicaLag, _ int) string { return r.Partition })
		fmt.Fprintf(env.Out, "broker %d, on %s: %s\n", first.Broker, textutil.JoinFirst(partitions), first.Problem)
	}
}
