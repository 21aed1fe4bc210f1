package localkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
)

// pollInterval is how often Await evaluates its condition.
const pollInterval = 100 * time.Millisecond

// ErrTimeout is wrapped by the error that Await returns on timeout.
var ErrTimeout = errors.New("timed out")

// errExited makes Await fail immediately.
var errExited = errors.New("process exited")

// Await polls cond until it returns nil or ctx is done. After timeout it returns an error that wraps [ErrTimeout]
// and cond's last error. what describes the condition in errors.
func (c *Cluster) Await(
	ctx context.Context, timeout time.Duration, what string, cond func(context.Context) error,
) error {
	deadline := time.Now().Add(timeout)
	for {
		err := cond(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("waiting until %s: %w", what, ctx.Err())
		}
		if errors.Is(err, errExited) {
			return fmt.Errorf("waiting until %s: %w", what, err)
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waiting %v until %s: %w; last: %w", timeout, what, ErrTimeout, err)
		}
		kafka.Pause(ctx, pollInterval)
	}
}

// Patience returns [Spec.Patience], or its default.
func (c *Cluster) Patience() time.Duration { return cmp.Or(c.Spec.Patience, 4*time.Minute) }

// AwaitBrokers waits until the metadata of each given broker lists all of the given brokers.
func (c *Cluster) AwaitBrokers(ctx context.Context, ids ...int32) error {
	return c.Await(ctx, c.Patience(), fmt.Sprintf("brokers %v are registered", ids), func(ctx context.Context) error {
		for _, id := range ids {
			if !c.byID[id].Running() {
				return fmt.Errorf("broker %d, see %s/node.log: %w", id, filepath.Base(c.byID[id].Dir), errExited)
			}
			known, err := c.knownBrokers(ctx, id)
			if err != nil {
				return err
			}
			for _, other := range ids {
				if !slices.Contains(known, other) {
					return fmt.Errorf("the metadata of broker %d lists only brokers %v", id, known)
				}
			}
		}
		return nil
	})
}

// knownBrokers returns the brokers in the broker's own metadata.
func (c *Cluster) knownBrokers(ctx context.Context, broker int32) ([]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := c.RequestBroker(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	var out []int32
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		out = append(out, b.NodeID)
	}
	return out, nil
}

// Restart starts a stopped node on its existing data and waits until it is ready. In ZooKeeper mode it first waits
// for the old session to expire, because a stale registration prevents startup.
func (c *Cluster) Restart(ctx context.Context, id int32) error {
	n := c.byID[id]
	if c.properties(n)["zookeeper.connect"] != "" && len(c.LiveBrokers()) > 0 {
		if err := c.awaitDeregistration(ctx, id); err != nil {
			return err
		}
	}
	if err := n.Start(); err != nil {
		return err
	}
	if !n.IsBroker() {
		return c.Await(ctx, c.Patience(), fmt.Sprintf("node %d listens", id), n.listening)
	}
	return c.AwaitBrokers(ctx, id)
}

// awaitDeregistration waits until no live broker lists the broker.
func (c *Cluster) awaitDeregistration(ctx context.Context, id int32) error {
	what := fmt.Sprintf("the old registration of broker %d is gone", id)
	return c.Await(ctx, c.Patience(), what, func(ctx context.Context) error {
		for _, other := range c.LiveBrokers() {
			known, err := c.knownBrokers(ctx, other)
			if err != nil {
				return err
			}
			if slices.Contains(known, id) {
				return fmt.Errorf("broker %d still lists it", other)
			}
		}
		return nil
	})
}
