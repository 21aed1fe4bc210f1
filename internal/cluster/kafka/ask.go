package kafka

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that hangs costs a request timeout, and the cluster lists it until its session ends. So a request
// without an answer is sent again, to another broker.
const (
	hedgeAfter = time.Second
	hedgeTimes = 3
)

// ask sends the request as hedged does, to the broker that pick returns for the n-th attempt. Nothing that
// the request points to may change any more. An answer for which code returns an error code is an error.
func ask[Q, R any, P interface {
	*Q
	RequestWith(context.Context, kmsg.Requestor) (R, error)
}](ctx context.Context, req P, pick func(n int) kmsg.Requestor, code func(R) int16) (R, error) {
	return hedged(ctx, func(ctx context.Context, n int) (R, error) {
		again := *req
		resp, err := P(&again).RequestWith(ctx, pick(n))
		if err == nil {
			err = kerr.ErrorForCode(code(resp))
		}
		return resp, err
	})
}

// noCode is for answers that have error codes only in their parts.
func noCode[R any](R) int16 { return 0 }

// anyBroker lets the client choose, another broker each time.
func (c *Client) anyBroker(int) kmsg.Requestor { return c.kgo }

// viaBroker is for requests that the active controller answers. In KRaft mode every broker forwards them, but
// the client stays with one broker. In ZooKeeper mode the client finds the controller.
func (c *Client) viaBroker(alive []int32, kraft bool) func(n int) kmsg.Requestor {
	return func(n int) kmsg.Requestor {
		if n == 0 || !kraft || len(alive) == 0 {
			return c.kgo
		}
		return c.kgo.Broker(int(alive[n%len(alive)]))
	}
}

// hedged calls try, and calls it again when it has failed or given no answer for hedgeAfter. It returns the first
// success, or the first error when all attempts have failed.
func hedged[R any](ctx context.Context, try func(ctx context.Context, n int) (R, error)) (R, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		r   R
		err error
	}
	answers := make(chan answer, hedgeTimes)
	started := 0
	start := func() {
		n := started
		started++
		go func() {
			r, err := try(ctx, n)
			answers <- answer{r, err}
		}()
	}
	start()
	tick := time.NewTicker(hedgeAfter)
	defer tick.Stop()
	var first error
	failed := 0
	for {
		select {
		case <-tick.C:
			if started < hedgeTimes {
				start()
			}
		case a := <-answers:
			if a.err == nil {
				return a.r, nil
			}
			first = cmp.Or(first, a.err)
			if failed++; failed < started {
				continue
			}
			if started == hedgeTimes || !transient(a.err) {
				return a.r, first
			}
			start() // another broker may answer
		}
	}
}
