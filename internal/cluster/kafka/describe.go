package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// controllerTimeout is how long a snapshot waits for the active controller. While there is none, brokers do not answer.
const controllerTimeout = 4 * time.Second

// Rights that the requests of this package need.
const (
	describeCluster = "DESCRIBE on the cluster"
	describeTopics  = "DESCRIBE on the topics"
	describeConfigs = "DESCRIBE_CONFIGS on the topics"
	readTopics      = "READ on the topics"
)

// Snapshot reads the state of the named topics, of all topics when none is named. It fails when no broker
// answers or a named topic does not exist. What else cannot be read is listed in Missing.
//
// It needs DESCRIBE and DESCRIBE_CONFIGS on the topics, and DESCRIBE on the cluster.
func (c *Client) Snapshot(ctx context.Context, topics ...string) (*Snapshot, error) {
	s := &Snapshot{}
	if err := c.metadata(ctx, topics, s, c.anyBroker); err != nil {
		return nil, err
	}
	features, err := c.features(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask the cluster for its features: %w", err)
	}
	alive := s.alive()
	// The requests are independent of each other, and the failure of one does not stop the others.
	var wg sync.WaitGroup
	var mu sync.Mutex
	read := func(what, right string, f func() error) {
		wg.Go(func() {
			if err := f(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				s.Missing = append(s.Missing, what+": "+Reason(err, right))
			}
		})
	}
	var fenced []Broker
	read("observers", "DESCRIBE_CONFIGS on the cluster", func() error { return c.observers(ctx, s, alive) })
	read("fenced brokers", describeCluster, func() (err error) { fenced, err = c.fencedBrokers(ctx); return err })
	read("min.insync.replicas", describeConfigs, func() error { return c.topicConfigs(ctx, s) })
	if features.elr {
		read("eligible leader replicas", describeTopics, func() error { return c.elr(ctx, len(topics) > 0, s) })
	}
	wg.Wait()
	// A broker answers the requests of a connection one after the other, and waits for a controller that is lost.
	read("controllers", describeCluster, func() error {
		ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
		defer cancel()
		var err error
		if features.kraft {
			s.Quorum, err = c.quorum(ctx, c.viaBroker(alive, true))
			s.NoController = err != nil && transient(err)
		}
		if s.NoController {
			return nil
		}
		return cmp.Or(err, c.reassignments(ctx, len(topics) > 0, s, c.viaBroker(alive, features.kraft)))
	})
	wg.Wait()
	slices.Sort(s.Missing)
	s.addDead(fenced)
	return s, ctx.Err()
}

// NoTopicError is the error of a named topic that does not exist, or that the user may not describe.
type NoTopicError struct{ Topic string }

func (e *NoTopicError) Error() string {
	return fmt.Sprintf("there is no topic %q, or you need DESCRIBE on it", e.Topic)
}

// Metadata returns the live brokers and the topics as one broker knows them, without configurations.
func (c *Client) Metadata(ctx context.Context, broker int32, topics ...string) (*Snapshot, error) {
	s := &Snapshot{}
	return s, c.metadata(ctx, topics, s, func(int) kmsg.Requestor { return c.kgo.Broker(int(broker)) })
}

// topicName is what Kafka allows. People copy commands with such names into a shell.
var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// metadata fills in the cluster's id, brokers and topics.
func (c *Client) metadata(ctx context.Context, topics []string, s *Snapshot, pick func(int) kmsg.Requestor) error {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	resp, err := ask(ctx, req, pick, func(r *kmsg.MetadataResponse) int16 {
		if len(r.Brokers) == 0 { // it has just started in ZooKeeper mode, and knows no topics either
			return kerr.LeaderNotAvailable.Code
		}
		return 0
	})
	if err != nil {
		return c.unreachable(err)
	}
	if resp.ClusterID != nil {
		s.ClusterID = *resp.ClusterID
	}
	if want := c.settings.ClusterID; want != "" && want != s.ClusterID {
		return fmt.Errorf("context %q was saved for cluster %s, but its brokers now belong to cluster %s; save it again if that is right",
			c.settings.Context, want, s.ClusterID)
	}
	for _, b := range resp.Brokers {
		broker := Broker{ID: b.NodeID, Host: b.Host, Port: b.Port, Alive: true}
		if b.Rack != nil {
			broker.Rack = *b.Rack
		}
		s.Brokers = append(s.Brokers, broker)
	}
	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	s.Topics = make([]Topic, 0, len(resp.Topics))
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if !topicName.MatchString(*t.Topic) && !slices.Contains(topics, *t.Topic) {
			return fmt.Errorf("a broker reports a topic with the name %q, which Kafka does not allow", *t.Topic)
		}
		topic := Topic{Name: *t.Topic, ID: t.TopicID, Partitions: make([]Partition, len(t.Partitions))}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			if len(topics) > 0 && errors.Is(err, kerr.UnknownTopicOrPartition) {
				return &NoTopicError{*t.Topic}
			}
			if len(topics) > 0 {
				return fmt.Errorf("topic %s: %s", *t.Topic, Reason(err, describeTopics))
			}
			s.Missing = append(s.Missing, fmt.Sprintf("topic %s: %s", *t.Topic, Reason(err, describeTopics)))
		}
		for i, p := range t.Partitions {
			topic.Partitions[i] = Partition{ID: p.Partition, Replicas: p.Replicas, Leader: p.Leader, ISR: p.ISR}
		}
		slices.SortFunc(topic.Partitions, func(a, b Partition) int { return cmp.Compare(a.ID, b.ID) })
		s.Topics = append(s.Topics, topic)
	}
	slices.SortFunc(s.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

// addDead adds the brokers that are not alive: the fenced ones, which are still registered, and those that are
// only in assignments.
func (s *Snapshot) addDead(fenced []Broker) {
	known := map[int32]bool{}
	for _, b := range s.Brokers {
		known[b.ID] = true
	}
	add := func(b Broker) {
		if !known[b.ID] {
			known[b.ID] = true
			s.Brokers = append(s.Brokers, b)
		}
	}
	for _, b := range fenced {
		add(b)
	}
	for _, p := range s.Partitions() {
		for _, id := range p.Replicas {
			add(Broker{ID: id})
		}
	}
	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
}

// fencedBrokers returns the brokers that are registered and not alive (KIP-1073, Kafka 4.0), none before 4.0.
func (c *Client) fencedBrokers(ctx context.Context) ([]Broker, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := ask(ctx, req, c.anyBroker, func(r *kmsg.DescribeClusterResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	var out []Broker
	for _, b := range resp.Brokers {
		if !b.IsFenced {
			continue
		}
		broker := Broker{ID: b.NodeID, Host: b.Host, Port: b.Port}
		if b.Rack != nil {
			broker.Rack = *b.Rack
		}
		out = append(out, broker)
	}
	return out, nil
}

// features are what the cluster can be asked for.
type features struct{ kraft, elr bool }

// features asks any broker. Only KRaft brokers list DescribeQuorum.
func (c *Client) features(ctx context.Context) (features, error) {
	var f features
	resp, err := ask(ctx, kmsg.NewPtrApiVersionsRequest(), c.anyBroker, func(r *kmsg.ApiVersionsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return f, err
	}
	describeQuorum := (&kmsg.DescribeQuorumRequest{}).Key()
	f.kraft = slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == describeQuorum })
	f.elr = slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "eligible.leader.replicas.version" && f.MaxVersionLevel > 0
	})
	return f, nil
}

// DescribeQuorumRequest returns the request for the quorum of the controllers (KIP-595), which brokers forward.
func DescribeQuorumRequest() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	return req
}

func (c *Client) quorum(ctx context.Context, pick func(int) kmsg.Requestor) (*Quorum, error) {
	resp, err := ask(ctx, DescribeQuorumRequest(), pick, func(r *kmsg.DescribeQuorumResponse) int16 {
		if r.ErrorCode == 0 && len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			return r.Topics[0].Partitions[0].ErrorCode
		}
		return r.ErrorCode
	})
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the response has %d topics, expected one with one partition", len(resp.Topics))
	}
	p := resp.Topics[0].Partitions[0]
	q := &Quorum{Leader: p.LeaderID}
	for _, v := range p.CurrentVoters {
		voter := Voter{ID: v.ReplicaID}
		if v.LastFetchTimestamp >= 0 {
			voter.Fetched = Known(time.UnixMilli(v.LastFetchTimestamp))
		}
		q.Voters = append(q.Voters, voter)
	}
	slices.SortFunc(q.Voters, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) })
	return q, nil
}

// reassignments fills in the replicas of partitions that are being reassigned; some says that the snapshot has only some
// topics.
func (c *Client) reassignments(ctx context.Context, some bool, s *Snapshot, pick func(int) kmsg.Requestor) error {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	if some {
		for i := range s.Topics { // no copies: other fields are written at the same time
			rt := kmsg.NewListPartitionReassignmentsRequestTopic()
			rt.Topic = s.Topics[i].Name
			for j := range s.Topics[i].Partitions {
				rt.Partitions = append(rt.Partitions, s.Topics[i].Partitions[j].ID)
			}
			req.Topics = append(req.Topics, rt)
		}
	}
	resp, err := ask(ctx, req, pick, func(r *kmsg.ListPartitionReassignmentsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if q := s.Partition(t.Topic, p.Partition); q != nil && len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
				// The metadata of a broker may be older than the reassignment.
				q.Replicas, q.Adding, q.Removing = p.Replicas, p.AddingReplicas, p.RemovingReplicas
			}
		}
	}
	return nil
}

// Configurations of topics. ThrottledReplicas lists the replicas that copy slowly, as PARTITION:BROKER (KIP-73).
const (
	minISR            = "min.insync.replicas"
	ThrottledReplicas = "follower.replication.throttled.replicas"
)

// configBatch is how many topics go into one request, elrBatch how many partitions.
const (
	configBatch = 2000
	elrBatch    = 2000
)

func (c *Client) topicConfigs(ctx context.Context, s *Snapshot) error {
	var first error
	for start := 0; start < len(s.Topics); start += configBatch {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for i := start; i < min(start+configBatch, len(s.Topics)); i++ {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, s.Topics[i].Name, []string{minISR, ThrottledReplicas}
			req.Resources = append(req.Resources, r)
		}
		resp, err := ask(ctx, req, c.anyBroker, noCode[*kmsg.DescribeConfigsResponse])
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			t := s.Topic(r.ResourceName)
			if t == nil {
				continue
			}
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				first = cmp.Or(first, fmt.Errorf("topic %s: %w", r.ResourceName, err))
				continue
			}
			for _, config := range r.Configs {
				switch {
				case config.Value == nil:
				case config.Name == ThrottledReplicas:
					t.Throttled = *config.Value
				case config.Name == minISR:
					n, err := strconv.ParseInt(*config.Value, 10, 32)
					if err != nil {
						return fmt.Errorf("topic %s: %s: %w", r.ResourceName, minISR, err)
					}
					t.MinISR = Known(int32(n))
				}
			}
		}
	}
	return first
}

// elr fills in the eligible leader replicas; some says that the snapshot has only some topics.
func (c *Client) elr(ctx context.Context, some bool, s *Snapshot) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = elrBatch
	if some {
		for i := range s.Topics { // in order, as the cursor needs it
			rt := kmsg.NewDescribeTopicPartitionsRequestTopic()
			rt.Topic = s.Topics[i].Name
			req.Topics = append(req.Topics, rt)
		}
	}
	for {
		page := *req // a copy, because a late attempt may still send it
		resp, err := ask(ctx, &page, c.anyBroker, noCode[*kmsg.DescribeTopicPartitionsResponse])
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if t.Topic == nil || t.ErrorCode != 0 {
				continue
			}
			for _, p := range t.Partitions {
				if q := s.Partition(*t.Topic, p.Partition); q != nil && p.ErrorCode == 0 {
					q.ELR, q.LastLeader = p.EligibleLeaderReplicas, p.LastKnownELR
				}
			}
		}
		next := resp.NextCursor
		if next == nil {
			return nil
		}
		if at := req.Cursor; at != nil && (next.Topic < at.Topic || next.Topic == at.Topic && next.Partition <= at.Partition) {
			return fmt.Errorf("the response cursor does not advance past %s-%d", at.Topic, at.Partition)
		}
		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic, cursor.Partition = next.Topic, next.Partition
		req.Cursor = &cursor
	}
}
