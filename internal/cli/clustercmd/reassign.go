package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/placement"
	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/textutil"
)

type reassignOptions struct {
	connection
	throttle int64
	backup   string
	cancel   bool
	dryRun   bool
}

// NewReassign returns the reassign command.
func NewReassign(env *cmdutil.Env) *cobra.Command {
	var o reassignOptions
	cmd := &cobra.Command{
		Use:   "reassign FILE [TOPIC]... | --cancel [TOPIC]...",
		Short: "Move replicas and observers to other brokers",
		Long: `Reassign partitions according to FILE, which contains either assignments in the JSON format of
kafka-reassign-partitions, or the placement constraints of multi-region clusters for the topics that you name:

  {"version": 2, "replicas": [{"count": 1, "constraints": {"rack": "a"}},
                              {"count": 1, "constraints": {"rack": "b"}}],
   "observers": [{"count": 1, "constraints": {"rack": "c"}}]}

A placement moves as few replicas as possible. An observer is removed only once its successor has caught up.
Replication is throttled until the end. If this command is interrupted, the reassignment continues in Kafka: run
the same command again to finish it, or use --cancel.

Requires ALTER and ALTER_CONFIGS on the cluster, ALTER_CONFIGS on the topics, and the ACLs of
'observer-patch status'.`,
		Example: `  observer-patch reassign placement.json orders payments --dry-run
  observer-patch reassign assignments.json --throttle 100 --backup before.json
  observer-patch reassign --cancel`,
		RunE: func(cmd *cobra.Command, args []string) error { return runReassign(cmd.Context(), env, &o, args) },
	}
	o.connection.addFlags(cmd.Flags())
	cmd.Flags().Int64Var(&o.throttle, "throttle", 50, "replication rate limit per broker in MB/s; 0 for no limit")
	cmd.Flags().StringVar(&o.backup, "backup", "",
		"write the current assignments to this file first; 'reassign' with it undoes the move")
	cmd.Flags().BoolVar(&o.cancel, "cancel", false, "cancel ongoing reassignments and remove their throttle")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "show what would move, and change nothing")
	return cmd
}

func runReassign(ctx context.Context, env *cmdutil.Env, o *reassignOptions, args []string) error {
	if o.throttle < 0 || o.throttle > 100_000 { // kafka-reassign-partitions takes bytes
		return errkind.Invalid.Errorf("--throttle %d: expected MB per second, or 0", o.throttle)
	}
	topics := args
	var file *placement.File
	if !o.cancel {
		var err error
		if file, topics, err = readPlacement(args); err != nil {
			return errkind.Invalid.Wrap(err)
		}
	}
	client, s, err := o.connectToChange(ctx, env, topics...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := operate.ReadAll(ctx, client, s); err != nil {
		return err
	}
	if o.cancel {
		return cancelMoves(ctx, env, o, client, s)
	}
	moves, err := operate.PlanReassignment(s, file)
	if err != nil {
		return err
	}
	printMoves(ctx, env, client, s, moves)
	if len(moves) == 0 {
		fmt.Fprintln(env.Out, "every partition is where it should be")
	}
	if o.dryRun {
		fmt.Fprintln(env.Out, "dry run: nothing was changed")
		return nil
	}
	if o.backup != "" && len(moves) > 0 {
		if err := writeBackup(o.backup, moves); err != nil {
			return err
		}
	}
	progress := &cmdutil.Progress{Out: env.Err}
	moved, err := operate.MoveAll(ctx, client, s, moves, o.throttle*1_000_000, func(p operate.Progress) {
		progress.Show(formatProgress(p))
	})
	progress.Clear()
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted; the reassignment continues in Kafka")
	}
	if err != nil {
		again := ""
		if o.backup != "" {
			again = ", without --backup,"
		}
		return fmt.Errorf("%w. Run the same command again%s to finish the move, or undo it with --cancel; "+
			"both remove the throttle", err, again)
	}
	if len(moves) == 0 {
		return nil
	}
	fmt.Fprintf(env.Out, "%s moved\n", textutil.Count(moved, "partition"))
	if o.backup != "" {
		fmt.Fprintf(env.Out, "undo: %s\n", o.command("observer-patch reassign "+o.backup))
	}
	return nil
}

// readPlacement parses the file in args[0] and returns it with the topics that it applies to.
func readPlacement(args []string) (*placement.File, []string, error) {
	if len(args) == 0 {
		return nil, nil, errors.New("name the file with assignments or a placement; see 'observer-patch reassign --help'")
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return nil, nil, err
	}
	f, err := placement.Parse(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", args[0], err)
	}
	topics := args[1:]
	switch {
	case len(f.Partitions) == 0 && len(topics) == 0:
		return nil, nil, fmt.Errorf("which topics should follow %s? Name them after the file", args[0])
	case len(f.Partitions) > 0 && len(topics) > 0:
		return nil, nil, fmt.Errorf("%s already names its partitions; leave %q out", args[0], topics)
	}
	for _, a := range f.Partitions {
		topics = append(topics, a.Topic)
	}
	slices.Sort(topics)
	return f, slices.Compact(topics), nil
}

func cancelMoves(
	ctx context.Context, env *cmdutil.Env, o *reassignOptions, client *kafka.Client, s *kafka.Snapshot,
) error {
	moves, err := operate.PlanCancel(s)
	if err != nil {
		return err
	}
	printMoves(ctx, env, client, s, moves)
	if o.dryRun {
		fmt.Fprintln(env.Out, "dry run: nothing was changed")
		return nil
	}
	if err := operate.Cancel(ctx, client, s, moves); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s cancelled\n", textutil.Count(len(moves), "move"))
	return nil
}

// printMoves prints the plan and the amount of data to replicate.
func printMoves(ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, moves []operate.Move) {
	if len(moves) == 0 {
		return
	}
	sizes := operate.Sizes(ctx, client, s)
	var total int64
	_ = cmdutil.PrintRows(env.Out, "table", moves, table.Row{"PARTITION", "CURRENT", "TARGET", "COPY TO", "SIZE"},
		func(m operate.Move) table.Row {
			size := sizes[operate.Replica{
				Topic: m.Topic, Partition: m.Partition, Broker: s.Partition(m.Topic, m.Partition).Leader,
			}]
			total += size * int64(len(m.Copies))
			return table.Row{m, cmdutil.Join(m.From), cmdutil.Join(m.To), cmdutil.Join(m.Copies), formatSize(size)}
		})
	if total > 0 {
		fmt.Fprintf(env.Out, "\n%s to copy\n", formatSize(total))
	}
}

// writeBackup never overwrites a file, which may hold the original assignments of a resumed move.
func writeBackup(path string, moves []operate.Move) error {
	if _, err := os.Lstat(path); err == nil {
		return errkind.Refused.Errorf("--backup: %s exists, and may be what undoes an unfinished move; "+
			"leave --backup out to finish that, or name another file", path)
	}
	text, err := json.MarshalIndent(operate.RollbackPlan(moves), "", " ")
	if err != nil {
		return err
	}
	return outdir.WriteFile(path, append(text, '\n'))
}

// formatProgress returns the progress line of a reassignment.
func formatProgress(p operate.Progress) string {
	text := textutil.Count(p.Left, "partition") + " left"
	if p.Total > 0 {
		text = fmt.Sprintf("%d%% of %s copied, %s", 100*p.Copied/p.Total, formatSize(p.Total), text)
	}
	if p.Waiting != "" {
		text += "; waiting: " + p.Waiting
	}
	return text
}

// formatSize formats a number of bytes in SI units, such as "1.5 GB".
func formatSize(n int64) string { return humanize.Bytes(uint64(max(n, 0))) }
