package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transport carries requests to a cluster. The simulated cluster in the tests implements it without a network.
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
type network struct {
	*kgo.Client
	requestTimeout time.Duration
}

func (n network) Broker(id int32) kmsg.Requestor {
	return retrying{broker: n.Client.Broker(int(id)), timeout: n.requestTimeout}
}

// readAttempts is large enough that at least one attempt uses a new connection. kgo reports a failure before it
// discards the connection, so the second attempt can still be queued on the old one.
const readAttempts = 3

// quotaWindow is how long a broker remembers a client's usage, by default (quota.window.num).
const quotaWindow = 11 * time.Second

// reads are the requests that change nothing, so that repeating them is safe.
var reads = []kmsg.Key{
	kmsg.ApiVersions,
	kmsg.ConsumerGroupDescribe,
	kmsg.DescribeACLs,
	kmsg.DescribeCluster,
	kmsg.DescribeConfigs,
	kmsg.DescribeGroups,
	kmsg.DescribeLogDirs,
	kmsg.DescribeProducers,
	kmsg.DescribeQuorum,
	kmsg.DescribeTopicPartitions,
	kmsg.DescribeTransactions,
	kmsg.Fetch,
	kmsg.ListGroups,
	kmsg.ListOffsets,
	kmsg.ListPartitionReassignments,
	kmsg.Metadata,
	kmsg.OffsetFetch,
	kmsg.OffsetForLeaderEpoch,
	kmsg.StreamsGroupDescribe,
}

// retrying repeats a read request that was throttled, or whose connection was closed. A closed connection does not mean
// that the broker is down: requests share a connection, and kgo closes it when any of them is canceled.
type retrying struct {
	broker kmsg.Requestor
	// timeout limits the retries, counting from the first attempt. When a request to a frozen broker times out, all
	// requests on the same connection fail too. Without this limit, they would wait for new connections one after another.
	timeout time.Duration
}

// blockingRequest implements [kmsg.TimeoutRequest]. kgo sends such a request on a separate connection, and closes that
// connection if the request is canceled.
type blockingRequest struct{ kmsg.Request }

func (blockingRequest) Timeout() int32 { return 0 }

// mayBlock reports whether a broker can hold the request, because it waits for a silent controller or for a commit.
func mayBlock(req kmsg.Request) bool {
	fetch, isFetch := req.(*kmsg.OffsetFetchRequest)
	return req.Key() == kmsg.DescribeQuorum.Int16() || isFetch && fetch.RequireStable
}

func (r retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if mayBlock(req) { // a broker serves the requests of a connection in order
		req = blockingRequest{req}
	}
	if !slices.Contains(reads, kmsg.Key(req.Key())) {
		return r.broker.Request(ctx, req)
	}

	// The pauses grow, because each attempt counts against the quota too.
	for wait := time.Second; ; wait *= 2 {
		resp, err := r.read(ctx, req)
		if err != nil || !isThrottledFetch(resp) {
			return resp, err
		}
		announced := time.Duration(resp.(*kmsg.FetchResponse).ThrottleMillis) * time.Millisecond
		deadline, hasDeadline := ctx.Deadline()
		leavesNoTime := hasDeadline && time.Until(deadline) < max(wait, announced)+r.timeout
		if leavesNoTime || max(wait, announced) > quotaWindow || !Pause(ctx, wait) {
			return nil, cmp.Or(ctx.Err(), errThrottled)
		}
	}
}

func (r retrying) read(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	bounded, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()

	resp, err := r.broker.Request(ctx, req)
	for attempt := 1; attempt < readAttempts && isClosedConnection(err) && bounded.Err() == nil; attempt++ {
		resp, err = r.broker.Request(bounded, req)
	}
	return resp, err
}

var errThrottled = errors.New("this client has exceeded its quota; raise the quota, or use another client.id or user")

// isThrottledFetch reports whether a broker has enforced a quota by answering a fetch with no partitions.
func isThrottledFetch(resp kmsg.Response) bool {
	fetch, ok := resp.(*kmsg.FetchResponse)
	return ok && fetch.ThrottleMillis > 0 && len(fetch.Topics) == 0
}
