package observerctl

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/statedir"
	"observer-patch/internal/cluster/watch"
	"observer-patch/internal/errkind"
)

type watchOptions struct {
	cmdutil.Connection
	watch.Options
	throttle        int64
	dryRun          bool
	listen          string
	stateDir        string
	auditLog        string
	controllerRacks []string
}

const defaultScanTimeout = 30 * time.Second

// NewWatch returns the watch command.
func NewWatch(env *cmdutil.Env) *cobra.Command {
	var o watchOptions
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Monitor a cluster, serve metrics, and optionally promote observers",
		Long: `Monitor the cluster, log each change as a JSON line, and serve Prometheus metrics at /metrics. By
default, the command is read-only.

With --promote, it turns automatic promotion on when partitions fall below min.insync.replicas and an observer has
caught up. The observer then joins only the ISRs that need it. Once enough full replicas are in sync again, the
command restores the earlier policy. To keep the policy on, run 'observerctl policy on' meanwhile.

--promote and --protect keep their state and the audit log in --state-dir. The default is $STATE_DIRECTORY, which
systemd sets, or else observer-patch/watch-CLUSTER_ID in $XDG_STATE_HOME or ~/.local/state.

Requires the ACLs of 'observerctl status'. --promote also requires ALTER_CONFIGS on the cluster, and --protect the
ACLs of 'observerctl protect'.`,
		Example: `  observerctl watch --bootstrap-server kafka-1:9092 --listen :9476
  observerctl watch --promote --dry-run
  observerctl watch --promote --protect`,
		Args: cobra.MatchAll(cobra.NoArgs, func(*cobra.Command, []string) error { return o.validate() }),
		RunE: func(cmd *cobra.Command, _ []string) error { return runWatch(cmd.Context(), env, &o) },
	}

	f := cmd.Flags()
	o.Scope.Reporting = true
	o.Connection.AddFlags(f)
	f.StringVar(&o.listen, "listen", "127.0.0.1:9476", "`HOST:PORT` of the metrics endpoint")
	f.DurationVar(&o.Interval, "interval", 5*time.Second, "pause between scans")
	f.DurationVar(&o.Timeout, "timeout", defaultScanTimeout, "how long a scan or an action may take")
	f.BoolVar(&o.PartitionMetrics, "partition-metrics", false, "also serve metrics for each partition")
	cmdutil.AddTopologyFlags(f, &o.Status.IgnoreTopics, &o.controllerRacks)
	f.BoolVar(&o.Promote, "promote", false, "promote and demote observers")
	f.BoolVar(&o.Protect, "protect", false, "add observers to new topics")
	f.Int64Var(&o.throttle, "throttle", cmdutil.DefaultThrottle,
		"rate limit of --protect per broker in MB/s; 0 for no limit")
	f.BoolVar(&o.dryRun, "dry-run", false, "only log what --promote and --protect would do")
	f.DurationVar(&o.Cooldown, "cooldown", 5*time.Minute, "minimum time from a promotion to the demotion")
	f.StringVar(&o.stateDir, "state-dir", "", "keep state across restarts in `DIR`")
	f.StringVar(&o.auditLog, "audit-log", "", "log every action to `FILE` (default: audit.jsonl in --state-dir)")
	return cmd
}

func (o *watchOptions) validate() error {
	switch {
	case o.Interval <= 0:
		return fmt.Errorf("--interval %s: expected a positive duration, such as 5s", o.Interval)
	case o.Timeout <= kafka.CatchUpWindow:
		return fmt.Errorf("--timeout %s: a scan may wait %s for an observer; increase it", o.Timeout, kafka.CatchUpWindow)
	case o.Cooldown < 0:
		return fmt.Errorf("--cooldown %s: expected a duration such as 5m, or 0 for none", o.Cooldown)
	}
	return cmdutil.CheckThrottle(o.throttle)
}

// defaultStateDir returns the directory for a watcher without --state-dir. A user's directory depends on the cluster's
// ID, and not on its addresses, so that two watchers get the same one exactly if they would change the same cluster.
func defaultStateDir(ctx context.Context, client *kafka.Client) (string, error) {
	if dirs := filepath.SplitList(os.Getenv("STATE_DIRECTORY")); len(dirs) > 0 {
		return dirs[0], nil
	}

	home, err := statedir.Home()
	if err != nil {
		return "", errkind.Invalid.Errorf("cannot choose a state directory: %w; specify --state-dir", err)
	}

	s, err := client.Overview(ctx)
	if err != nil {
		return "", fmt.Errorf("%w. The default state directory depends on the cluster's ID; "+
			"specify --state-dir to start anyway", err)
	}
	return statedir.Watch(home, s.ClusterID), nil
}

func (o *watchOptions) openJournal() (*watch.Journal, error) {
	acts := o.Promote || o.Protect
	switch {
	case acts && !o.dryRun:
		return watch.OpenJournal(o.stateDir, o.auditLog)
	case o.stateDir != "":
		return watch.ReadJournal(o.stateDir)
	}
	return &watch.Journal{}, nil
}

func runWatch(ctx context.Context, env *cmdutil.Env, o *watchOptions) (err error) {
	o.Status.Extend = env.Full.Status
	if o.Status.ControllerRacks, err = cmdutil.ParseControllerRacks(nil, o.controllerRacks); err != nil {
		return err
	}

	// By default, the client waits a long time for an unresponsive node. That wait would delay a promotion during an
	// outage. It could also exceed a short --timeout, so that one unresponsive node would make every scan fail.
	o.ShortTimeouts = o.Promote || o.Timeout < defaultScanTimeout
	connect, err := o.Connector(env)
	if err != nil {
		return err
	}
	// Create a client once, so that invalid connection settings fail at startup.
	client, err := connect()
	if err != nil {
		return err
	}
	if o.stateDir == "" && (o.Promote || o.Protect) {
		o.stateDir, err = defaultStateDir(ctx, client)
	}
	client.Close()
	if err != nil {
		return err
	}

	journal, err := o.openJournal()
	if err != nil {
		return err
	}
	defer journal.Close()

	listener, err := net.Listen("tcp", o.listen)
	if err != nil {
		return errkind.Invalid.Errorf("cannot serve metrics: %w; choose another address with --listen", err)
	}

	log := watch.NewLogger(env.Out)
	log.Info("started", "promote", o.Promote && !o.dryRun, "protect", o.Protect && !o.dryRun,
		"metrics", "http://"+listener.Addr().String()+"/metrics", "stateDir", o.stateDir)
	o.Throttle = o.throttle * humanize.MByte
	watcher := watch.New(connect, journal, log, o.Options)
	defer watcher.Close()

	return watcher.Serve(ctx, listener)
}
