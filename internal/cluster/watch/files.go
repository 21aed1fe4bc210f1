package watch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

// Unlike the cluster's configuration, the observer.ids files do not catch up by themselves. A node keeps a stale list
// if it was down during a change, or if the distribution has missed it. The watcher keeps acting on its own list then,
// and writes that list again when it has nothing else to do.

// redistributePause is the time between two attempts to write the same list.
const redistributePause = 30 * time.Second

var errNoDistributor = errors.New("the list comes from the observer.ids files; start watch with --distribute")

// store returns where the updates go, or an error if this watcher cannot write there.
func (w *Watcher) store(s *kafka.Snapshot, updates kafka.ConfigUpdates) (safety.Store, error) {
	if _, changesFile := updates.File(); changesFile && w.options.Distribute == nil {
		return nil, errNoDistributor
	}
	return operate.Files{Cluster: w.client, Snapshot: s, Distribute: w.options.Distribute}, nil
}

// ownFile returns the latest promotion that has taken effect through the files. It returns nil if there is none, or
// if a broker has a list that is not the watcher's, so that an operator must have written it.
func (st state) ownFile(s *kafka.Snapshot) (latest *action) {
	var known []kafka.ObserverList
	for i, a := range append(slices.Clip(st.Promotions), lo.FromPtr(st.Pending)) {
		list, found := a.Updates.File()
		if !found {
			continue
		}
		previous, _ := a.Previous.File()
		known = append(known, previous, list)
		if i < len(st.Promotions) || a.Verb == promote && !isOutOfISR(s, a.Broker, list) {
			latest = &a
		}
	}

	isKnown := func(list kafka.ObserverList) bool { return slices.ContainsFunc(known, list.Equal) }
	if !s.Observers.UsesFile() || !lo.EveryBy(lo.Values(s.Observers.Files), isKnown) {
		return nil
	}
	return latest
}

// isOutOfISR reports whether a partition with a leader lacks the broker, although the files' new list would admit it.
func isOutOfISR(s *kafka.Snapshot, broker int32, list kafka.ObserverList) bool {
	after := s.Observers.With(kafka.FileUpdates(list))
	for p := range health.Partitions(s) {
		if p.HasLeader() && slices.Contains(p.Replicas, broker) && !p.InISR(broker) && !p.Under(after).IsObserver(broker) {
			return true
		}
	}
	return false
}

// ignoringStaleFiles returns the snapshot as if all files had the watcher's list, if they differ.
func (st state) ignoringStaleFiles(s *kafka.Snapshot) *kafka.Snapshot {
	own := st.ownFile(s)
	if own == nil || !s.Observers.FilesDiffer() {
		return s
	}
	list, _ := own.Updates.File()
	current := *s
	current.Observers = s.Observers.With(kafka.FileUpdates(list))
	return &current
}

// redistribute writes the watcher's list again if a broker's file is stale. It also does if the promoted broker stays
// out of an ISR, which is the only sign of a controller's stale file. It waits for recheckDelay first, because an
// operator may be in the middle of a change.
func (w *Watcher) redistribute(ctx context.Context, s *kafka.Snapshot) error {
	if s.Observers.UsesFile() && w.options.Distribute == nil {
		return errNoDistributor // say so before an outage
	}

	a := lo.FromPtr(w.journal.state.ownFile(s))
	list, isOwn := a.Updates.File()
	isStale := isOwn && (s.Observers.FilesDiffer() || s.Broker(a.Broker).Alive && isOutOfISR(s, a.Broker, list))
	if !isStale || w.journal.state.Pending != nil {
		w.redistributeAt = time.Time{}
		return nil
	}
	w.redistributeAt = cmp.Or(w.redistributeAt, time.Now().Add(recheckDelay))
	if time.Now().Before(w.redistributeAt) {
		return nil
	}
	defer func() { w.redistributeAt = time.Now().Add(redistributePause) }()

	ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
	defer cancel()
	a.Updates, a.Reason = kafka.FileUpdates(list), "a node may have an earlier observer.ids file"
	store, err := w.store(s, a.Updates)
	if err != nil {
		return err
	}
	return safety.ApplyIf(ctx, w.client, safety.Plan{Config: a.Updates, Store: store}, nil, func(*kafka.Snapshot) error {
		return w.commit(w.journal.state, event{name: eventRedistribute, action: a})
	})
}
