package kafka

import (
	"context"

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
