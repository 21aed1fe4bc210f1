package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transport carries requests to a cluster. The lab's simulated cluster implements it without a network.
type Transport interface {
	// Request sends a request to whichever broker can serve it, as [kgo.Client.Request] does.
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	// Broker returns a requestor for exactly one broker. It does not wait for a broker that is down, and sends a
	// request that changes something only once.
	Broker(id int32) kmsg.Requestor
	Close()
}

// NewClient returns a client that sends all its requests through t.
func NewClient(t Transport) *Client { return &Client{transport: t} }

// network is the transport to a real cluster.
type network struct{ *kgo.Client }

func (n network) Broker(id int32) kmsg.Requestor { return reconnecting{n.Client.Broker(int(id))} }

// readAttempts is the number of attempts after which one has used a new connection. kgo reports a failure before it
// discards the connection, so the second attempt can still be queued on it.
const readAttempts = 3

// reads are the requests that change nothing, so that repeating them is safe.
var reads = []kmsg.Key{
	kmsg.ConsumerGroupDescribe,
	kmsg.DescribeCluster,
	kmsg.DescribeConfigs,
	kmsg.DescribeGroups,
	kmsg.DescribeLogDirs,
	kmsg.DescribeProducers,
	kmsg.DescribeQuorum,
	kmsg.Fetch,
	kmsg.ListGroups,
	kmsg.ListOffsets,
	kmsg.Metadata,
	kmsg.OffsetFetch,
	kmsg.OffsetForLeaderEpoch,
}

// reconnecting repeats a read whose connection was closed. That says nothing about the broker: requests share a
// connection, and kgo closes it when any of them is abandoned, for example because the quorum is lost.
type reconnecting struct{ broker kmsg.Requestor }

func (r reconnecting) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if !slices.Contains(reads, kmsg.Key(req.Key())) {
		return r.broker.Request(ctx, req)
	}

	for attempt := 1; ; attempt++ {
		resp, err := r.broker.Request(ctx, req)
		if !isClosedConnection(err) || attempt == readAttempts || ctx.Err() != nil {
			return resp, err
		}
	}
}
