package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reachability holds the results of [Client.reach].
type reachability struct {
	// cluster is a Metadata response that lists the brokers but no topics.
	cluster  *kmsg.MetadataResponse
	features features
	// quorum is nil in ZooKeeper mode, and if quorumErr is set.
	quorum        *Quorum
	quorumErr     error
	quorumCommits bool
}

func (r reachability) snapshot() *Snapshot {
	return &Snapshot{Quorum: r.quorum, NoController: isRetriable(r.quorumErr), QuorumCommits: r.quorumCommits}
}

// Overview is like [Client.Snapshot], but reads only the cluster's ID, the live brokers and the quorum. It does not
// wait for brokers that do not respond.
func (c *Client) Overview(ctx context.Context) (*Snapshot, error) {
	reached, err := c.reach(ctx)
	if err != nil {
		return nil, err
	}
	s := reached.snapshot()
	if reached.quorumErr != nil && !s.NoController {
		s.Missing = []string{"controllers: " + Reason(reached.quorumErr, describeCluster)}
	}
	return s, c.readBrokers(reached.cluster, s)
}

// reach chooses the broker from which a snapshot is read. It prefers a broker that reaches the active controller,
// because a broker on the other side of a network partition has stale metadata. These requests are small, so if the
// first broker is slow, all others are asked concurrently.
func (c *Client) reach(ctx context.Context) (reachability, error) {
	cluster, err := c.discover(ctx)
	if err != nil {
		return reachability{}, c.explainUnreachable(err)
	}
	return c.reachAmong(ctx, cluster)
}

// reachAmong is like [Client.reach], given the result of [Client.discover].
func (c *Client) reachAmong(ctx context.Context, cluster *kmsg.MetadataResponse) (r reachability, err error) {
	r.cluster = cluster
	brokers := brokerIDs(cluster)
	if r.features, err = c.chooseBroker(ctx, brokers); err != nil {
		return r, fmt.Errorf("ask the cluster for its features: %w", c.explainUnreachable(err))
	}

	if r.features.kraft {
		asked := *c.reached.Load()
		r.quorum, r.quorumErr = c.describeQuorum(ctx, brokers)
		if r.quorumErr == nil {
			c.forwarder.Store(c.reached.Load())
			c.discovered.Store(r.cluster)
		}
		r.quorumCommits = isRetriable(r.quorumErr) && c.receivesMetadata(ctx, asked, r.features.metadataOffset)
	}
	return r, nil
}

// nearDelay is the time within which a broker in the same site usually accepts a connection and answers.
const nearDelay = 25 * time.Millisecond

// chooseBroker sets c.reached, and returns that broker's features. A client keeps its broker as long as it responds, so
// that a later snapshot is not older than an earlier one.
//
// The first choice is a near broker. That one may be isolated, so the caller must check that it reaches the active
// controller. ZooKeeper mode has no such check, so the distance is ignored there.
func (c *Client) chooseBroker(ctx context.Context, brokers []int32) (features, error) {
	if c.reached.Load() == nil && len(brokers) > 1 {
		f, err := askUntilAnswered(ctx, c, brokers, nearDelay, readFeatures)
		if err != nil || f.kraft {
			return f, err
		}
		c.reached.Store(&brokers[0])
	}
	return askUntilAnswered(ctx, c, brokers, hedgeDelay, readFeatures)
}

// ReachedFirst returns the brokers, beginning with the one from which the last snapshot was read.
func (c *Client) ReachedFirst(brokers []int32) []int32 {
	first := 0
	if last := c.reached.Load(); last != nil {
		first = max(0, slices.Index(brokers, *last))
	}
	return slices.Concat(brokers[first:], brokers[:first])
}

// receivesMetadata reports whether a broker has applied metadata beyond the offset. A working quorum commits a record
// twice per second by default (KIP-835), so this tells a lost quorum from the following:
//
//  1. The active controller freezes, and its connections stay open.
//  2. A broker forwards a request to it, and waits for controller.socket.timeout.ms, which is 30 s by default.
//  3. The other controllers elect a leader within seconds, and the broker fetches metadata from that one.
//  4. Every request that the broker forwards still times out, because it is queued behind the first one.
func (c *Client) receivesMetadata(ctx context.Context, broker int32, offset int64) bool {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.controller())
	defer cancel()
	now, err := readFeatures(ctx, c.transport.Broker(broker))
	return err == nil && now.metadataOffset > offset
}

// discover returns the live brokers, as any of them knows them. It also updates kgo's addresses.
func (c *Client) discover(ctx context.Context) (*kmsg.MetadataResponse, error) {
	// kgo would try a server that accepts connections, but never answers, for minutes.
	ctx, cancel := context.WithTimeout(ctx, 2*c.settings.Timeouts.request())
	defer cancel()
	attempts := max(hedgeAttempts, len(c.seeds), int(c.brokerCount.Load()))
	last := c.discovered.Swap(nil)
	ask := func(ctx context.Context, n int) (*kmsg.MetadataResponse, error) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{} // nil means all
		// kgo may choose a distant broker, and needs no update if the brokers are the same as before.
		if n == 0 && last != nil {
			resp, err := req.RequestWith(ctx, c.anyBroker(n))
			if err == nil && maps.Equal(addresses(resp), addresses(last)) {
				return resp, nil
			}
		}

		resp, err := req.RequestWith(ctx, c.transport)
		if err != nil {
			return nil, err
		}
		if err := kerr.ErrorForCode(metadataCode(resp)); err != nil {
			return nil, err
		}

		c.brokerCount.Store(int64(len(resp.Brokers)))
		return resp, nil
	}

	// In ZooKeeper mode, kgo chooses the broker every time, and keeps trying the bootstrap servers of a lost zone.
	delay := hedgeDelay
	if c.reached.Load() != nil && c.forwarder.Load() == nil {
		delay /= 4
	}
	return hedged(ctx, delay, attempts, attempts, ask)
}

func brokerIDs(r *kmsg.MetadataResponse) []int32 { return slices.Sorted(maps.Keys(addresses(r))) }

func addresses(r *kmsg.MetadataResponse) map[int32]string {
	byID := map[int32]string{}
	for _, b := range r.Brokers {
		byID[b.NodeID] = fmt.Sprint(b.Host, ":", b.Port)
	}
	return byID
}

func metadataCode(r *kmsg.MetadataResponse) int16 {
	if len(r.Brokers) == 0 { // a ZooKeeper-mode broker before its first UpdateMetadata
		return kerr.LeaderNotAvailable.Code
	}
	return 0
}

// askUntilAnswered asks the broker that was reached last, and after the delay all others. It remembers the one that
// answers first.
func askUntilAnswered[R any](
	ctx context.Context, c *Client, brokers []int32, delay time.Duration,
	ask func(context.Context, kmsg.Requestor) (R, error),
) (R, error) {
	type answer struct {
		value  R
		broker int32
	}

	brokers = c.ReachedFirst(brokers)

	// With fewer than hedgeAttempts brokers, some broker is asked again. That is useful, because the first attempt may
	// have failed only because of a closed connection.
	attempts := max(hedgeAttempts, len(brokers))
	others := max(1, len(brokers)-1)
	result, err := hedged(ctx, delay, attempts, others, func(ctx context.Context, n int) (answer, error) {
		broker := brokers[n%len(brokers)]
		value, err := ask(ctx, c.transport.Broker(broker))
		return answer{value: value, broker: broker}, err
	})
	if err != nil {
		return result.value, err
	}

	c.reached.Store(&result.broker)
	return result.value, nil
}

// toController returns a requestor that sends a change through a broker that is known to reach the controller. kgo
// might otherwise pick a broker in an isolated site. The request would hang there, and could take effect much later,
// when the network is repaired.
//
// The request may be sent more than once, so it must be idempotent.
func (c *Client) toController() kmsg.Requestor { return c.preferring(c.forwarder.Load()) }

// toConfigStore is like [Client.toController], for a change of the configuration. In ZooKeeper mode, any broker can
// store that, so it uses the one that has responded last. kgo might pick a bootstrap server that has fallen silent.
func (c *Client) toConfigStore() kmsg.Requestor {
	return c.preferring(cmp.Or(c.forwarder.Load(), c.reached.Load()))
}

// preferring returns a requestor that first tries the given broker, unless that is nil.
func (c *Client) preferring(id *int32) kmsg.Requestor {
	if id == nil {
		return c.transport
	}
	return fallback{first: c.transport.Broker(*id), second: c.transport}
}

// fallback sends a request through first, and after a retriable error sends it again through second.
type fallback struct{ first, second kmsg.Requestor }

func (f fallback) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := f.first.Request(ctx, req)
	if maySucceedElsewhere(err) && ctx.Err() == nil {
		return f.second.Request(ctx, req)
	}
	return resp, err
}
