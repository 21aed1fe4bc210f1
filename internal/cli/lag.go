package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// lagRow is one replica in the output of lag.
type lagRow struct {
	Partition string `json:"partition"`
	Broker    int32  `json:"broker"`
	Role      string `json:"role"`
	// LogEnd is the offset after its last record, Behind how many records of the leader it lacks.
	LogEnd  kafka.Value[int64] `json:"logEnd"`
	Behind  kafka.Value[int64] `json:"behind"`
	Problem string             `json:"problem"`
}

func newLagCommand(env *Env) *cobra.Command {
	var c connection
	var format format
	cmd := &cobra.Command{
		Use:   "lag [TOPIC | PARTITION]...",
		Short: "Show how many records each replica lacks, also without a leader",
		Long: `Ask each broker where its own logs end. Without arguments you see only the replicas that lack something, or
whose partition has no leader.

You need DESCRIBE on the topics and on the cluster.`,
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
	c.flags(cmd.Flags())
	format.flag(cmd)
	return cmd
}

func runLag(ctx context.Context, env *Env, client *kafka.Client, format format, names []string) error {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	if err := chosenExist(s, names); err != nil {
		return err
	}
	if err := client.ReadLogs(ctx, s, false, func(t *kafka.Topic, p *kafka.Partition, _ int32) bool {
		return chosen(names, t.Name, operate.Name(t, p))
	}); err != nil {
		return err
	}
	rows := lagRows(s, len(names) > 0)
	if len(rows) == 0 && format == "table" {
		_, err := fmt.Fprintln(env.Out, "every replica has every record")
		return err
	}
	return printRows(env.Out, format, rows, table.Row{"partition", "broker", "role", "log end", "behind"}, func(r lagRow) table.Row {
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

// lagRows returns the replicas whose logs were read; without all only those that lack something or have no leader.
func lagRows(s *kafka.Snapshot, all bool) []lagRow {
	rows := []lagRow{}
	for t, p := range s.Partitions() {
		leader := p.Log(p.Leader)
		for _, l := range p.Logs {
			r := lagRow{Partition: operate.Name(t, p), Broker: l.Broker, Role: "follower", LogEnd: l.End, Problem: l.Problem}
			switch {
			case l.Broker == p.Leader:
				r.Role = "leader"
			case s.Observer(t, p, l.Broker):
				r.Role = "observer"
			case slices.Contains(p.ISR, l.Broker):
				r.Role = "in sync"
			}
			switch {
			case p.Leader == kafka.None && r.Problem == "":
				r.Problem = "no leader"
			case l.End.Known && leader.End.Known:
				r.Behind = kafka.Known(max(0, leader.End.V-l.End.V))
				if l.End.V > leader.End.V {
					r.Problem = "has records that the leader lost"
				}
			}
			if all || r.Problem != "" || r.Behind.V > 0 {
				rows = append(rows, r)
			}
		}
	}
	return rows
}
