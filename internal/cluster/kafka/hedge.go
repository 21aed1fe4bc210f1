package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An unresponsive broker stays in the metadata until its session expires, and would cost a full request timeout. Slow
// requests are therefore hedged to other brokers.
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
	return hedged(ctx, func(ctx context.Context, n int) (R, error) {
		attempt := *req
		resp, err := P(&attempt).RequestWith(ctx, pick(n))
		if err == nil {
			err = kerr.ErrorForCode(code(resp))
		}
		return resp, err
	})
}

// noCode is for responses without a top-level error code.
func noCode[R any](R) int16 { return 0 }

// anyBroker leaves the choice to kgo, which rotates through the brokers.
func (c *Client) anyBroker(int) kmsg.Requestor { return c.transport }

// viaBroker routes requests for the active controller. In KRaft mode any broker forwards them, but kgo sticks to one,
// so retries rotate explicitly. In ZooKeeper mode kgo locates the controller.
func (c *Client) viaBroker(alive []int32, kraft bool) func(n int) kmsg.Requestor {
	return func(n int) kmsg.Requestor {
		if n == 0 || !kraft || len(alive) == 0 {
			return c.transport
		}
		return c.transport.Broker(alive[n%len(alive)])
	}
}

// hedged calls try, and starts another attempt after a retriable error or hedgeDelay, up to hedgeAttempts. It returns
// the first success, or the first error once all attempts have failed.
func hedged[R any](ctx context.Context, try func(ctx context.Context, n int) (R, error)) (R, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		response R
		err      error
	}
	results := make(chan result, hedgeAttempts)
	started := 0
	start := func() {
		n := started
		started++
		go func() {
			response, err := try(ctx, n)
			results <- result{response: response, err: err}
		}()
	}
	start()
	tick := time.NewTicker(hedgeDelay)
	defer tick.Stop()
	var first error
	failed := 0
	for {
		select {
		case <-tick.C:
			if started < hedgeAttempts {
				start()
			}
		case attempt := <-results:
			if attempt.err == nil {
				return attempt.response, nil
			}
			first = cmp.Or(first, attempt.err)
			failed++
			if failed < started {
				continue
			}
			if started == hedgeAttempts || !isRetriable(attempt.err) {
				return attempt.response, first
			}
			start() // another broker may succeed
		}
	}
}
