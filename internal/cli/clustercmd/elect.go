package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/errkind"
)

type electOptions struct {
	connection
	approval
	names                          operate.Selector
	discard                        []int32
	throttle                       int64
	exportDir, exported            string
	wholeRack, skipExport, verbose bool
}

// NewElect returns the elect command.
func NewElect(env *cmdutil.Env) *cobra.Command {
	var o electOptions
	cmd := &cobra.Command{
		Use:   "elect [TOPIC | PARTITION]...",
		Short: "Run unclean leader elections and resolve diverged observers",
		Long: `For each leaderless partition, compare the live replicas by (leader epoch, log end offset), show the best
one and the possible data loss, and ask before an unclean leader election. An observer that wins is unlisted
only during the election. If the offline brokers still have their disks, start them instead: that loses nothing.

If all partitions have leaders, list the diverged observers, which hold records that their leader has lost,
and the steps that recover these records.

Records that a live replica would lose are exported first, for 'observer-patch salvage replay'. After an
interruption, run the same command in the same directory: it finishes from a file that it keeps there, or in
--export-dir.

Requires ALTER on the cluster, ALTER_CONFIGS on the cluster to elect an observer or without a stored observer
list, ALTER_CONFIGS on the cluster and the topics for --throttle, and the ACLs of 'observer-patch status'.`,
		Example: `  observer-patch elect --bootstrap-server kafka-4:9092
  observer-patch elect orders-0 --dry-run
  observer-patch elect --discard-diverged 4 --export-dir incident`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runElect(cmd.Context(), env, &o)
		},
	}
	f := cmd.Flags()
	o.connection.addFlags(f)
	o.approval.addFlags(f)
	f.Int32SliceVar(&o.discard, "discard-diverged", nil, "export and rebuild the diverged replicas of these `brokers`")
	f.Int64Var(&o.throttle, "throttle", 0, "throttle --discard-diverged to this many MB/s per broker, and wait for it")
	f.StringVar(&o.exportDir, "export-dir", "", exportDirUsage)
	f.StringVar(&o.exported, "exported", "", "select the partitions of the export in this `directory`")
	f.BoolVar(&o.skipExport, "skip-export", false, "do not export records that may be truncated (risks data loss)")
	f.BoolVar(&o.wholeRack, "whole-rack", false, "to elect an observer of a listed rack, unlist the whole rack")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list every partition")
	return cmd
}

// recovery is one run of elect.
type recovery struct {
	*electOptions
	env    *cmdutil.Env
	client *kafka.Client
	s      *kafka.Snapshot
	// dir receives exports, and rollbackFile exists while the cluster has temporary changes.
	dir, rollbackFile string
}

func runElect(ctx context.Context, env *cmdutil.Env, o *electOptions) error {
	if err := checkThrottle(o.throttle); err != nil {
		return err
	}
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()
	dir := cmp.Or(o.exportDir, o.exported)
	r := &recovery{
		electOptions: o, env: env, client: client, s: s, dir: cmp.Or(dir, newExportDir()),
		rollbackFile: filepath.Join(dir, "elect-"+url.PathEscape(s.ClusterID)+".rollback.json"),
	}
	selected, err := r.selection()
	if err != nil {
		return err
	}
	resumed, err := r.resume(ctx)
	if err != nil {
		return err
	}
	diverged, incomplete := operate.DivergedReplicas(r.s, selected)
	elections := slices.DeleteFunc(operate.PlanElections(r.s), func(e operate.Election) bool {
		return !selected.Matches(e.Topic, e.String())
	})
	switch {
	case len(o.discard) > 0:
		return cmp.Or(r.discardDiverged(ctx, operate.WithIncomplete(r.s, selected, diverged)), incomplete)
	case len(elections) > 0:
		return r.electUnclean(ctx, elections)
	case len(diverged) > 0:
		return cmp.Or(r.adviseOnDiverged(diverged), incomplete)
	case len(selected) > 0:
		fmt.Fprintln(env.Out, "every partition that you named has a leader")
	default:
		fmt.Fprintln(env.Out, "every partition has a leader")
	}
	if resumed {
		printSteps(env, "Next:", r.replaySteps()...)
	}
	return incomplete
}

// selection returns the partitions that the arguments and --exported name.
func (r *recovery) selection() (operate.Selector, error) {
	if err := r.names.Validate(r.s); err != nil || r.exported == "" {
		return r.names, err
	}
	e, err := openExport(r.exported, r.names)
	if err != nil {
		return nil, err
	}
	var selected operate.Selector
	for _, segment := range e.Segments {
		t := segment.Find(r.s)
		if t == nil {
			return nil, errkind.Refused.Errorf("%s in %s is from another cluster or a deleted topic", segment, r.exported)
		}
		selected = append(selected, kafka.PartitionID{Topic: t.Name, Partition: segment.Partition}.String())
	}
	return slices.Compact(selected), nil
}

// resume finishes the rollback of an interrupted run, if there is one.
func (r *recovery) resume(ctx context.Context) (resumed bool, err error) {
	rollback, err := operate.LoadRollback(r.rollbackFile)
	if rollback == nil {
		return false, err
	}
	fmt.Fprintf(r.env.Out, "An earlier run was interrupted. The lists and assignments in %s are restored first.\n",
		r.rollbackFile)
	r.dir = rollback.ExportDir
	if r.dryRun {
		fmt.Fprintln(r.env.Out, dryRunNotice)
		return false, nil
	}
	if err := rollback.Finish(ctx, r.client, r.rollbackFile); err != nil {
		return false, err
	}
	r.s, err = r.client.Inspect(ctx)
	return true, err
}

// execute approves and applies a plan, and rolls back its lists and assignments once await returns or anything fails.
func (r *recovery) execute(ctx context.Context, p safety.Plan, question string, await func() error) (done bool, _ error) {
	guard := safeguard{question, "exported to " + r.dir + " first", r.export}
	if r.skipExport {
		guard.exportNotice = "protected only by the brokers' saved files (--skip-export)"
		guard.export = func(context.Context, []safety.Loss) error { return nil }
	}
	accepted, proceed, err := r.approveWith(ctx, r.env, r.s, p, guard)
	if !proceed {
		return false, err
	}
	if err := salvage.MakeDir(filepath.Dir(r.rollbackFile)); err != nil {
		return false, err
	}
	rollback := operate.NewRollback(r.s, p, r.dir)
	if err := rollback.Save(r.rollbackFile); err != nil {
		return false, fmt.Errorf("nothing was changed: %w; name a writable directory with --export-dir", err)
	}
	if err = safety.Apply(ctx, r.client, p, accepted); err == nil {
		err = await()
	}
	err = errors.Join(err, rollback.Finish(context.WithoutCancel(ctx), r.client, r.rollbackFile))
	return err == nil, err
}

// export saves the endangered records. A replica that only loses its guard during an election normally keeps them, so
// they go to a subdirectory that a replay of r.dir does not read.
func (r *recovery) export(ctx context.Context, losses []safety.Loss) error {
	ranges := map[string][]salvage.Range{}
	for _, l := range losses {
		dir := r.dir
		if l.Effect == safety.Unguarded {
			dir = filepath.Join(dir, "precaution")
		}
		ranges[dir] = append(ranges[dir],
			salvage.Range{PartitionID: l.PartitionID, Broker: l.Broker, From: l.From, Until: l.Until})
	}
	for _, dir := range slices.Sorted(maps.Keys(ranges)) {
		e, err := salvage.FromBrokers(ctx, r.client, r.s, ranges[dir], dir)
		if err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		printExported(r.env, e)
	}
	return nil
}

// replaySteps returns the step that replays the export, if anything was exported.
func (r *recovery) replaySteps() []nextStep {
	if _, err := salvage.Open(r.dir); errkind.Of(err) == errkind.Invalid {
		return nil
	}
	return []nextStep{replayStep(&r.connection, r.dir)}
}

// commandLine returns a command for the same cluster and the same arguments.
func (r *recovery) commandLine(words ...string) string {
	return r.command(commandLine(append(words, r.names...)...))
}
