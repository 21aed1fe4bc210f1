package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file fences producers on brokers that cannot hold them. Before transaction version 2, a producer that is still
// running can publish aborted records:
//
//  1. It aborts a transaction. The observers get the records, but neither the decision nor the markers.
//  2. It tries to commit its next transaction, which has the same epoch, and repeats that request during the outage.
//  3. The new coordinator takes the first transaction for ongoing, and commits it.
//
// Aborting the records beforehand is no remedy. If nothing was lost, the producer's commit would succeed without them.

const (
	// preemptInterval is much shorter than the 100 ms after which clients repeat a request.
	preemptInterval = 2 * time.Millisecond
	// preemptPatience limits the wait for coordinators that are still loading their logs.
	preemptPatience = 10 * time.Second
)

// MayBeMistaken reports whether the coordinator could commit the transaction in place of a later one.
func (o Open) MayBeMistaken() bool { return o.Interrupted && o.Outcome != Committed && o.sharesEpoch }

// Preempt tries to fence the producers as soon as their future coordinators accept requests. Start it before their
// election, and call stop once they accept writes. awaitLoaded returns when each coordinator has answered. If it
// rejects writes until then, Kafka before 4.0 has already fenced the producers in memory.
func (s Search) Preempt(ctx context.Context, producers []Producer) (awaitLoaded, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	loaded := make(chan struct{}, len(producers))
	for _, p := range producers {
		running.Go(func() {
			isLoaded := sync.OnceFunc(func() { loaded <- struct{}{} })
			defer isLoaded()
			for pause := time.Tick(preemptInterval); ctx.Err() == nil; <-pause {
				switch err := p.fence(ctx, s.Client, s.Source(p.PartitionID)); {
				case errors.Is(err, kerr.CoordinatorNotAvailable):
					isLoaded()
				case !errors.Is(err, kerr.NotCoordinator) && !errors.Is(err, kerr.CoordinatorLoadInProgress):
					return // [Fence] finishes the work, and reports errors
				}
			}
		})
	}

	awaitLoaded = func() {
		timeout := time.After(preemptPatience)
		for range producers {
			select {
			case <-loaded:
			case <-timeout:
				return
			}
		}
	}
	return awaitLoaded, func() {
		cancel()
		running.Wait()
	}
}

// Audit is like [Search.FindPublished], for transactions that an earlier run of [End] may have committed. Its second
// result lists those that were undecided when their coordinators lost records, and that their producers have committed
// since, with an epoch that later transactions share.
func (s Search) Audit(ctx context.Context, watched []Transaction) (published, mistaken []Published, err error) {
	published, _, err = s.findEnded(ctx, watched, true, func(h *history, p Published) bool {
		attempts := lo.Filter(h.identify(p.Transaction), func(a *attempt, _ int) bool {
			return a != nil && a.ongoingAtLoss && !h.lostNothing
		})
		switch {
		// The coordinator of that epoch was lost before the marker was written, so End has written it.
		case slices.ContainsFunc(attempts, func(a *attempt) bool { return p.coordinatorEpoch <= a.first.leaderEpoch }):
		case h.outcome(p.Transaction) != Committed:
			return true
		case slices.ContainsFunc(attempts, func(a *attempt) bool { return !a.ownsEpoch }):
			mistaken = append(mistaken, p)
		}
		return false
	})
	return published, mistaken, err
}
