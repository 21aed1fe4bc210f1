package state

import (
	"context"
	"sync"
	"time"

	"observer-patch/internal/cluster/kafka"
)

// renewalInterval leaves time for several attempts before a hold expires.
const renewalInterval = kafka.HoldDuration / 6

// KeepHold renews [Store.Hold] until the returned function is called. Otherwise the hold expires, so that a killed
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
				st.renew(ctx)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// renew ignores errors, because [Store.HoldExpired] reports their only consequence.
func (st *Store) renew(ctx context.Context) {
	st.mu.Lock()
	defer st.mu.Unlock()

	stored, err := st.read(ctx)
	if hold, _ := stored.Hold(); err == nil && st.owner == st.self && hold.BlocksClients() {
		_ = st.send(ctx, stored, stored.HoldUpdates(hold, st.now().Add(kafka.HoldDuration)))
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
