package state

import (
	"context"
	"maps"
	"sync"
	"time"

	"observer-patch/internal/cluster/kafka"
)

// renewalInterval leaves time for several attempts before a hold expires.
const renewalInterval = kafka.HoldDuration / 6

// Hold returns a copy of the hold that the next write stores.
func (st *Store) Hold() kafka.Hold {
	st.mu.Lock()
	defer st.mu.Unlock()
	return maps.Clone(st.hold)
}

// EditHold changes the hold. The change takes effect with the next write.
func (st *Store) EditHold(edit func(kafka.Hold)) {
	st.mu.Lock()
	defer st.mu.Unlock()
	edit(st.hold)
}

// SaveHold stores and renews the hold, without the state. It does not wait until all brokers know it, so use it only to
// release clients. It does nothing before the run's first [Store.Save].
func (st *Store) SaveHold(ctx context.Context) error {
	st.mu.Lock()
	defer st.mu.Unlock()

	stored, err := st.read(ctx)
	if err != nil || st.owner != st.self {
		return err
	}
	return st.send(ctx, stored, st.holdUpdates(stored))
}

func (st *Store) holdUpdates(stored kafka.Observers) kafka.ConfigUpdates {
	if st.hold.BlocksClients() {
		return stored.HoldUpdates(st.hold, st.now().Add(kafka.HoldDuration))
	}
	return stored.HoldUpdates(st.hold, st.expiry)
}

// KeepHold renews the hold until the returned function is called. Otherwise the hold expires, so that a killed
// command cannot block clients for long.
func (st *Store) KeepHold(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(renewalInterval):
				_ = st.SaveHold(ctx) // HoldExpired reports the only consequence of an error
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// HoldExpired reports whether no hold is in force, or whether one was renewed too late since the previous call.
func (st *Store) HoldExpired() bool {
	st.mu.Lock()
	defer st.mu.Unlock()

	expired := st.renewedLate || st.now().After(st.expiry)
	st.renewedLate, st.wasHeld = false, !st.now().After(st.expiry)
	return expired
}
