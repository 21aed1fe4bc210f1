package watch

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// Unlike the cluster's configuration, the observer.ids files do not converge by themselves. A node keeps a stale list
// if it was down during a change, or if the distribution has missed it, and a controller does not even report its list.
// The watcher therefore stores the list that it wants, decides as if every node had it, and distributes it whenever a
// node may lack it. It changes that list only for its own actions, and for an operator's; see [wantedFile.reconcile].

const (
	// operatorTime is how long the brokers may disagree while an operator's change spreads.
	operatorTime = 20 * time.Second
	// transitTime is how long a list may take to arrive after the program has ended, as it does with a ConfigMap.
	transitTime = 5 * time.Minute
	// retryFailedAfter is the pause after a failed distribution, while nothing shows that a running node lacks the list.
	retryFailedAfter = time.Minute
)

var errNoDistributor = errors.New("the list comes from the observer.ids files; start watch with --distribute")

// wantedFile is the list that the observer.ids file of every node should have.
type wantedFile struct {
	IDs []int32 `json:"ids"`
	// ConfirmedBy lists the brokers that have reported this list. Arrived is set once all running brokers have.
	ConfirmedBy []int32 `json:"confirmedBy"`
	Arrived     bool    `json:"arrived"`
	// Replaced is the watcher's previous list, if that had not arrived yet. It may still do so until ReplacedUntil.
	Replaced      []int32   `json:"replaced,omitempty"`
	ReplacedUntil time.Time `json:"replacedUntil,omitzero"`
}

// replace returns the wanted list after an action of the watcher. The receiver may be nil.
func (f *wantedFile) replace(ids []int32, now time.Time) *wantedFile {
	if f == nil || f.Arrived {
		return &wantedFile{IDs: ids}
	}
	return &wantedFile{IDs: ids, Replaced: f.IDs, ReplacedUntil: now.Add(transitTime)}
}

func (f *wantedFile) updates() kafka.ConfigUpdates {
	return kafka.FileUpdates(kafka.NewObserverList(f.IDs, nil))
}

// reconcile returns the list that is wanted after a scan. It is nil if the files are not in use, or if the brokers have
// never agreed on a list. The receiver may be nil.
//
// An operator has changed the list if a broker that had ours reports another one. Other brokers may just be slow, or
// may have been down during a change. That list is adopted once all running brokers agree on it, or at once if it
// promotes a broker during an incident, because writes may already depend on that. A broker that cannot read its file
// has no say.
func (f *wantedFile) reconcile(s *kafka.Snapshot, now time.Time) (next *wantedFile, adopted bool) {
	o := &s.Observers
	if !o.UsesFile() {
		return nil, false
	}

	readable := lo.Without(slices.Sorted(maps.Keys(o.Files)), lo.Keys(o.FileProblems)...)
	reporting := func(ids []int32) *wantedFile {
		brokers := lo.Filter(readable, func(id int32, _ int) bool { return slices.Equal(o.Files[id].IDs, ids) })
		return &wantedFile{IDs: ids, ConfirmedBy: brokers, Arrived: len(brokers) > 0 && len(brokers) == len(readable)}
	}
	for _, broker := range readable {
		switch other := reporting(o.Files[broker].IDs); {
		case f == nil:
			if other.Arrived {
				return other, false
			}
		case slices.Equal(other.IDs, f.IDs) || !slices.Contains(f.ConfirmedBy, broker):
		case slices.Equal(other.IDs, f.Replaced) && now.Before(f.ReplacedUntil):
		case other.Arrived || promotesInIncident(s, f.IDs, other.IDs):
			return other, true
		}
	}
	if f == nil {
		return nil, false
	}

	ours, confirmed := reporting(f.IDs), *f
	confirmed.ConfirmedBy, confirmed.Arrived = lo.Union(f.ConfirmedBy, ours.ConfirmedBy), f.Arrived || ours.Arrived
	return &confirmed, false
}

// promotesInIncident reports whether a change of the list only removes brokers, and partitions may depend on each.
func promotesInIncident(s *kafka.Snapshot, before, after []int32) bool {
	promoted, demoted := lo.Without(before, after...), lo.Without(after, before...)
	return len(demoted) == 0 && lo.EveryBy(promoted, func(broker int32) bool { return inIncident(s, broker) })
}

// assumeDistributed returns the snapshot as if all files had the wanted list.
func (st state) assumeDistributed(s *kafka.Snapshot) *kafka.Snapshot {
	if st.File == nil {
		return s
	}
	assumed := *s
	assumed.Observers = s.Observers.With(st.File.updates())
	return &assumed
}

// distribution tracks the runs of [Options.Distribute]. They take place in the background, because a run lasts as long
// as the slowest host, which must delay neither the scans nor the next promotion.
type distribution struct {
	// running receives the outcome of the present run, and cancel stops that run. Both are nil between runs.
	running chan runOutcome
	cancel  context.CancelFunc
	// last is the outcome of the last run. It is zero if that run was canceled.
	last runOutcome

	// due is the reason for another run as soon as possible, or empty.
	due string
	// nodes lists the brokers and controllers that were running at the last scan.
	nodes []int32
	// staleSince is when a scan first saw that a running node lacks the list, or zero.
	staleSince time.Time
}

type runOutcome struct {
	updates kafka.ConfigUpdates
	output  string
	err     error
	ended   time.Time
}

// succeeded reports whether the last run has written the list on all nodes.
func (d *distribution) succeeded(f *wantedFile) bool {
	return d.last.updates != nil && d.last.err == nil && *d.last.updates[kafka.FileKey] == *f.updates()[kafka.FileKey]
}

// startDistribution begins to distribute the wanted list. It first stops a run with an earlier list.
func (w *Watcher) startDistribution(ctx context.Context) {
	d := &w.distribution
	if d.running != nil {
		d.cancel()
		<-d.running
	}

	ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
	updates, running := w.journal.state.File.updates(), make(chan runOutcome, 1)
	*d = distribution{running: running, cancel: cancel, nodes: d.nodes}
	w.background.Go(func() {
		defer cancel()
		output, err := w.options.Distribute(ctx, *updates[kafka.FileKey])
		running <- runOutcome{updates: updates, output: output, err: err, ended: time.Now()}
	})
}

// collectDistribution logs the outcome of a run that has ended since the last scan.
func (w *Watcher) collectDistribution() {
	d := &w.distribution
	select {
	case d.last = <-d.running:
		d.running, d.cancel = nil, nil
	default:
		return
	}

	w.Metrics.recordAction(distribute, d.last.err)
	e := event{name: eventDistributed, action: action{Verb: distribute, Updates: d.last.updates}, output: d.last.output}
	if d.last.err != nil {
		e.name, e.Reason = eventFailed, d.last.err.Error()
	}
	if err := w.commit(w.journal.state, e); err != nil {
		w.log.Log(context.Background(), slog.LevelError, e.name, e.attrs()...)
	}
}

// noteNodes makes a distribution due at the first scan, and whenever a broker or a controller has returned.
func (d *distribution) noteNodes(s *kafka.Snapshot) {
	nodes := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive })
	if s.Quorum != nil {
		nodes = lo.Union(nodes, s.Quorum.Alive())
	}

	switch returned := lo.Without(nodes, d.nodes...); {
	case d.nodes == nil:
		d.due = "watch has started"
	case len(returned) > 0:
		d.due = "nodes have returned: " + textutil.JoinIDs(returned)
	}
	d.nodes = nodes
}

// redistribute distributes the wanted list again if a node may lack it.
func (w *Watcher) redistribute(ctx context.Context, s *kafka.Snapshot) error {
	d, st := &w.distribution, w.journal.state
	switch {
	case s.Observers.UsesFile() && w.options.Distribute == nil:
		return errNoDistributor // say so before an outage
	case st.File == nil:
		return nil
	}

	stale := st.signOfStaleFile(s)
	d.staleSince = cmp.Or(d.staleSince, time.Now())
	if stale == "" {
		d.staleSince = time.Time{}
	}

	mayBeOperator := len(st.Unconfirmed) == 0 && time.Since(d.staleSince) < operatorTime

	var reason string
	switch pause := time.Since(d.last.ended); {
	case d.running != nil:
		return nil
	case d.due != "":
		reason = d.due
	case stale != "" && !mayBeOperator && pause >= operate.ApplyTime:
		reason = stale
	case stale == "" && d.last.err != nil && pause >= retryFailedAfter:
		reason = "the last attempt has failed"
	default:
		return nil
	}

	a := action{Verb: distribute, Reason: reason, Updates: st.File.updates()}
	if err := w.commit(st, event{name: eventRedistribute, action: a}); err != nil {
		return err
	}
	w.startDistribution(ctx)
	return nil
}

// signOfStaleFile describes why a running node seems to lack the wanted list, or returns "". The only sign of a
// controller's stale file is that a promoted broker stays out of an ISR.
func (st state) signOfStaleFile(s *kafka.Snapshot) string {
	if !s.Observers.Reflects(st.File.updates()) {
		return "a broker has another list, or cannot read its file"
	}
	for p := range health.Partitions(s) {
		if slices.ContainsFunc(st.Promotions, func(a action) bool { return isKeptOut(p, a.Broker) }) {
			return "a promoted broker stays out of the ISR of " + p.Name()
		}
	}
	return ""
}

// isKeptOut reports whether the broker has a replica that should join the ISR now.
func isKeptOut(p health.Partition, broker int32) bool {
	isAdmitted := !p.IsObserver(broker) || p.AutoPromotes() && p.State() == health.BelowMinISR
	return slices.Contains(p.Replicas, broker) && isAdmitted && p.Replica(broker).Condition == health.CaughtUp
}
