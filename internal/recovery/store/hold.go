package store

import (
	"context"
	"maps"
	"sync"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
)

// renewalInterval leaves time for several attempts before a hold expires.
const renewalInterval = state.HoldDuration / 6

// hold is the part of an [Admission] that the brokers enforce. It is safe for concurrent use, because it is renewed in
// the background.
type hold struct {
	mu sync.Mutex
	// lists is what the next write makes the brokers hold. It begins as what an earlier run has left.
	lists state.Hold
	// now reads the brokers' clock, by which the stored hold ends at expiry.
	now    func() time.Time
	expiry time.Time
	// wasInForce is set if the hold was in force at the last write or check. lapsed is set if it ended before the next.
	wasInForce, lapsed bool
}

func (h *hold) locked(use func(state.Hold)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	use(h.lists)
}

// updates returns the changes that store the hold. They renew it if it makes any client wait.
//
// Only a write that includes the state may end [state.RunningRepairs]. Otherwise, a run that is killed between the two
// writes would leave planned repairs without a hold, and the next run would report that the hold has expired.
func (h *hold) updates(stored kafka.Observers, withState bool) kafka.ConfigUpdates {
	h.mu.Lock()
	defer h.mu.Unlock()

	lists := h.lists
	if previous, _ := state.LoadHold(&stored); !withState && len(previous[state.RunningRepairs]) > 0 {
		lists = maps.Clone(lists)
		lists[state.RunningRepairs] = previous[state.RunningRepairs]
	}
	if lists.BlocksClients() {
		return state.HoldUpdates(&stored, lists, h.now().Add(state.HoldDuration))
	}
	return state.HoldUpdates(&stored, lists, h.expiry)
}

// noteWrite records that a write has replaced the stored hold.
func (h *hold) noteWrite(stored kafka.Observers) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.lapsed = h.lapsed || h.wasInForce && h.now().After(h.expiry)
	_, h.expiry = state.LoadHold(&stored)
	h.wasInForce = h.now().Before(h.expiry)
}

// takeLapse reports whether no hold is in force, or whether one was renewed too late. It then forgets the latter.
func (h *hold) takeLapse() bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.wasInForce = !h.now().After(h.expiry)
	lapsed := h.lapsed || !h.wasInForce
	h.lapsed = false
	return lapsed
}

// SaveHold stores and renews the hold, without the state. It does not wait until all brokers know it, so use it only to
// release clients. It does nothing before the run's first [Store.Save], and may be called concurrently with that.
func (st *Store) SaveHold(ctx context.Context) error {
	st.mu.Lock()
	defer st.mu.Unlock()

	stored, err := st.read(ctx)
	if err != nil || st.owner != st.self {
		return err
	}
	return st.send(ctx, stored, st.hold.updates(stored, false))
}

// KeepHold renews the hold until the returned function is called. Otherwise the hold expires, so that a killed
// command cannot block clients for long.
func (st *Store) KeepHold(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for kafka.Pause(ctx, renewalInterval) {
			_ = st.SaveHold(ctx) // Admission.NoticeExpiry reports the only consequence of an error
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
