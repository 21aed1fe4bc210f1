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

// Mutates reports whether a request changes metadata or records.
func Mutates(req kmsg.Request) bool {
	return slices.Contains([]kmsg.Key{
		kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ElectLeaders, kmsg.Produce,
	}, kmsg.Key(req.Key()))
}

// Request routes a request as kgo does: offset queries to the leaders, broker configurations to their broker, and
// everything else, Fetch and Produce included, to any broker. Without a quorum, requests for the controller fail at
// once with [os.ErrDeadlineExceeded].
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.Broker(AnyBroker).Request(ctx, req)
}

// Broker returns a requestor for one broker. While that is down, requests fail with [syscall.ECONNREFUSED].
func (c *Cluster) Broker(id int32) kmsg.Requestor { return requestor{c, id} }

// Close does nothing, so that successive clients can share a cluster.
func (c *Cluster) Close() {}

type requestor struct {
	cluster *Cluster
	broker  int32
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
	defer c.lock()()
	i := slices.IndexFunc(c.brokers, func(b *node) bool {
		return b.serving && (r.broker == AnyBroker || r.broker == b.id)
	})
	if i < 0 {
		return nil, fmt.Errorf("unable to dial: %w", syscall.ECONNREFUSED)
	}
	if slices.Contains(forwarded, kmsg.Key(req.Key())) && !c.hasQuorum() {
		return nil, os.ErrDeadlineExceeded
	}
	if version, ok := c.versions.LookupMaxKeyVersion(req.Key()); ok {
		to := route{broker: c.brokers[i].id, sharded: r.broker == AnyBroker}
		if resp := c.serve(to, req); resp != nil {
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
		c.producers++
		return &kmsg.InitProducerIDResponse{ProducerID: c.producers}
	case *kmsg.ProduceRequest:
		return c.produce(to.broker, req)
	}
	return nil
}

func code(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}
