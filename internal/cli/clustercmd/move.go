package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/textutil"
)

// moveOptions holds the flags of the commands that reassign partitions.
type moveOptions struct {
	changer
	throttle int64
	backup   string
	verbose  bool
	// warnsOfRemovals is set if the operator has not named the replicas that the command removes.
	warnsOfRemovals bool
}

func (o *moveOptions) addFlags(cmd *cobra.Command) {
	o.changer.addFlags(cmd)
	f := cmd.Flags()
	f.Int64Var(&o.throttle, "throttle", defaultThrottle, "replication rate limit per broker in MB/s; 0 for no limit")
	f.StringVar(&o.backup, "backup", "",
		"write the current assignments to this file first; 'reassign' with it undoes the move")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list all moves")
}

// defaultThrottle is in MB/s.
const defaultThrottle = 50

func checkThrottle(megabytes int64) error {
	if megabytes < 0 || megabytes > 100_000 { // more is probably meant as bytes, which kafka-reassign-partitions takes
		return errkind.Invalid.Errorf("--throttle %d: expected MB per second, or 0", megabytes)
	}
	return nil
}

// moveRequest is a reassignment, with the parts of its plan that differ between commands.
type moveRequest struct {
	operate.Reassignment
	// named are the topics that the operator has named; none stands for all.
	named    []string
	question string
	// introduce prints what precedes the moves.
	introduce func()
}

// planMove returns the plan of a reassignment. It refuses moves that do not fit on the disks.
func (o *moveOptions) planMove(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, r moveRequest,
) (*operate.Plan, error) {
	o.outcome.Moves = append(o.outcome.Moves, r.Moves...)

	var disks kafka.Disks
	if len(r.Moves) > 0 {
		disks = client.Disks(ctx, s)
	}
	space, err := operate.CheckSpace(s, r.Moves, disks)
	if err != nil {
		return nil, err
	}
	foreignRates, err := operate.ForeignRates(ctx, client, s, r.Moves)
	if err != nil {
		return nil, err
	}

	plan := &operate.Plan{
		Show: func() error {
			r.introduce()
			o.printMoves(env, s, r.Moves, disks)
			o.printWarnings(env, r.Warnings)
			o.printLimits(env, space.Unchecked, foreignRates)
			return nil
		},
		Question: r.question,
		Risks:    o.risks(s, r.Reassignment, space.NeedSeparateDisks),
		Needs:    r.Needs(s, r.named, o.rate()),
		Safety:   new(r.Plan()),
	}
	o.addMoveSteps(env, plan, o.newMover(client, s, r.Topics), r.Reassignment)
	return plan, nil
}

// move plans and runs a reassignment. done is false after an error or a dry run.
func (o *moveOptions) move(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, r moveRequest,
) (done bool, err error) {
	plan, err := o.planMove(ctx, env, client, s, r)
	if err != nil {
		return false, err
	}
	return o.runner.Run(ctx, client, s, plan)
}

// rate returns --throttle in bytes per second.
func (o *moveOptions) rate() int64 { return o.throttle * humanize.MByte }

func (o *moveOptions) newMover(client *kafka.Client, s *kafka.Snapshot, topics []string) *operate.Mover {
	return &operate.Mover{
		Client:   client,
		Before:   s,
		Topics:   topics,
		Rate:     o.rate(),
		Progress: func(p operate.Progress) { o.progress.Show(formatProgress(p)) },
	}
}

func (o *moveOptions) addMoveSteps(env *cmdutil.Env, plan *operate.Plan, mover *operate.Mover, r operate.Reassignment) {
	again := "Run the same command again"
	if o.backup != "" && len(r.Moves) > 0 {
		again += ", without --backup,"
		plan.Add("write the backup", func(context.Context) error {
			if err := writeBackup(o.backup, r.Moves); err != nil {
				return err
			}

			restore := advice.Step{Kind: advice.Reassign, Targets: advice.Targets{Path: o.backup}}
			o.adviseSteps(env, advice.Undo, append(slices.Clone(r.Undo), restore)...)
			o.backup = "" // The later rounds of a drain keep this file.
			return nil
		})
	}

	plan.Add("store the layout", func(ctx context.Context) error {
		mover.Accepted = plan.Accepted
		return mover.Configure(ctx, r.Config)
	})

	name := "remove leftover throttles"
	if len(r.Moves) > 0 {
		name = "move the replicas"
	}
	plan.Add(name, func(ctx context.Context) error {
		moved, err := mover.Run(ctx, r.Moves)
		if err != nil {
			return advice.Errorf(
				"%w. Submitted copies continue in Kafka. %s to finish the move and remove the throttle, or run %s",
				operate.Interruption(err), again, advice.Step{Kind: advice.CancelReassignment})
		}

		if len(r.Moves) > 0 {
			fmt.Fprintf(env.Out, "%s moved\n", textutil.Count(moved, "partition"))
		}
		return nil
	})
}

func (o *moveOptions) risks(s *kafka.Snapshot, r operate.Reassignment, needSeparateDisks []int32) []string {
	var risks []string
	if len(needSeparateDisks) > 0 {
		risks = append(risks, fmt.Sprintf("The copies fit on %s only if the log directories are on separate disks, "+
			"which Kafka does not report. Check that with df.", textutil.Brokers(needSeparateDisks)))
	}

	if paused := operate.PausedWrites(s, r.Moves); len(paused) > 0 {
		risks = append(risks, fmt.Sprintf("Writes to %s fail until new replicas have caught up: min.insync.replicas "+
			"exceeds the current replication factor. To avoid that, lower it for the move.", textutil.JoinFirst(paused)))
	}

	if n := r.Removals(); n > 0 && o.warnsOfRemovals {
		risks = append(risks,
			fmt.Sprintf("This removes %s, each once the remaining ones have caught up.", textutil.Count(n, "replica")))
	}
	return risks
}

func (o *moveOptions) printLimits(env *cmdutil.Env, unchecked []int32, foreignRates string) {
	if len(unchecked) > 0 {
		fmt.Fprintf(env.Out, "The free space of %s was not checked: the brokers did not describe their log directories.\n",
			textutil.Brokers(unchecked))
	}
	if foreignRates != "" && o.throttle > 0 {
		fmt.Fprintf(env.Out, "An existing rate limit applies instead of --throttle: %s.\n", foreignRates)
	}
}

// moveGroup is one row of a plan: a partition, all further partitions, or Kafka's internal topics.
type moveGroup struct {
	name  string
	moves []operate.Move
}

// groupMoves leaves room for the question on one screen, unless -v asks for each partition.
func (o *moveOptions) groupMoves(moves []operate.Move) []moveGroup {
	const mostRows = 8

	single := func(m operate.Move, _ int) moveGroup { return moveGroup{name: m.String(), moves: []operate.Move{m}} }
	isInternal := func(m operate.Move, _ int) bool { return textutil.IsInternal(m.Topic) }
	internal, applications := lo.FilterReject(moves, isInternal)
	if o.verbose {
		return lo.Map(slices.Concat(applications, internal), single)
	}

	groups := lo.Map(applications, single)
	if len(groups) > mostRows {
		rest := applications[mostRows-1:]
		name := textutil.Count(len(rest), "more partition") + " (see -v)"
		groups = append(groups[:mostRows-1], moveGroup{name: name, moves: rest})
	}
	if len(internal) > 0 {
		groups = append(groups, moveGroup{name: internalTopics, moves: internal})
	}
	return groups
}

// shared formats a list of brokers, if it is the same in all moves.
func (g moveGroup) shared(brokers func(operate.Move) []int32) string {
	first := brokers(g.moves[0])
	if slices.ContainsFunc(g.moves, func(m operate.Move) bool { return !slices.Equal(brokers(m), first) }) {
		return "various"
	}
	return cmdutil.Join(first)
}

// printMoves prints the moves and the amount of data to replicate.
func (o *moveOptions) printMoves(env *cmdutil.Env, s *kafka.Snapshot, moves []operate.Move, disks kafka.Disks) {
	if len(moves) == 0 {
		return
	}

	size := func(m operate.Move) int64 { return disks[s.Partition(m.Topic, m.Partition).Leader].Logs[m.PartitionID] }
	header := table.Row{"partition", "current", "target", "copy to", "size"}
	_ = printRows(env, o.verbose, o.groupMoves(moves), header, func(g moveGroup) table.Row {
		return table.Row{
			g.name,
			g.shared(func(m operate.Move) []int32 { return m.From }),
			g.shared(func(m operate.Move) []int32 { return m.To }),
			g.shared(func(m operate.Move) []int32 { return m.Copies }),
			formatSize(lo.SumBy(g.moves, size)),
		}
	})

	if total := lo.SumBy(moves, func(m operate.Move) int64 { return size(m) * int64(len(m.Copies)) }); total > 0 {
		fmt.Fprintf(env.Out, "\n%s to copy\n", formatSize(total))
	}

	changesLeader := func(m operate.Move) bool { return !slices.Contains(m.To, s.Partition(m.Topic, m.Partition).Leader) }
	if n := lo.CountBy(moves, changesLeader); n > 0 {
		fmt.Fprintf(env.Out, "The leader of %s will change, which producers retry.\n", textutil.Count(n, "partition"))
	}
}

func (o *moveOptions) printWarnings(env *cmdutil.Env, w operate.Warnings) {
	o.outcome.Warnings = w
	names := func(ids []kafka.PartitionID) string {
		return textutil.JoinFirst(lo.Map(ids, func(id kafka.PartitionID, _ int) string { return id.String() }))
	}

	if len(w.LoseObservers) > 0 {
		fmt.Fprintf(env.Out, "Warning: this takes observers from %s.\n", names(w.LoseObservers))
	}
	if len(w.Drift) > 0 {
		fmt.Fprintf(env.Out, "Warning: the layout differs for %s. %s would restore it.\n",
			names(w.Drift), advice.Step{Kind: advice.Protect})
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

// formatProgress returns the progress line of a reassignment. It names no size, because the logs have grown since the
// plan.
func formatProgress(p operate.Progress) string {
	text := textutil.Count(p.Left, "partition") + " left"
	if p.Total > 0 {
		text = fmt.Sprintf("%d%% copied, %s", 100*p.Copied/p.Total, text)
	}
	if p.Waiting != "" {
		text += "; waiting: " + p.Waiting
	}
	return text
}

// formatSize formats a number of bytes in SI units, such as "1.5 GB".
func formatSize(n int64) string { return humanize.Bytes(uint64(max(n, 0))) }
