package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Wildcard is the resource name of an ACL that covers all topics or all groups. Kafka hides the resources that a
// principal may not describe, so only a permission on the wildcard shows that a listing is complete.
const Wildcard = "*"

// The operations that the commands need.
const (
	OpRead            = kmsg.ACLOperationRead
	OpWrite           = kmsg.ACLOperationWrite
	OpAlter           = kmsg.ACLOperationAlter
	OpDescribe        = kmsg.ACLOperationDescribe
	OpClusterAction   = kmsg.ACLOperationClusterAction
	OpDescribeConfigs = kmsg.ACLOperationDescribeConfigs
	OpAlterConfigs    = kmsg.ACLOperationAlterConfigs
)

// Permission is an operation on a resource. Its JSON form uses Kafka's names, such as "TOPIC" and "ALTER_CONFIGS".
type Permission struct {
	Resource kmsg.ACLResourceType `json:"resource"`
	// Name is a topic, a group or [Wildcard]. It is empty for the cluster.
	Name      string            `json:"name,omitempty"`
	Operation kmsg.ACLOperation `json:"operation"`
}

// OnCluster returns the permissions for operations on the cluster.
func OnCluster(operations ...kmsg.ACLOperation) []Permission {
	return permissions(kmsg.ACLResourceTypeCluster, []string{""}, operations...)
}

// OnTopics returns the permissions for operations on each topic. The topics need not exist.
func OnTopics(topics []string, operations ...kmsg.ACLOperation) []Permission {
	return permissions(kmsg.ACLResourceTypeTopic, topics, operations...)
}

// ToReadGroups returns READ on each group, which also allows committing its offsets.
func ToReadGroups(groups ...string) []Permission {
	return permissions(kmsg.ACLResourceTypeGroup, groups, OpRead)
}

// ToEndTransactions returns the permissions to write markers, and to fence any producer.
func ToEndTransactions(s *Snapshot) []Permission {
	operation := OpAlter
	if s.markersNeedClusterAction {
		operation = OpClusterAction
	}
	return append(OnCluster(operation), permissions(kmsg.ACLResourceTypeTransactionalId, []string{Wildcard}, OpWrite)...)
}

func permissions(resource kmsg.ACLResourceType, names []string, operations ...kmsg.ACLOperation) []Permission {
	var out []Permission
	for _, operation := range operations {
		for _, name := range names {
			out = append(out, Permission{Resource: resource, Name: name, Operation: operation})
		}
	}
	return out
}

// grants maps resource names to their authorized operations, a bit field that is indexed by operation (KIP-430).
type grants map[string]int32

// MissingPermissions returns the needed permissions that the principal lacks, without duplicates. It changes nothing,
// and works without leaders and coordinators. If the principal lacks DESCRIBE on a resource, Kafka does not disclose
// its other permissions, so all permissions on that resource are reported as missing.
func (c *Client) MissingPermissions(ctx context.Context, needed []Permission) ([]Permission, error) {
	readers := map[kmsg.ACLResourceType]func(context.Context, []string) (grants, error){
		kmsg.ACLResourceTypeCluster: c.clusterGrants,
		kmsg.ACLResourceTypeTopic:   c.topicGrants,
		kmsg.ACLResourceTypeGroup:   c.groupGrants,

		kmsg.ACLResourceTypeTransactionalId: c.transactionGrants,
	}

	var missing []Permission
	for _, alike := range lo.PartitionBy(lo.Uniq(needed), func(p Permission) kmsg.ACLResourceType { return p.Resource }) {
		names := lo.Uniq(lo.Map(alike, func(p Permission, _ int) string { return p.Name }))
		granted, err := readers[alike[0].Resource](ctx, names)
		if err != nil {
			return nil, fmt.Errorf("check the permissions: %w", err)
		}

		isGranted := func(p Permission) bool { return granted[p.Name]&(1<<p.Operation) != 0 }
		missing = append(missing, slices.DeleteFunc(alike, isGranted)...)
	}
	return missing, nil
}

func (c *Client) clusterGrants(ctx context.Context, _ []string) (grants, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true

	resp, err := hedgedRequest(ctx, req, c.anyBroker, func(r *kmsg.DescribeClusterResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	return grants{"": resp.ClusterAuthorizedOperations}, nil
}

func (c *Client) topicGrants(ctx context.Context, topics []string) (grants, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	resp, err := hedgedRequest(ctx, req, c.anyBroker, metadataCode)
	if err != nil {
		return nil, err
	}

	granted := grants{}
	for _, topic := range resp.Topics {
		if topic.ErrorCode != kerr.TopicAuthorizationFailed.Code {
			granted[lo.FromPtr(topic.Topic)] = topic.AuthorizedOperations | 1<<OpDescribe
		}
	}
	return granted, nil
}

// transactionGrants probes WRITE with an invalid timeout, which has no effect. Any broker can answer, because it
// authorizes an ID before it checks the request.
func (c *Client) transactionGrants(ctx context.Context, ids []string) (grants, error) {
	granted := grants{}
	for _, id := range ids {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, -1
		resp, err := hedgedRequest(ctx, req, c.anyBroker, noCode[*kmsg.InitProducerIDResponse])
		if err != nil {
			return nil, err
		}
		if resp.ErrorCode != kerr.TransactionalIDAuthorizationFailed.Code {
			granted[id] = 1 << OpWrite
		}
	}
	return granted, nil
}

// pipelinedProbes is how many groups are probed within one round trip.
const pipelinedProbes = 128

// groupGrants probes READ with a heartbeat without a member ID, which has no effect. Any broker can answer,
// because it authorizes a heartbeat before it looks for the group. DescribeGroups would need the group's coordinator,
// which may be in the lost site.
func (c *Client) groupGrants(ctx context.Context, groups []string) (grants, error) {
	responses := make([]*kmsg.HeartbeatResponse, len(groups))
	probes, ctx := errgroup.WithContext(ctx)
	probes.SetLimit(pipelinedProbes)
	for i, group := range groups {
		probes.Go(func() (err error) {
			req := &kmsg.HeartbeatRequest{Group: group, Generation: -1}
			reached := func(int) kmsg.Requestor { return c.anyBroker(0) }
			responses[i], err = hedgedRequest(ctx, req, reached, noCode[*kmsg.HeartbeatResponse])
			return err
		})
	}
	if err := probes.Wait(); err != nil {
		return nil, err
	}

	granted := grants{}
	for i, group := range groups {
		if responses[i].ErrorCode != kerr.GroupAuthorizationFailed.Code {
			granted[group] = 1 << OpRead
		}
	}
	return granted, nil
}
