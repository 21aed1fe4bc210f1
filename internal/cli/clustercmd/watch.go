package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/watch"
	"observer-patch/internal/errkind"
)

type watchOptions struct {
	connection
	watch.Options
	promote         bool
	dryRun          bool
	listen          string
	stateDir        string
	auditLog        string
	controllerRacks []string
}

// NewWatch returns the watch command.
func NewWatch(env *cmdutil.Env) *cobra.Command {
	var o watchOptions
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Log state changes, serve metrics, and optionally promote",
		Long: `Scan the cluster until interrupted. Each change of state, and each action that --promote would take, is
logged as a JSON line. Prometheus metrics are served at /metrics. By default the command is read-only.

With --promote, a caught-up observer is promoted when partitions fall below min.insync.replicas, and demoted once
enough full replicas are in sync again. Every action is first written to the audit log. The command reverts only
its own promotions, yields to an operator's changes, and skips topics whose brokers promote by themselves.

Requires the ACLs of 'observer-patch status' and, for --promote, ALTER_CONFIGS on the cluster.`,
		Example: `  observer-patch watch --bootstrap-server kafka-1:9092 --listen :9476
  observer-patch watch --promote --dry-run
  observer-patch watch --promote --state-dir /var/lib/observer-patch`,
		Args: cobra.MatchAll(cobra.NoArgs, func(*cobra.Command, []string) error { return o.validate() }),
		RunE: func(cmd *cobra.Command, _ []string) error { return runWatch(cmd.Context(), env, &o) },
	}
	f := cmd.Flags()
	o.connection.addFlags(f)
	f.StringVar(&o.listen, "listen", "127.0.0.1:9476", "`HOST:PORT` of the metrics endpoint")
	f.DurationVar(&o.Interval, "interval", 5*time.Second, "pause between scans")
	f.DurationVar(&o.Timeout, "timeout", 30*time.Second, "how long a scan or an action may take")
	f.BoolVar(&o.PartitionMetrics, "partition-metrics", false, "also export series for each partition")
	addTopologyFlags(f, &o.Status.IgnoreTopics, &o.controllerRacks)
	f.BoolVar(&o.promote, "promote", false, "promote and demote observers; requires --state-dir")
	f.BoolVar(&o.dryRun, "dry-run", false, "only log what --promote would do")
	f.DurationVar(&o.Cooldown, "cooldown", 5*time.Minute, "minimum time between two actions on the same broker")
	f.StringVar(&o.stateDir, "state-dir", "", "`DIR` that records promotions across restarts")
	f.StringVar(&o.auditLog, "audit-log", "", "`FILE` that actions are appended to (default: audit.jsonl in --state-dir)")
	return cmd
}

func (o *watchOptions) validate() error {
	switch {
	case o.Interval <= 0:
		return fmt.Errorf("--interval %s: expected a positive duration, such as 5s", o.Interval)
	case o.Timeout <= kafka.CatchUpWindow:
		return fmt.Errorf("--timeout %s: a scan may wait %s for an observer; allow more", o.Timeout, kafka.CatchUpWindow)
	case o.Cooldown < 0:
		return fmt.Errorf("--cooldown %s: expected a duration such as 5m, or 0 for none", o.Cooldown)
	case o.promote && !o.dryRun && o.stateDir == "":
		return errors.New("--promote needs --state-dir, for the audit log and to remember its promotions")
	}
	return nil
}

func (o *watchOptions) openJournal() (*watch.Journal, error) {
	switch {
	case o.promote && !o.dryRun:
		return watch.OpenJournal(o.stateDir, o.auditLog)
	case o.stateDir != "":
		return watch.ReadJournal(o.stateDir)
	}
	return &watch.Journal{}, nil
}

func runWatch(ctx context.Context, env *cmdutil.Env, o *watchOptions) (err error) {
	if o.Status.ControllerRacks, err = parseControllerRacks(nil, o.controllerRacks); err != nil {
		return err
	}
	connect, err := o.connector(env)
	if err != nil {
		return err
	}
	client, err := connect() // invalid settings are fatal, unlike an unreachable cluster
	if err != nil {
		return err
	}
	client.Close()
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
	log.Info("started", "promote", o.promote && !o.dryRun, "metrics", "http://"+listener.Addr().String()+"/metrics")
	watcher := watch.New(connect, journal, log, o.Options)
	defer watcher.Close()
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", watcher.Metrics)
	server := &http.Server{Handler: routes, ReadTimeout: time.Minute, WriteTimeout: time.Minute}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Serve(listener) })
	watcher.Run(ctx)
	if err := errors.Join(server.Close(), group.Wait()); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
