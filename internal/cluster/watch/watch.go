// Package watch scans a cluster periodically, logs each change of state, and exports Prometheus metrics. Optionally, it
// promotes observers during an outage, and protects new topics by adding observers to them. It promotes by turning the
// brokers' automatic promotion on, and demotes by restoring the earlier policy. It never changes an observer list. See
// docs/operate/monitoring.md for the rules.
//
// Each round has four steps:
//
//  1. Scan: watch.go reads the cluster.
//  2. Decide: decide.go chooses at most one promotion or demotion.
//  3. Act: act.go checks that action again, writes it to the [Journal], and submits it.
//  4. Record: stored_state.go finds its outcome in the next snapshots, even after a restart.
package watch

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

// urgentInterval is the pause between scans while a node is silent, because the ISRs may shrink at any moment.
const urgentInterval = time.Second

// Options configure a [Watcher].
type Options struct {
	// Interval is the pause between scans. Timeout bounds one scan, and one action.
	Interval, Timeout time.Duration
	// Promote enables promoting and demoting observers. Protect enables adding observers to new topics.
	Promote, Protect bool
	// Throttle limits the replication to added replicas, in bytes per second per receiving broker; 0 is unlimited.
	Throttle int64
	// Cooldown is the minimum time from a promotion to the demotion.
	Cooldown time.Duration
	// PartitionMetrics adds series for each partition.
	PartitionMetrics bool
	Status           status.Options
}

// Watcher watches one cluster. Only its Metrics are safe for concurrent use.
type Watcher struct {
	Metrics *Metrics
	options Options
	connect func() (*kafka.Client, error)
	client  *kafka.Client // nil after a failed scan
	journal *Journal
	changeLog

	// While Watcher.protecting is true, only the background goroutine may access the protector.
	protector  *protector
	protecting atomic.Bool
	background sync.WaitGroup
	// reconnected is set if the scans have reconnected to the cluster, and the protector has not yet done so.
	reconnected bool

	// While Watcher.checking is true, only the check of the permissions may access its log.
	permissionLog changeLog
	checking      atomic.Bool
}

// New returns a watcher, which the caller must close. The watcher changes the cluster only if the journal comes from
// [OpenJournal]. It calls the connect function again after each failed scan, which picks up rotated credentials. Each
// failover dry run also calls that function, so it must be safe for concurrent use.
func New(connect func() (*kafka.Client, error), journal *Journal, log *slog.Logger, o Options) *Watcher {
	metrics := newMetrics(o)
	return &Watcher{
		Metrics:   metrics,
		options:   o,
		connect:   connect,
		journal:   journal,
		changeLog: newChangeLog(log),
		protector: &protector{options: o, metrics: metrics, journal: journal, changeLog: newChangeLog(log)},

		permissionLog: newChangeLog(log),
	}
}

// Serve is like [Watcher.Run], and meanwhile serves /metrics. It fails if the listener does.
func (w *Watcher) Serve(ctx context.Context, listener net.Listener) error {
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", w.Metrics)
	server := &http.Server{Handler: routes, ReadTimeout: time.Minute, WriteTimeout: time.Minute}

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Serve(listener) })
	w.Run(ctx)
	if err := errors.Join(server.Close(), group.Wait()); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Wait waits for the work that a scan has started in the background.
func (w *Watcher) Wait() { w.background.Wait() }

// Close calls [Watcher.Wait], and closes the connections to the cluster.
func (w *Watcher) Close() {
	w.Wait()
	w.protector.disconnect()
	w.disconnect()
}

func (w *Watcher) disconnect() {
	if w.client != nil {
		w.client.Close()
		w.client = nil
	}
}

// Run scans until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	defer w.Wait()
	for ctx.Err() == nil {
		kafka.Pause(ctx, w.Scan(ctx))
	}
}

// Scan reads the cluster, updates the metrics, and makes at most one promotion or demotion. It then starts protecting
// new topics in the background. Canceling ctx stops that work. Scan logs failures, and returns the pause until the next
// scan.
func (w *Watcher) Scan(ctx context.Context) (pause time.Duration) {
	start := time.Now()
	// Check that the protector is idle before taking the snapshot, so that the snapshot includes all of its changes.
	idle := !w.protecting.Load()
	s, err := w.inspect(ctx)
	if ctx.Err() != nil {
		return 0
	}
	defer w.probeJournal()
	if err != nil {
		w.disconnect()
		w.Metrics.recordFailure(start)
		w.logChange("state", slog.LevelError, "unreachable", "error", err.Error())
		return w.options.Interval
	}

	report := status.NewReport(s, w.options.Status)
	w.Metrics.recordScan(start, s, report)
	w.logState(report)
	defer w.startPermissionCheck(ctx)
	if err := w.record(s); err != nil {
		w.logChange(actionSubject, slog.LevelWarn, "blocked", "reason", err.Error())
		return w.options.Interval
	}

	w.act(ctx, s)
	if idle {
		w.startProtector(ctx, s)
	}
	if w.options.Promote && s.HasSilentNode() {
		return min(w.options.Interval, urgentInterval)
	}
	return w.options.Interval
}

func (w *Watcher) probeJournal() {
	if w.journal.writable() {
		err := w.journal.probe()
		w.Metrics.recordJournal(err == nil, len(w.journal.state.Replaced))
	}
}

func (w *Watcher) inspect(ctx context.Context) (s *kafka.Snapshot, err error) {
	if w.client == nil {
		if w.client, err = w.connect(); err != nil {
			return nil, err
		}
		w.reconnected = true
	}

	ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
	defer cancel()
	w.client.SetLastKnownRacks(w.journal.state.Racks)
	return w.client.InspectHealth(ctx)
}

// startProtector hands the snapshot to the protector, which must be idle.
func (w *Watcher) startProtector(ctx context.Context, s *kafka.Snapshot) {
	p := w.protector
	if !w.options.Protect && len(w.journal.copying) == 0 && len(operate.Resubmissions(s)) == 0 {
		return
	}

	if w.reconnected {
		p.disconnect()
		client, err := w.connect()
		if err != nil {
			p.logBlocked(err)
			return
		}
		p.client = client
		w.reconnected = false
	}

	p.client.SetLastKnownRacks(w.journal.state.Racks)
	w.protecting.Store(true)
	w.background.Go(func() {
		defer w.protecting.Store(false)
		p.step(ctx, s)
	})
}

// logState logs the report if anything other than the lag has changed since the last report.
func (w *Watcher) logState(r *status.Report) {
	brokers := map[int32]any{}
	for _, b := range r.Brokers {
		brokers[b.ID] = map[string]any{"online": b.Alive, "observer": b.Observer, "replicas": b.Conditions}
	}

	level := slog.LevelWarn
	switch r.Verdict {
	case status.OK:
		level = slog.LevelInfo
	case status.Failing:
		level = slog.LevelError
	}

	problems := r.Findings.WithoutRisks()
	attrs := []any{
		"verdict", r.Verdict, "headline", r.Headline, "partitions", r.Partitions, "writable", r.Writable,
		"protected", r.Protection.Protected, "brokers", brokers, "quorum", r.Quorum, "findings", problems.IDs(),
	}

	if w.changed("state", attrs) {
		w.log.Log(context.Background(), level, "state", append(attrs, "details", problems.Details())...)
	}
}

// changeLog is a log that suppresses repetitions. It is not safe for concurrent use.
type changeLog struct {
	log *slog.Logger
	// logged holds the last record on each subject.
	logged map[string]any
}

func newChangeLog(log *slog.Logger) changeLog { return changeLog{log: log, logged: map[string]any{}} }

// logChange logs an event unless it repeats the last one on the subject.
func (c changeLog) logChange(subject string, level slog.Level, event string, attrs ...any) {
	if c.changed(subject, []any{event, attrs}) {
		c.log.Log(context.Background(), level, event, attrs...)
	}
}

func (c changeLog) changed(subject string, record any) bool {
	last := c.logged[subject]
	c.logged[subject] = record
	return !reflect.DeepEqual(last, record)
}
