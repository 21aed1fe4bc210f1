package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// ErrISRTimeout means that [ISRWait.Timeout] has passed. Settings that were already stored stay in effect.
var ErrISRTimeout = errors.New("timed out waiting for ISR changes")

// ISRWait configures how a plan waits for the leaders to change their ISRs.
type ISRWait struct {
	Timeout time.Duration
	// Progress is called with a description of what the plan is waiting for.
	Progress func(string)
}

// Limit runs wait, and ends it with [ErrISRTimeout] once the timeout has passed.
func (w ISRWait) Limit(ctx context.Context, wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()

	err := wait(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w after %s", ErrISRTimeout, w.Timeout)
	}
	return err
}

// Plan returns a plan that stores the change and then waits for the ISRs. The given topics are those that the operator
// has specified. An empty list means all topics.
func (c Change) Plan(client *kafka.Client, store safety.Store, named []string, wait ISRWait) *Plan {
	progress := func(left int) {
		if left == 0 {
			wait.Progress("waiting for the brokers to report the new list")
			return
		}
		wait.Progress("waiting for the ISRs of " + textutil.Count(left, "partition"))
	}

	plan := planToStore(client, safety.Plan{Config: c.Updates, Store: store}, named)
	plan.Add("wait for the ISRs", func(ctx context.Context) error {
		return wait.Limit(ctx, func(ctx context.Context) error { return Wait(ctx, client, c, progress) })
	})
	return plan
}
