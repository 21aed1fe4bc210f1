package clustercmd

import (
	"cmp"
	"context"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/textutil"
)

type electOptions struct {
	adviser
	approval
	request elect.Options
	// throttle is in MB/s.
	throttle int64
	verbose  bool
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
			o.request.Partitions = args
			return o.report(env, func(env *cmdutil.Env) error { return runElect(cmd.Context(), env, &o) })
		},
	}
	f := cmd.Flags()
	o.adviser.addFlags(cmd)
	o.approval.addFlags(f)
	f.Int32SliceVar(&o.request.Discard, "discard-diverged", nil,
		"export and rebuild the diverged replicas of these `brokers`")
	f.Int64Var(&o.throttle, "throttle", 0, "throttle --discard-diverged to this many MB/s per broker, and wait for it")
	f.StringVar(&o.request.ExportDir, "export-dir", "", exportDirUsage)
	f.StringVar(&o.request.Exported, "exported", "", "select the partitions of the export in this `directory`")
	f.BoolVar(&o.request.SkipExport, "skip-export", false,
		"do not export records that may be truncated (risks data loss)")
	f.BoolVar(&o.request.WholeRack, "whole-rack", false, "to elect an observer of a listed rack, unlist the whole rack")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list every partition")
	return cmd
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
	o.request.Rate = o.throttle * humanize.MByte
	o.request.DryRun = o.dryRun
	screen := &electScreen{electOptions: o, env: env, progress: textutil.Progress{Out: env.Err}}
	defer screen.progress.Clear()
	o.outcome.Result, err = elect.Run(ctx, client, s, o.request, screen)
	return cmp.Or(err, screen.err)
}
