package observerctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// moveOptions holds the flags of the commands that reassign partitions.
type moveOptions struct {
	changer
	throttle int64
	backup   string
	verbose  bool
	// distribute is the program that writes the observer.ids files, or empty. files is set by connectToMove.
	distribute string
	files      operate.Files
}

// connectToMove connects and takes a snapshot. It accepts either profile of the patch.
func (o *moveOptions) connectToMove(
	ctx context.Context, env *cmdutil.Env, topics ...string,
) (client *kafka.Client, s *kafka.Snapshot, err error) {
	if o.files, err = newFiles(env, o.distribute, defaultChangeTimeout); err != nil {
		return nil, nil, err
	}
	client, s, err = o.ConnectIf(ctx, env, operate.CheckPatch, topics...)
	if err == nil && o.distribute != "" {
		s.Observers = s.Observers.ExpectingFiles()
	}
	o.files.Client = client
	return client, s, err
}

func (o *moveOptions) addFlags(cmd *cobra.Command) {
	o.changer.AddFlags(cmd)
	f := cmd.Flags()
	f.Int64Var(&o.throttle, "throttle", cmdutil.DefaultThrottle,
		"replication rate limit per broker in MB/s; 0 for no limit")
	f.StringVar(&o.backup, "backup", "",
		"first write the current assignments to this file; pass it to 'reassign' to undo the move")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list all moves")
}

// moveScreen implements [operate.MoveReporter].
type moveScreen struct {
	*moveOptions
	env *cmdutil.Env
	// introduce prints the command's own part of the plan, above the table of moves.
	introduce func(operate.Reassignment)
}

func (o *moveOptions) newPlanner(
	env *cmdutil.Env, client *kafka.Client, introduce func(operate.Reassignment),
) *operate.MovePlanner {
	return &operate.MovePlanner{
		Client:   client,
		Store:    o.files,
		Rate:     o.throttle * humanize.MByte,
		Backup:   o.backup,
		Reporter: moveScreen{moveOptions: o, env: env, introduce: introduce},
	}
}

func (s moveScreen) Planned(p operate.MovePreview) {
	s.outcome.Moves = append(s.outcome.Moves, p.Moves...)
	s.Copies.ForeignLimit = p.ForeignRates != ""
	s.introduce(p.Reassignment)
	s.showFileChange(s.env, p.Snapshot, p.Config)
	if n := len(p.Preparation); n > 0 {
		fmt.Fprintf(s.env.Out, "The list changes only after the full replicas of %s are in sync.\n",
			textutil.Count(n, "partition"))
	}
	s.printMoves(s.env, p.Snapshot, p.Moves, p.Disks)
	s.printWarnings(s.env, p.Warnings)
	s.printLimits(s.env, p.Unchecked, p.ForeignRates)
}

func (s moveScreen) BackedUp(undo []advice.Step) { s.AdviseSteps(s.env, advice.Undo, undo...) }

func (s moveScreen) Progressed(p operate.Progress) {
	s.Copies.Show(s.env.Out, &s.Progress, p, func(megabytes int64) string {
		return fmt.Sprintf("Interrupt this command, and run it again with --throttle %d or more. It resumes the copy.",
			megabytes)
	})
}

func (s moveScreen) Moved(partitions int) {
	s.Copies.Latest = nil
	fmt.Fprintf(s.env.Out, "%s moved\n", textutil.Count(partitions, "partition"))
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

// moveGroup is one row of the table of moves. It covers one partition, all partitions that did not get their own row,
// or Kafka's internal topics.
type moveGroup struct {
	name  string
	moves []operate.Move
}

// groupMoves groups the moves into few enough rows to share one screen with the confirmation prompt. With -v, each
// partition gets a row.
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
		groups = append(groups, moveGroup{name: cmdutil.InternalTopics, moves: internal})
	}
	return groups
}

// shared formats the list that brokers returns if it is the same for all moves, and returns "various" otherwise.
func (g moveGroup) shared(brokers func(operate.Move) []int32) string {
	first := brokers(g.moves[0])
	if slices.ContainsFunc(g.moves, func(m operate.Move) bool { return !slices.Equal(brokers(m), first) }) {
		return "various"
	}
	return cli.Join(first)
}

// printMoves prints the moves and the amount of data to replicate.
func (o *moveOptions) printMoves(env *cmdutil.Env, s *kafka.Snapshot, moves []operate.Move, disks kafka.Disks) {
	if len(moves) == 0 {
		return
	}

	leaderLogs := func(m operate.Move) map[kafka.PartitionID]int64 {
		return disks[s.Partition(m.Topic, m.Partition).Leader].Logs
	}
	size := func(m operate.Move) int64 { return leaderLogs(m)[m.PartitionID] }
	hasSize := func(m operate.Move) bool { return lo.HasKey(leaderLogs(m), m.PartitionID) }
	header := table.Row{"partition", "current", "target", "copy to", "size"}
	_ = cmdutil.PrintRows(env, o.verbose, o.groupMoves(moves), header, func(g moveGroup) table.Row {
		groupSize := "unknown"
		if lo.EveryBy(g.moves, hasSize) {
			groupSize = cmdutil.FormatSize(lo.SumBy(g.moves, size))
		}
		return table.Row{
			g.name,
			g.shared(func(m operate.Move) []int32 { return m.From }),
			g.shared(func(m operate.Move) []int32 { return m.To }),
			g.shared(func(m operate.Move) []int32 { return m.Copies }),
			groupSize,
		}
	})

	total := lo.SumBy(moves, func(m operate.Move) int64 { return size(m) * int64(len(m.Copies)) })
	if total > 0 && lo.EveryBy(moves, hasSize) {
		fmt.Fprintf(env.Out, "\n%s to copy\n", cmdutil.FormatSize(total))
	}

	changesLeader := func(m operate.Move) bool { return !slices.Contains(m.To, s.Partition(m.Topic, m.Partition).Leader) }
	if n := lo.CountBy(moves, changesLeader); n > 0 {
		fmt.Fprintf(env.Out, "The leader of %s will change; producers will retry.\n", textutil.Count(n, "partition"))
	}
}

func (o *moveOptions) printWarnings(env *cmdutil.Env, w operate.Warnings) {
	o.outcome.Warnings = w
	names := func(ids []kafka.PartitionID) string {
		return textutil.JoinFirst(lo.Map(ids, func(id kafka.PartitionID, _ int) string { return id.String() }))
	}

	if len(w.LoseObservers) > 0 {
		fmt.Fprintf(env.Out, "Warning: this removes observers from %s.\n", names(w.LoseObservers))
	}
	if len(w.Drift) > 0 {
		fmt.Fprintf(env.Out, "Warning: %s will no longer match the stored layout. %s would restore it.\n",
			names(w.Drift), advice.Step{Kind: advice.Protect})
	}
}
