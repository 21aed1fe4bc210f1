package kafka

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transport carries requests to a cluster. The lab's simulated cluster implements it without a network.
type Transport interface {
	// Request sends a request to whichever broker can serve it, as [kgo.Client.Request] does.
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	// Broker returns a requestor for exactly one broker, which does not retry.
	Broker(id int32) kmsg.Requestor
	Close()
}

// NewClient returns a client that sends all its requests through t.
func NewClient(t Transport) *Client { return &Client{transport: t} }

// network is the transport to a real cluster.
type network struct{ *kgo.Client }

func (n network) Broker(id int32) kmsg.Requestor { return n.Client.Broker(int(id)) }

// Via returns a client that sends the requests which any broker can serve only to the given ones, in turn. During a
// network partition, the others may answer from stale metadata. It needs KRaft, where brokers forward requests to the
// controller, and cannot read or change the configuration of a single broker. Closing either client closes both.
func (c *Client) Via(brokers []int32) *Client {
	narrowed := &Client{seeds: c.seeds, settings: c.settings, lastRacks: c.lastRacks}
	narrowed.transport = &rotation{Transport: c.transport, brokers: brokers}
	return narrowed
}

type rotation struct {
	Transport
	brokers []int32
	sent    atomic.Uint32
}

func (r *rotation) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	next := int(r.sent.Add(1)) % len(r.brokers)
	return r.Broker(r.brokers[next]).Request(ctx, req)
}
