package fakekafka

import (
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Denial is an ACL operation that the client under test may not perform on a resource. Name is empty for the cluster
// resource.
type Denial struct {
	Resource  kmsg.ACLResourceType
	Name      string
	Operation kmsg.ACLOperation
}

// Deny sets the operations that the cluster reports as unauthorized, and hides topics for which DESCRIBE is denied.
// Without DESCRIBE_CONFIGS on the cluster, the brokers' configurations cannot be read.
// Requests that change the cluster still succeed, so that a test can detect a command that skips its permission check.
func (c *Cluster) Deny(denials ...Denial) {
	defer c.lock()()
	c.denials = denials
}

// Freeze makes an AlterConfigPolicy reject every change to these topics.
func (c *Cluster) Freeze(topics ...string) {
	defer c.lock()()
	c.frozenTopics = topics
}

func (c *Cluster) authorizedOperations(resource kmsg.ACLResourceType, name string) int32 {
	var operations int32
	for operation := kmsg.ACLOperationRead; operation <= kmsg.ACLOperationIdempotentWrite; operation++ {
		if !c.denies(resource, name, operation) {
			operations |= 1 << operation
		}
	}
	return operations
}

func (c *Cluster) denies(resource kmsg.ACLResourceType, name string, operation kmsg.ACLOperation) bool {
	return slices.Contains(c.denials, Denial{Resource: resource, Name: name, Operation: operation})
}

func (c *Cluster) nameOf(fetched kmsg.FetchResponseTopic) string {
	for p := range c.partitions() {
		if p.topic.id == fetched.TopicID {
			return p.topic.name
		}
	}
	return fetched.Topic
}

// authorize adds the principal's permissions to a response.
func (c *Cluster) authorize(req kmsg.Request, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.DescribeClusterResponse:
		resp.ClusterAuthorizedOperations = c.authorizedOperations(kmsg.ACLResourceTypeCluster, "")
	case *kmsg.DescribeACLsResponse:
		if len(c.denials) > 0 {
			resp.ErrorCode = 0
		}
		for _, d := range c.denials {
			if d.Resource == req.(*kmsg.DescribeACLsRequest).ResourceType {
				resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{ResourceName: d.Name})
			}
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			if len(c.denials) == 0 || !c.denies(kmsg.ACLResourceTypeTopic, c.nameOf(t), kmsg.ACLOperationRead) {
				continue
			}
			for i, p := range t.Partitions {
				t.Partitions[i] = kmsg.NewFetchResponseTopicPartition()
				t.Partitions[i].Partition, t.Partitions[i].ErrorCode = p.Partition, kerr.TopicAuthorizationFailed.Code
			}
		}
	case *kmsg.HeartbeatResponse:
		if c.denies(kmsg.ACLResourceTypeGroup, req.(*kmsg.HeartbeatRequest).Group, kmsg.ACLOperationRead) {
			resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		}
	case *kmsg.DescribeTransactionsResponse:
		for i, t := range resp.TransactionStates {
			if c.denies(kmsg.ACLResourceTypeTransactionalId, t.TransactionalID, kmsg.ACLOperationDescribe) {
				resp.TransactionStates[i].ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
			}
		}
	case *kmsg.MetadataResponse:
		named := req.(*kmsg.MetadataRequest).Topics != nil
		visible := func(t kmsg.MetadataResponseTopic, _ int) (kmsg.MetadataResponseTopic, bool) {
			if c.denies(kmsg.ACLResourceTypeTopic, *t.Topic, kmsg.ACLOperationDescribe) {
				return kmsg.MetadataResponseTopic{Topic: t.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code}, named
			}

			t.AuthorizedOperations = c.authorizedOperations(kmsg.ACLResourceTypeTopic, *t.Topic)
			return t, true
		}
		resp.Topics = lo.FilterMap(resp.Topics, visible)
	}
}
