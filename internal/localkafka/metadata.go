package localkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The controller acknowledges a change before the brokers have applied it, and each broker applies it at its own
// pace. The functions in this file wait for that propagation.

// CreateTopic creates a topic unless it exists, and returns when every live broker knows its leaders and serves
// its own replicas. See Topic for the arguments.
func (c *Cluster) CreateTopic(ctx context.Context, name string, assignment [][]int32, settings ...string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 20000
	req.Topics = append(req.Topics, Topic(name, assignment, settings...))
	resp, err := c.Request(ctx, req)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	for _, r := range resp.(*kmsg.CreateTopicsResponse).Topics {
		// Two errors count as success. TopicAlreadyExists can mean that the client resent a request whose response was lost.
		// After RequestTimedOut, the controller still goes on to create the topic (KIP-4).
		err := kerr.ErrorForCode(r.ErrorCode)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, kerr.RequestTimedOut) {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	return c.AwaitPartitions(ctx, name, len(assignment), "a leader", func(p Partition) bool { return p.Leader >= 0 })
}

// Partition is a partition in the metadata of one broker.
type Partition = kmsg.MetadataResponseTopicPartition

// AllPartitions is the count that makes [Cluster.AwaitPartitions] accept any nonzero number of partitions.
const AllPartitions = -1

// AwaitISR waits until every live broker reports that each partition of the topic has the given ISR and a leader in
// that ISR. isr must be in ascending order.
func (c *Cluster) AwaitISR(ctx context.Context, topic string, isr ...int32) error {
	return c.AwaitPartitions(ctx, topic, AllPartitions, fmt.Sprint("ISR ", isr), func(p Partition) bool {
		return slices.Equal(p.ISR, isr) && slices.Contains(isr, p.Leader)
	})
}

// Partitions returns a topic's partitions from the metadata of one broker, ordered by index and with sorted ISRs. It
// fails if the broker does not know the topic.
func (c *Cluster) Partitions(ctx context.Context, broker int32, topic string) ([]Partition, error) {
	m, err := c.metadata(ctx, broker)
	if err != nil {
		return nil, err
	}
	for _, t := range m.Topics {
		if *t.Topic == topic && len(t.Partitions) > 0 {
			slices.SortFunc(t.Partitions, func(a, b Partition) int { return cmp.Compare(a.Partition, b.Partition) })
			return t.Partitions, nil
		}
	}
	return nil, fmt.Errorf("no topic %s", topic)
}

// AwaitPartitions waits until every live broker reports count partitions of the topic that all satisfy cond, and
// serves its own replicas of them. cond sees the ISR sorted by broker id; what describes it in the error.
func (c *Cluster) AwaitPartitions(
	ctx context.Context, topic string, count int, what string, cond func(Partition) bool,
) error {
	return c.AwaitEachBroker(ctx, topic+" has "+what, func(ctx context.Context, broker int32) error {
		partitions, err := c.Partitions(ctx, broker, topic)
		if err != nil {
			return err
		}
		if count != AllPartitions && len(partitions) != count {
			return fmt.Errorf("%s has %d partitions, expected %d", topic, len(partitions), count)
		}
		for _, p := range partitions {
			if !cond(p) {
				return errors.New(describePartition(topic, p))
			}
			if err := c.checkReplica(ctx, broker, topic, p); err != nil {
				return err
			}
		}
		return nil
	})
}

// AwaitEachBroker waits until cond returns nil for all live brokers in the same round.
func (c *Cluster) AwaitEachBroker(ctx context.Context, what string, cond func(context.Context, int32) error) error {
	return c.Await(ctx, c.Patience(), what, func(ctx context.Context) error {
		brokers := c.LiveBrokers()
		if len(brokers) == 0 {
			return fmt.Errorf("no broker is running: %w", errExited)
		}
		for _, id := range brokers {
			if err := cond(ctx, id); err != nil {
				return fmt.Errorf("on broker %d: %w", id, err)
			}
		}
		return nil
	})
}

// AwaitConvergence waits until all live brokers return the same metadata. Each of them must list exactly the live
// brokers, report the same partitions and cluster-wide configuration, and serve its own replicas. If a broker was
// killed, AwaitConvergence therefore also waits for its session to expire.
func (c *Cluster) AwaitConvergence(ctx context.Context) error {
	return c.Await(ctx, c.Patience(), "the brokers' metadata converges", func(ctx context.Context) error {
		live := slices.Sorted(slices.Values(c.LiveBrokers()))
		var first []string
		for i, id := range live {
			state, err := c.brokerState(ctx, id, live)
			switch {
			case err != nil:
				return fmt.Errorf("on broker %d: %w", id, err)
			case i == 0:
				first = state
			case !slices.Equal(state, first):
				return fmt.Errorf("broker %d reports %q, broker %d reports %q", live[0], first, id, state)
			}
		}
		return nil
	})
}

// brokerState returns the broker's partitions and cluster-wide configuration as sorted lines. It fails if the broker's
// list of brokers differs from live, or if its replicas have not yet caught up with its metadata.
func (c *Cluster) brokerState(ctx context.Context, broker int32, live []int32) ([]string, error) {
	known, err := c.knownBrokers(ctx, broker)
	if err != nil {
		return nil, err
	}
	slices.Sort(known)
	if !slices.Equal(known, live) {
		return nil, fmt.Errorf("live brokers are %v, expected %v", known, live)
	}
	m, err := c.metadata(ctx, broker)
	if err != nil {
		return nil, err
	}
	var state []string
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if err := c.checkReplica(ctx, broker, *t.Topic, p); err != nil {
				return nil, err
			}
			state = append(state, describePartition(*t.Topic, p))
		}
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	resp, err := c.RequestBroker(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, fmt.Errorf("describe configs: %w", err)
		}
		for _, entry := range r.Configs {
			if entry.Value != nil {
				state = append(state, entry.Name+"="+*entry.Value)
			}
		}
	}
	slices.Sort(state)
	return state, nil
}

// metadata returns all topics as one broker knows them, with sorted ISRs.
func (c *Cluster) metadata(ctx context.Context, broker int32) (*kmsg.MetadataResponse, error) {
	resp, err := c.RequestBroker(ctx, broker, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	m := resp.(*kmsg.MetadataResponse)
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			slices.Sort(p.ISR)
		}
	}
	return m, nil
}

func describePartition(topic string, p Partition) string {
	return fmt.Sprintf("%s-%d: leader %d, replicas %v, ISR %v", topic, p.Partition, p.Leader, p.Replicas, p.ISR)
}

// checkReplica returns an error if the broker's replica of p has not yet reached the leader epoch in p. This can happen
// because a broker updates its metadata cache separately from its replicas. It returns nil if p has no leader, or if
// the broker is not a replica of p.
func (c *Cluster) checkReplica(ctx context.Context, broker int32, topic string, p Partition) error {
	if p.Leader < 0 || !slices.Contains(p.Replicas, broker) {
		return nil
	}
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition = p.Partition
	part.CurrentLeaderEpoch = p.LeaderEpoch
	part.Timestamp = -1
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -2 // ListOffsetsRequest.DEBUGGING_REPLICA_ID: followers respond, too
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}
	resp, err := c.RequestBroker(ctx, broker, req)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
		return fmt.Errorf("%s-%d at leader epoch %d: %w", topic, p.Partition, p.LeaderEpoch, err)
	}
	return nil
}
