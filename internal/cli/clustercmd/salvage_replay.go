package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type replayOptions struct {
	changer
	replay  export.ReplayOptions
	force   bool
	verbose bool
}

func newSalvageReplay(env *cmdutil.Env) *cobra.Command {
	var o replayOptions
	cmd := &cobra.Command{
		Use:   "replay DIR [TOPIC[:PARTITION]]...",
		Short: "Produce the exported records that the leaders lack",
		Long: `Append exported records to their partitions with acks=all, in their original order, with their keys, values,
headers and timestamps. They get new offsets, after any records written since, and are no longer transactional.
Aborted transactions are left out, and so are open ones unless --include-open is given.

Batches that the leader already has are skipped, so the command can be repeated or interrupted. It cannot
recognize a record that an application has sent again with a new timestamp, or a copy that retention has deleted.

This is the manual way, for another cluster or a re-created topic. In a recovery, use 'observer-patch salvage --replay',
which also asks the transaction coordinators and stores its progress in the cluster.

Requires READ, WRITE and DESCRIBE_CONFIGS on the topics.`,
		Example: `  observer-patch salvage replay incident --dry-run
  observer-patch salvage replay incident orders --to-topic orders-recovered`,
		Args: needsExport,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.report(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env, args[0], args[1:]) })
		},
	}

	f := cmd.Flags()
	o.addFlags(cmd)
	f.StringVar(&o.replay.ToTopic, "to-topic", "", "produce to the same partitions of this existing `topic` instead")
	f.BoolVar(&o.replay.IncludeOpen, "include-open", false, "also replay transactions whose outcome is unknown")
	f.BoolVar(&o.replay.IgnoreIDs, "ignore-ids", false, "accept another cluster, or a topic that was re-created")
	f.BoolVar(&o.force, "force", false, "also replay into topics that are compacted or belong to Streams or Connect")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list every partition")
	return cmd
}

func (o *replayOptions) run(ctx context.Context, env *cmdutil.Env, dir string, names operate.Selector) error {
	e, err := operate.OpenExport(dir, names)
	if err != nil {
		return err
	}

	client, err := o.connect(env)
	if err != nil {
		return err
	}
	defer client.Close()

	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	client.ReadStates(ctx, s)
	if err := operate.CheckFullPatch(s); err != nil {
		return err
	}

	plan, err := o.plan(s, e)
	if err != nil {
		return err
	}

	incident, err := state.LoadIncident(s)
	if err != nil {
		return err
	}

	o.replay.Known = state.KnownTails(incident.Sorted()...)
	o.replay.DryRun = o.dryRun
	replay := func(ctx context.Context) error {
		results, err := e.Replay(ctx, client, s, o.replay)
		if err != nil {
			return err
		}

		o.outcome.Replays = lo.Map(results, replayOutcome)
		return o.printResults(env, results)
	}
	plan.Add("replay the records", replay)
	plan.Show = func() error {
		partitions, records := e.Size()
		fmt.Fprintf(env.Out, "%s has %s of %s. The records that the leaders lack are appended after any newer ones.\n",
			dir, textutil.Count(records, "record"), textutil.Count(partitions, "partition"))

		// Counting the missing records reads the leaders' logs, which a real run should do only once.
		if o.dryRun {
			return replay(ctx)
		}
		return nil
	}

	_, err = o.runner.Run(ctx, client, s, plan)
	return err
}

func replayOutcome(r export.Result, _ int) recovery.Replay {
	return recovery.Replay{
		PartitionID: kafka.PartitionID{Topic: r.Topic, Partition: r.Partition},
		Replayed:    r.Replayed,
		Present:     r.Present,
		Aborted:     r.Aborted,
		Open:        r.Open,
		Blocked:     r.Blocked,
		Superseded:  r.Superseded,
	}
}

// plan returns the question, the permissions and the risks of a replay.
func (o *replayOptions) plan(s *kafka.Snapshot, e export.Export) (*operate.Plan, error) {
	var targets, compacted []string
	for _, segment := range e.Segments {
		t, err := o.replay.Target(s, segment.Origin)
		switch {
		case err != nil:
			return nil, err
		case export.IsInternal(t.Name):
			continue
		case !t.MinISR.Known: // every topic has this setting
			return nil, errkind.Refused.Errorf("cannot read the configuration of %s: %s", t.Name, strings.Join(s.Missing, "; "))
		case export.KindOf(t) != export.Plain && !o.force:
			return nil, errkind.Refused.Errorf("%s is not replayed: %s. Name only the other topics; if its owner is sure, "+
				"add --force", t.Name, export.KindOf(t).ReplayHazard())
		case t.Compacted && t != segment.Find(s):
			// Only a replay into the original topic leaves out the keys that have a newer value.
			compacted = append(compacted, t.Name)
		}
		targets = append(targets, t.Name)
	}

	plan := &operate.Plan{
		Question: fmt.Sprintf("Replay into %s?", cmp.Or(textutil.JoinFirst(lo.Uniq(targets)), "no topic")),
		Needs:    kafka.OnTopics(targets, kafka.OpRead, kafka.OpWrite),
	}
	if len(compacted) > 0 {
		plan.Risks = []string{"Compacted: " + textutil.JoinFirst(lo.Uniq(compacted)) +
			". A replayed value or tombstone overwrites any newer value of its key."}
	}
	return plan, nil
}

// replayNotes explain the results that need the operator's attention. Each text takes the partitions.
var replayNotes = []struct {
	applies func(export.Result) bool
	text    string
}{
	{
		applies: func(r export.Result) bool { return r.Open > 0 },
		text: "Open transactions were left out of %s. 'observer-patch salvage show' marks their records;\n" +
			"if the application committed them, run this command again with --include-open.",
	},
	{
		applies: func(r export.Result) bool { return r.Superseded > 0 },
		text:    "Records of %s were left out, because the topic is compacted and their keys have newer values.",
	},
	{
		applies: func(r export.Result) bool { return r.Spanning > 0 },
		text: "Transactions of %s began before the divergence. " +
			"Their earlier records, read from the leader, are included.",
	},
	{
		applies: func(r export.Result) bool { return r.Unverified > 0 },
		text:    "Transactions of %s may have begun before the exported offsets, and may be incomplete.",
	},
	{
		applies: func(r export.Result) bool { return r.Blocked > 0 },
		text: "Records of %s are blocked: the leader has them, or part of their transaction, uncommitted.\n" +
			"'observer-patch salvage' with this --export-dir and --replay first ends a hanging transaction.",
	},
	{
		applies: func(r export.Result) bool { return r.Expired },
		text:    "Retention has passed the exported offsets of %s, so consumers may have seen these records before.",
	},
	{
		applies: func(r export.Result) bool { return r.Internal },
		text: "Skipped %s: Kafka's internal topics are never replayed.\n" +
			"'observer-patch salvage' with this --export-dir restores group offsets and transactions from them.",
	},
}

// printResults prints the results, and fails if records that should be replayed were not.
func (o *replayOptions) printResults(env *cmdutil.Env, results []export.Result) error {
	verb := "replayed"
	if o.replay.DryRun {
		verb = "would replay"
	}

	header := table.Row{"partition", verb, "already present", "aborted", "open", "blocked"}
	err := printFirstRows(env, o.verbose, results, header, func(r export.Result) table.Row {
		return table.Row{r, r.Replayed, r.Present, r.Aborted, r.Open, r.Blocked}
	})

	var total int64
	for _, r := range results {
		total += r.Replayed
		if r.Err != nil && err == nil {
			err = fmt.Errorf("%s: %w", r.Origin, r.Err)
		}
	}

	fmt.Fprintln(env.Out, verb, textutil.Count(total, "record"))
	for _, note := range replayNotes {
		if names := partitionsWhere(results, note.applies); names != "" {
			fmt.Fprintf(env.Out, "\n"+note.text+"\n", names)
		}
	}

	incomplete := func(r export.Result) bool { return r.Err != nil || r.Blocked > 0 }
	if names := partitionsWhere(results, incomplete); names != "" {
		return errors.Join(err, fmt.Errorf("the replay of %s is incomplete; running it again duplicates nothing", names))
	}
	return err
}

func partitionsWhere(results []export.Result, f func(export.Result) bool) string {
	var names []string
	for _, r := range results {
		if f(r) {
			names = append(names, r.String())
		}
	}
	return textutil.JoinFirst(names)
}
