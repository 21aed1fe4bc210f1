package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An unresponsive broker stays in the metadata until its session expires, and a request to it would take the full
// request timeout. Requests are therefore hedged: if there is no response after hedgeDelay, the request is also sent to
// another broker, and the first successful response is used.
const (
	hedgeDelay    = time.Second
	hedgeAttempts = 3
)

// hedgedRequest sends req through [hedged]; pick selects the broker for attempt n, and code extracts the response's
// error code. Data that req points to must not be modified afterwards, because attempts may outlive the call.
func hedgedRequest[Q, R any, P interface {
	*Q
	RequestWith(context.Context, kmsg.Requestor) (R, error)
}](ctx context.Context, req P, pick func(n int) kmsg.Requestor, code func(R) int16) (R, error) {
	return hedged(ctx, hedgeDelay, hedgeAttempts, 1, func(ctx context.Context, n int) (R, error) {
		attempt := *req
		resp, err := P(&attempt).RequestWith(ctx, pick(n))
		if err != nil {
			return resp, err
		}
		return resp, kerr.ErrorForCode(code(resp))
	})
}

// noCode is for responses without a top-level error code.
func noCode[R any](R) int16 { return 0 }

// anyBroker picks the broker for attempt n of a request. Even attempts go to the broker that [Client.reach] has found,
// and odd attempts leave the choice to kgo, which rotates.
//
// The same broker is tried again because the first attempt can fail although the broker is healthy: kgo closes a shared
// connection when another request on it is canceled. Relying on kgo's choice is not enough. While the quorum is lost,
// dead brokers stay in the metadata, and kgo may pick only those.
func (c *Client) anyBroker(n int) kmsg.Requestor {
	if id := c.reached.Load(); n%2 == 0 && id != nil {
		return c.transport.Broker(*id)
	}
	return c.transport
}

// viaBroker picks the broker for attempt n of a request to the active controller. In KRaft mode, any broker forwards
// such a request. kgo would use the same broker for every attempt, so viaBroker rotates through the live brokers
// itself. In ZooKeeper mode, kgo locates the controller.
func (c *Client) viaBroker(alive []int32, kraft bool) func(n int) kmsg.Requestor {
	return func(n int) kmsg.Requestor {
		switch {
		case !kraft:
			return c.transport
		case n == 0 || len(alive) == 0:
			return c.anyBroker(n)
		}
		return c.transport.Broker(alive[n%len(alive)])
	}
}

// hedged calls try up to attempts times. It starts with one call, and starts up to burst more whenever the delay
// passes, or all running calls have failed and another broker may succeed. It returns the first success, or else the
// first error.
func hedged[R any](
	ctx context.Context, delay time.Duration, attempts, burst int, try func(ctx context.Context, n int) (R, error),
) (R, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		response R
		err      error
	}

	results := make(chan result, attempts)
	started := 0
	start := func() {
		n := started
		started++
		go func() {
			response, err := try(ctx, n)
			results <- result{response: response, err: err}
		}()
	}

	startMore := func() {
		for range min(burst, attempts-started) {
			start()
		}
	}

	start()
	tick := time.NewTicker(delay)
	defer tick.Stop()

	var first error
	failed := 0
	for {
		select {
		case <-ctx.Done(): // kgo ignores the context while it sets up a connection
			var none R
			return none, cmp.Or(first, ctx.Err())
		case <-tick.C:
			startMore()
		case attempt := <-results:
			if attempt.err == nil {
				return attempt.response, nil
			}
			first = cmp.Or(first, attempt.err)
			failed++
			if failed < started {
				continue
			}
			if started == attempts || !maySucceedElsewhere(attempt.err) {
				return attempt.response, first
			}
			startMore()
		}
	}
}
