package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/textutil"
)

// alterBatch keeps requests below the controller's limit of 10,000 records per operation.
const alterBatch = 1000

// PartitionID identifies a partition.
type PartitionID struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// String formats the partition as Kafka does, such as "orders-0".
func (id PartitionID) String() string { return fmt.Sprintf("%s-%d", id.Topic, id.Partition) }

// Compare orders partitions by topic and number.
func (id PartitionID) Compare(other PartitionID) int {
	return cmp.Or(cmp.Compare(id.Topic, other.Topic), cmp.Compare(id.Partition, other.Partition))
}

// Assignment is the target of a reassignment, with the preferred leader first. If Replicas is nil, the partition's
// ongoing reassignment is canceled.
type Assignment struct {
	PartitionID
	Replicas []int32
}

// failures collects the errors of the entries of a response.
type failures struct {
	texts  []string
	causes []error
}

// responseError summarizes failures, and wraps their [kerr.Error] values.
type responseError struct {
	text   string
	causes []error
}

func (e *responseError) Error() string   { return e.text }
func (e *responseError) Unwrap() []error { return e.causes }

func (f *failures) add(subject any, code int16, message *string, acl string) {
	if err := kerr.ErrorForCode(code); err != nil {
		text := fmt.Sprintf("%v: %s", subject, Reason(err, acl))
		if message != nil && *message != "" {
			text += " (" + *message + ")"
		}
		f.texts = append(f.texts, text)
		f.causes = append(f.causes, err)
	}
}

func (f *failures) err(action string) error {
	if len(f.texts) == 0 {
		return nil
	}
	return &responseError{text: action + " " + textutil.JoinFirst(f.texts), causes: f.causes}
}

// Reassign submits reassignments without waiting for them (KIP-455). On error, some may have been accepted.
//
// It needs ALTER on the cluster.
func (c *Client) Reassign(ctx context.Context, assignments []Assignment) error {
	var failed failures
	for batch := range slices.Chunk(assignments, alterBatch) {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		for i, a := range batch {
			if i == 0 || batch[i-1].Topic != a.Topic {
				req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: a.Topic})
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions,
				kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: a.Partition, Replicas: a.Replicas})
		}

		resp, err := req.RequestWith(ctx, c.toController())
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return cmp.Or(ctx.Err(), fmt.Errorf("change assignments: %s", Reason(err, alterCluster)))
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				id := PartitionID{Topic: t.Topic, Partition: p.Partition}
				failed.add(id, p.ErrorCode, p.ErrorMessage, alterCluster)
			}
		}
	}
	return failed.err("change the assignment of")
}

// ElectionType is the kind of a leader election (KIP-460).
type ElectionType int8

// The election types.
const (
	Preferred ElectionType = 0
	Unclean   ElectionType = 1
)

// ElectLeaders requests elections for partitions that are grouped by topic. An election that is not needed succeeds.
//
// It needs ALTER on the cluster.
func (c *Client) ElectLeaders(ctx context.Context, kind ElectionType, partitions []PartitionID) error {
	var failed failures
	for batch := range slices.Chunk(partitions, alterBatch) {
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = int8(kind)
		for i, id := range batch {
			if i == 0 || batch[i-1].Topic != id.Topic {
				req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: id.Topic})
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions, id.Partition)
		}

		resp, err := req.RequestWith(ctx, c.toController())
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return cmp.Or(ctx.Err(), fmt.Errorf("elect leaders: %s", Reason(err, alterCluster)))
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != kerr.ElectionNotNeeded.Code {
					id := PartitionID{Topic: t.Topic, Partition: p.Partition}
					failed.add(id, p.ErrorCode, p.ErrorMessage, alterCluster)
				}
			}
		}
	}
	return failed.err("elect a leader of")
}

// ConfigChange is the change to one resource in an IncrementalAlterConfigs request.
type ConfigChange = kmsg.IncrementalAlterConfigsRequestResource

// ConfigOp is the change to one key of a [ConfigChange].
type ConfigOp = kmsg.IncrementalAlterConfigsRequestResourceConfig

// AlterConfigs applies each change atomically (KIP-339), without waiting for brokers to see it.
//
// It needs ALTER_CONFIGS on the topics, or on the cluster for brokers.
func (c *Client) AlterConfigs(ctx context.Context, changes ...ConfigChange) error {
	var failed failures
	for batch := range slices.Chunk(changes, alterBatch) {
		req := kmsg.IncrementalAlterConfigsRequest{Resources: batch}
		route := c.toConfigStore()
		if slices.ContainsFunc(batch, isForOneBroker) {
			route = c.transport
		}

		resp, err := req.RequestWith(ctx, route)
		if err != nil {
			return fmt.Errorf("change the configuration: %w", err)
		}

		for _, r := range resp.Resources {
			subject := "broker " + cmp.Or(r.ResourceName, "defaults")
			acl := "ALTER_CONFIGS on the cluster"
			if r.ResourceType == kmsg.ConfigResourceTypeTopic {
				subject = "topic " + r.ResourceName
				acl = "ALTER_CONFIGS on the topics"
			}
			failed.add(subject, r.ErrorCode, r.ErrorMessage, acl)
		}
	}
	return failed.err("change the configuration of")
}

// ValidateConfigs asks whether the cluster would accept changes to topics, and changes nothing. It returns the reason
// for each topic whose change is rejected. It leaves a missing permission to [Client.MissingPermissions].
func (c *Client) ValidateConfigs(ctx context.Context, changes ...ConfigChange) (map[string]string, error) {
	rejected := map[string]string{}
	for batch := range slices.Chunk(changes, alterBatch) {
		req := kmsg.IncrementalAlterConfigsRequest{Resources: batch, ValidateOnly: true}
		resp, err := req.RequestWith(ctx, c.toConfigStore())
		if err != nil {
			return nil, fmt.Errorf("validate the configuration: %w", err)
		}
		for _, r := range resp.Resources {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
				rejected[r.ResourceName] = "the cluster rejects it: " + cmp.Or(lo.FromPtr(r.ErrorMessage), err.Error())
			}
		}
	}
	return rejected, nil
}

// isForOneBroker reports whether a change applies to a single broker, which must then validate the change itself.
func isForOneBroker(change ConfigChange) bool {
	return change.ResourceType == kmsg.ConfigResourceTypeBroker && change.ResourceName != ""
}
