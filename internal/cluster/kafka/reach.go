package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reachability is what the first requests of a snapshot find out.
type reachability struct {
	features features
	// quorum is nil in ZooKeeper mode, and if quorumErr is set.
	quorum    *Quorum
	quorumErr error
}

// reach finds the broker from which a snapshot is read: one that responds and, if any does, one that reaches the
// active controller. On the other side of a network partition, a broker's metadata is stale. These requests are small,
// so all other brokers are asked at once if the first one is slow.
func (c *Client) reach(ctx context.Context) (r reachability, err error) {
	brokers, err := c.discover(ctx)
	if err != nil {
		return r, c.explainUnreachable(err)
	}
	if r.features, err = askUntilAnswered(ctx, c, brokers, readFeatures); err != nil {
		return r, fmt.Errorf("ask the cluster for its features: %w", err)
	}
	if r.features.kraft {
		ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
		defer cancel()
		r.quorum, r.quorumErr = askUntilAnswered(ctx, c, brokers, readQuorum)
	}
	return r, nil
}

// discover returns the sorted IDs of the live brokers, as any of them knows them. It also updates kgo's addresses.
func (c *Client) discover(ctx context.Context) ([]int32, error) {
	attempts := max(hedgeAttempts, len(c.seeds), int(c.brokerCount.Load()))
	return hedged(ctx, attempts, attempts, func(ctx context.Context, _ int) ([]int32, error) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{} // nil means all
		resp, err := req.RequestWith(ctx, c.transport)
		if err != nil {
			return nil, err
		}
		if err := kerr.ErrorForCode(metadataCode(resp)); err != nil {
			return nil, err
		}
		var ids []int32
		for _, b := range resp.Brokers {
			ids = append(ids, b.NodeID)
		}
		slices.Sort(ids)
		c.brokerCount.Store(int64(len(ids)))
		return ids, nil
	})
}

func metadataCode(r *kmsg.MetadataResponse) int16 {
	if len(r.Brokers) == 0 { // a ZooKeeper-mode broker before its first UpdateMetadata
		return kerr.LeaderNotAvailable.Code
	}
	return 0
}

// askUntilAnswered asks the broker that was reached last, then all others, and remembers the one that answers.
func askUntilAnswered[R any](
	ctx context.Context, c *Client, brokers []int32, ask func(context.Context, kmsg.Requestor) (R, error),
) (R, error) {
	type answer struct {
		value  R
		broker int32
	}
	first := 0
	if last := c.reached.Load(); last != nil {
		first = max(0, slices.Index(brokers, *last))
	}
	// In a small cluster, the further attempts repeat a broker, whose connection may just have been closed.
	attempts := max(hedgeAttempts, len(brokers))
	result, err := hedged(ctx, attempts, max(1, len(brokers)-1), func(ctx context.Context, n int) (answer, error) {
		broker := brokers[(first+n)%len(brokers)]
		value, err := ask(ctx, c.transport.Broker(broker))
		return answer{value: value, broker: broker}, err
	})
	if err == nil {
		c.reached.Store(&result.broker)
	}
	return result.value, err
}
