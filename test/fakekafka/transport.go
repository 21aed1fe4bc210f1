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

// Hook sees each request before it is served; n counts from 1. An error fails the request like a network error. A hook
// may call the cluster's methods, and runs concurrently if requests do.
type Hook func(n int, broker int32, req kmsg.Request) error

// Intercept replaces the hook, and restarts its count. Nil removes it.
func (c *Cluster) Intercept(hook Hook) {
	defer c.lock()()
	c.hook = hook
	c.requests = 0
}

// AfterChange sets a function that runs between serving each request that [Mutates] and returning its response. It may
// call the cluster's methods, and runs concurrently if requests do. Nil removes it.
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
		return init.TransactionalID != nil
	}
	return slices.Contains([]kmsg.Key{
		kmsg.AlterPartitionAssignments, kmsg.ElectLeaders, kmsg.Produce,
		kmsg.LeaveGroup, kmsg.OffsetCommit, kmsg.WriteTxnMarkers, kmsg.AddPartitionsToTxn,
	}, kmsg.Key(req.Key()))
}

// Request routes a request as kgo does: offset queries and markers to the leaders, group requests to their
// coordinators, broker configurations to their broker, and everything else, Fetch and Produce included, to any broker;
// see [Cluster.SetBootstrap]. Requests for a controller or broker that is out of reach fail at once with
// [os.ErrDeadlineExceeded].
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.Broker(AnyBroker).Request(ctx, req)
}

// Broker returns a requestor for one broker. While that is down, requests fail with [syscall.ECONNREFUSED]. So
// they do while the metadata omits it, because a client then has no address.
func (c *Cluster) Broker(id int32) kmsg.Requestor { return requestor{cluster: c, broker: id} }

// SetBootstrap selects the broker that serves requests for any broker, if the [Tool] reaches it. The default, and
// the choice for [AnyBroker], is the first one in contact with the controllers, and failing that the first one.
func (c *Cluster) SetBootstrap(broker int32) {
	defer c.lock()()
	c.bootstrap = broker
}

// anyBroker returns the broker from which the tool has its metadata, or none.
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

// dial returns the error with which a request of the tool for a broker fails.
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

// forwarded lists the APIs of the active controller.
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
	case *kmsg.AddPartitionsToTxnRequest:
		return c.addPartitionsToTxn(to, req)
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
	case *kmsg.LeaveGroupRequest:
		return c.leaveGroup(to, req)
	case *kmsg.OffsetFetchRequest:
		return c.offsetFetch(to, req)
	case *kmsg.OffsetCommitRequest:
		return c.offsetCommit(to, req)
	}
	return nil
}

// asError avoids an interface that holds a nil pointer.
func asError(err *kerr.Error) error { return kerr.ErrorForCode(code(err)) }

func code(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}
