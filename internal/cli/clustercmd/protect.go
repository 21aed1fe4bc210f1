package clustercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type protectOptions struct {
	moveOptions
	request operate.ProtectRequest
	verbose bool
}

// NewProtect returns the protect command.
func NewProtect(env *cmdutil.Env) *cobra.Command {
	var o protectOptions
	cmd := &cobra.Command{
		Use:   "protect --all | TOPIC...",
		Short: "Add observers to existing topics",
		Long: `Add observers to every partition that lacks them, spread over racks, and wait until they have caught up.
--all includes internal topics, without which consumer groups and transactions do not survive a failover.

Partitions also get min.insync.replicas + 1 full replicas where the cluster has enough brokers, so that a
rolling restart does not interrupt writes. No replica is removed. Replication is throttled until the end.
A second run finishes an interrupted one, and otherwise changes nothing.

With --count 0, the named topics are intentionally unprotected: status and --all skip them. This requires KRaft.

Requires ALTER and ALTER_CONFIGS on the cluster, ALTER_CONFIGS on the topics, and the ACLs of
'observer-patch status'.`,
		Example: `  observer-patch protect --all --observer 4 --dry-run
  observer-patch protect orders payments --count 2 --throttle 200
  observer-patch protect clickstream --count 0`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.request.Count.Known = cmd.Flags().Changed("count")
			o.request.Unthrottled = o.throttle == 0
			return o.report(env, func(env *cmdutil.Env) error { return runProtect(cmd.Context(), env, &o) })
		},
	}
	f := cmd.Flags()
	o.addFlags(cmd)
	selectTopics(cmd, &o.request.Topics)
	f.IntVar(&o.request.Count.Value, "count", 0, "observers per partition (default: observer.count, or 1)")
	f.Int32SliceVar(&o.request.Demote.Brokers, "observer", nil, "first demote this broker to an observer; repeatable")
	f.StringSliceVar(&o.request.Demote.Racks, "rack", nil, "first demote the brokers of this rack; repeatable")
	f.BoolVar(&o.request.Demote.IgnoreFile, "ignore-file", false, ignoreFileUsage)
	f.BoolVarP(&o.verbose, "verbose", "v", false, "also show the settings with which new topics get observers")
	return cmd
}

// selectTopics makes cmd take either topic names or --all, and store them in sel.
func selectTopics(cmd *cobra.Command, sel *operate.TopicSelection) {
	all := cmd.Flags().Bool("all", false, "all topics, including internal ones, unless intentionally unprotected")
	cmd.Flags().StringSliceVar(&sel.Ignored, "ignore-topic", nil,
		"with --all, treat this topic as intentionally unprotected; repeatable")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		sel.Named = args
		if *all == (len(args) > 0) {
			return errors.New("which topics? Either name them, or use --all")
		}
		if !*all && len(sel.Ignored) > 0 {
			return errors.New("--ignore-topic requires --all")
		}
		return nil
	}
}

func runProtect(ctx context.Context, env *cmdutil.Env, o *protectOptions) error {
	unprotect := o.request.Count == kafka.Known(0)
	if o.request.Count.Value < 0 || unprotect && len(o.request.Topics.Named) == 0 {
		return errkind.Invalid.Errorf("--count %d: expected 1 or more, or 0 for named topics", o.request.Count.Value)
	}
	if err := checkThrottle(o.throttle); err != nil {
		return err
	}
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()
	protection, err := operate.PlanProtection(s, o.request)
	if err != nil {
		return err
	}
	printEdits(env, s, protection.Change)
	r := operate.Reassignment{Topics: protection.Topics, Config: protection.Change.Updates, Moves: protection.Moves}
	if done, err := o.move(ctx, env, client, s, r); !done {
		return err
	}
	if unprotect {
		fmt.Fprintf(env.Out, "intentionally unprotected: %s\n", textutil.JoinFirst(o.request.Topics.Named))
		return nil
	}
	if len(protection.Topics) == 0 {
		fmt.Fprintln(env.Out, "there is no topic to protect, or you need DESCRIBE on the topics")
		return nil
	}
	if s, err = client.Inspect(ctx); err != nil {
		return err
	}
	if err := protection.Verify(s); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s protected: every partition has an observer that keeps up\n",
		textutil.Count(len(protection.Topics), "topic"))
	printNewTopicDefaults(env, s, protection, o.verbose)
	return nil
}

// printNewTopicDefaults names the settings under which Kafka places observers by itself.
func printNewTopicDefaults(env *cmdutil.Env, s *kafka.Snapshot, p operate.Protection, verbose bool) {
	if s.Observers.ZooKeeper {
		fmt.Fprintln(env.Out, "\nWith ZooKeeper, Kafka does not place observers. Run this command again for new topics.")
		return
	}
	if !verbose {
		fmt.Fprintln(env.Out, "\nRun this command again for new topics. With -v, it shows the settings that spare you that.")
		return
	}
	fmt.Fprintf(env.Out, `
New topics get observers with these settings. Otherwise, run this command again for them.
  cluster default     observer.count=%d
  server.properties   default.replication.factor=%[2]d
                      offsets.topic.replication.factor=%[2]d
                      transaction.state.log.replication.factor=%[2]d
                      share.coordinator.state.topic.replication.factor=%[2]d (share groups)
                      rlmm.config.remote.log.metadata.topic.replication.factor=%[2]d (tiered storage)
  Kafka Streams       replication.factor=%[2]d
  Kafka Connect       {config,offset,status}.storage.replication.factor=%[2]d
`, p.Observers, p.FullReplicas+p.Observers)
}
