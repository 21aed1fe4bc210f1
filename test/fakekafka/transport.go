package fakekafka

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AnyBroker is the destination of a request whose routing is left to the transport.
const AnyBroker = -1

// Hook is called before each request is served. n is the number of the request, starting at 1. If the hook returns an
// error, the request fails as with a network error. A hook may call the cluster's methods, and must be safe for
// concurrent use.
type Hook func(n int, broker int32, req kmsg.Request) error

// Intercept installs a hook, replacing any previous one, and resets the request counter. A nil hook removes it.
func (c *Cluster) Intercept(hook Hook) {
	defer c.lock()()
	c.hook = hook
	c.requests = 0
}

// AfterChange sets a function that is called after each mutating request (see [Mutates]) is served and before its
// response is returned. The function may call the cluster's methods, and must be safe for concurrent use. A nil
// function removes it.
func (c *Cluster) AfterChange(f func()) {
	defer c.lock()()
	c.afterChange = f
}

// Mutates reports whether a request changes metadata or records.
func Mutates(req kmsg.Request) bool {
	if alter, ok := req.(*kmsg.IncrementalAlterConfigsRequest); ok {
		return !alter.ValidateOnly
	}
	if init, ok := req.(*kmsg.InitProducerIDRequest); ok {
		return init.TransactionalID != nil && init.TransactionTimeoutMillis > 0
	}
	return slices.Contains([]kmsg.Key{
		kmsg.AlterPartitionAssignments, kmsg.ElectLeaders, kmsg.Produce,
		kmsg.JoinGroup, kmsg.LeaveGroup, kmsg.OffsetCommit, kmsg.WriteTxnMarkers,
	}, kmsg.Key(req.Key()))
}

// Request routes a request as kgo does. Offset queries and transaction markers go to the leaders, group requests to the
// coordinators, and broker configuration requests to that broker. All other requests, including Fetch and Produce, go
// to the bootstrap broker; see [Cluster.SetBootstrap]. A request for an unreachable controller or broker fails
// immediately with [os.ErrDeadlineExceeded].
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.Broker(AnyBroker).Request(ctx, req)
}

// Broker returns a requestor for one broker. Its requests fail with [syscall.ECONNREFUSED] while the broker is down.
// They also fail while the broker is missing from the metadata, because a real client would not know its address.
func (c *Cluster) Broker(id int32) kmsg.Requestor { return requestor{cluster: c, broker: id} }

// SetBootstrap selects the broker that serves requests without a specific destination. If none is selected, or the
// selected broker is unreachable or [AnyBroker], the first reachable broker serves them, preferring brokers that are
// connected to the controllers.
func (c *Cluster) SetBootstrap(broker int32) {
	defer c.lock()()
	c.bootstrap = broker
}

// anyBroker returns the current bootstrap broker, or -1 if no broker is reachable.
func (c *Cluster) anyBroker() int32 {
	chosen := int32(none)
	for _, b := range c.brokers {
		switch {
		case !b.serving || !c.reaches(Tool, b.id):
		case b.id == c.bootstrap:
			return b.id
		case chosen == none, b.stale == nil && c.broker(chosen).stale != nil:
			chosen = b.id
		}
	}
	return chosen
}

// dial returns an error if the client under test cannot connect to the broker.
func (c *Cluster) dial(broker int32) error {
	switch {
	case !c.reaches(Tool, broker):
		return fmt.Errorf("unable to dial: %w", os.ErrDeadlineExceeded)
	case !c.isBroker(broker) || !c.broker(broker).serving:
		return errRefused
	}
	return nil
}

var errRefused = fmt.Errorf("unable to dial: %w", syscall.ECONNREFUSED)

// Close does nothing, so that successive clients can share a cluster.
func (c *Cluster) Close() {}

type requestor struct {
	cluster *Cluster
	broker  int32
	// connected is set if the client has the address of the broker.
	connected bool
}

// route is the broker that serves a request. If sharded is set, each entry goes to the broker responsible for it.
type route struct {
	broker  int32
	sharded bool
}

func (r requestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	c := r.cluster
	c.mu.Lock()
	c.requests++
	hook := c.hook
	afterChange := c.afterChange
	n := c.requests
	c.mu.Unlock()
	if hook != nil {
		if err := hook(n, r.broker, req); err != nil {
			return nil, err
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if afterChange != nil && Mutates(req) {
		defer afterChange()
	}
	defer c.lock()()
	to := route{broker: r.broker, sharded: r.broker == AnyBroker}
	if to.sharded {
		to.broker = c.anyBroker()
	}
	if err := c.dial(to.broker); err != nil {
		return nil, err
	}
	if !r.connected && !to.sharded && c.viewOf(c.anyBroker()).fenced[to.broker] {
		return nil, errRefused
	}
	view := c.viewOf(to.broker)
	if slices.Contains(forwarded, kmsg.Key(req.Key())) && !view.hasQuorum() {
		return nil, os.ErrDeadlineExceeded
	}
	if version, ok := c.versions.LookupMaxKeyVersion(req.Key()); ok {
		if resp := view.serve(to, req); resp != nil {
			c.authorize(req, resp)
			resp.SetVersion(version)
			return resp, nil
		}
	}
	return nil, fmt.Errorf("%s is not simulated: %w", kmsg.NameForKey(req.Key()), kerr.UnsupportedVersion)
}

// forwarded lists the requests that brokers forward to the active controller.
var forwarded = []kmsg.Key{
	kmsg.DescribeQuorum, kmsg.IncrementalAlterConfigs, kmsg.ListPartitionReassignments,
	kmsg.AlterPartitionAssignments, kmsg.ElectLeaders,
}

func (c *Cluster) serve(to route, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		return c.apiVersions()
	case *kmsg.MetadataRequest:
		return c.metadata(to, req)
	case *kmsg.DescribeClusterRequest:
		return c.describeCluster(to, req)
	case *kmsg.DescribeTopicPartitionsRequest:
		return c.describeTopicPartitions(req)
	case *kmsg.DescribeQuorumRequest:
		return c.describeQuorum()
	case *kmsg.DescribeConfigsRequest:
		return c.describeConfigs(to, req)
	case *kmsg.IncrementalAlterConfigsRequest:
		return c.alterConfigs(to, req)
	case *kmsg.ListPartitionReassignmentsRequest:
		return c.listReassignments(req)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return c.alterReassignments(req)
	case *kmsg.ElectLeadersRequest:
		return c.electLeaders(req)
	case *kmsg.ListOffsetsRequest:
		return c.listOffsets(to, req)
	case *kmsg.OffsetForLeaderEpochRequest:
		return c.offsetForLeaderEpoch(to, req)
	case *kmsg.FetchRequest:
		return c.fetch(to.broker, req)
	case *kmsg.DescribeLogDirsRequest:
		return c.describeLogDirs(to.broker, req)
	case *kmsg.InitProducerIDRequest:
		return c.initProducerID(to, req)
	case *kmsg.DescribeACLsRequest:
		return &kmsg.DescribeACLsResponse{ErrorCode: kerr.SecurityDisabled.Code}
	case *kmsg.ListTransactionsRequest:
		return c.listTransactions(to)
	case *kmsg.DescribeTransactionsRequest:
		return c.describeTransactions(to, req)
	case *kmsg.ProduceRequest:
		return c.produce(to.broker, req)
	case *kmsg.DescribeProducersRequest:
		return c.describeProducers(to, req)
	case *kmsg.WriteTxnMarkersRequest:
		return c.writeTxnMarkers(to, req)
	}
	return c.serveGroups(to, req)
}

func (c *Cluster) serveGroups(to route, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		return c.findCoordinator(req)
	case *kmsg.HeartbeatRequest: // The tool sends heartbeats only to probe its permissions.
		return &kmsg.HeartbeatResponse{ErrorCode: kerr.UnknownMemberID.Code}
	case *kmsg.ListGroupsRequest:
		return c.listGroups(to, req)
	case *kmsg.DescribeGroupsRequest:
		return c.describeGroups(to, req)
	case *kmsg.ConsumerGroupDescribeRequest:
		return c.consumerGroupDescribe(to, req)
	case *kmsg.JoinGroupRequest:
		return c.joinGroup(to, req)
	case *kmsg.LeaveGroupRequest:
		return c.leaveGroup(to, req)
	case *kmsg.OffsetFetchRequest:
		return c.offsetFetch(to, req)
	case *kmsg.OffsetCommitRequest:
		return c.offsetCommit(to, req)
	}
	return nil
}

// asError converts err to an error, so that a nil pointer becomes a nil interface.
func asError(err *kerr.Error) error { return kerr.ErrorForCode(code(err)) }

func code(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}
