package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// controllerTimeout bounds requests that brokers forward, which block while there is no active controller.
const controllerTimeout = 4 * time.Second

// Descriptions of ACLs, for error messages.
const (
	describeCluster = "DESCRIBE on the cluster"
	alterCluster    = "ALTER on the cluster"
	describeTopics  = "DESCRIBE on the topics"
	describeConfigs = "DESCRIBE_CONFIGS on the topics"
	readTopics      = "READ on the topics"
)

// Snapshot reads the state of the given topics, or of all topics if none is given. It fails if no broker responds, and
// with a [*NoTopicError] if a given topic does not exist. Partial failures are listed in [Snapshot.Missing]. Unless
// the client's [Scope] allows hidden topics, a snapshot of all topics also has to pass [Snapshot.CheckVisible].
//
// It needs DESCRIBE and DESCRIBE_CONFIGS on the topics, and DESCRIBE on the cluster.
func (c *Client) Snapshot(ctx context.Context, topics ...string) (*Snapshot, error) {
	reached, err := c.reach(ctx)
	if err != nil {
		return nil, err
	}
	return c.readSnapshot(ctx, reached, topics)
}

func (c *Client) readSnapshot(ctx context.Context, reached reachability, topics []string) (*Snapshot, error) {
	features := reached.features
	s := reached.snapshot()
	s.markersNeedClusterAction = features.markersNeedClusterAction
	s.Login = c.login()
	s.CanEnableELR = features.supportsELR && !features.elr
	if err := c.metadata(ctx, topics, s, c.anyBroker); err != nil {
		return nil, err
	}

	for i := range s.Topics {
		s.Topics[i].StrictMinISR = features.strictMinISR
	}

	alive := s.alive()
	// The requests are independent of each other, and the failure of one does not stop the others.
	var wg sync.WaitGroup
	var mu sync.Mutex
	read := func(what, acl string, f func() error) {
		wg.Go(func() {
			if err := f(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				s.Missing = append(s.Missing, what+": "+Reason(err, acl))
			}
		})
	}

	var registry registry
	read("observers", "DESCRIBE_CONFIGS on the cluster", func() error {
		return c.observers(ctx, s, alive, !features.kraft)
	})

	read("fenced brokers", describeCluster, func() (err error) {
		registry, err = c.registry(ctx)
		return err
	})

	read("min.insync.replicas", describeConfigs, func() error { return c.topicConfigs(ctx, s) })
	wg.Wait()
	if features.elr {
		read("eligible leader replicas", describeTopics, func() error { return c.elr(ctx, s) })
	}
	if len(topics) == 0 {
		read("hidden topics", describeCluster, func() (err error) {
			s.Visibility, err = c.visibility(ctx, s)
			return err
		})
	}
	wg.Wait()
	if err := s.CheckVisible(); err != nil && !c.scope.Reporting {
		return nil, err
	}

	// Send this request last. It blocks if the quorum is lost, and a broker serves the requests of a connection in order,
	// so any later request would block too.
	read("controllers", describeCluster, func() error {
		if s.NoController {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.controller())
		defer cancel()
		return cmp.Or(reached.quorumErr, c.reassignments(ctx, len(topics) > 0, s, c.viaBroker(alive, features.kraft)))
	})
	wg.Wait()

	slices.Sort(s.Missing)
	s.addOffline(registry)
	for i, b := range s.Brokers {
		if b.RackUnknown() {
			s.Brokers[i].Rack = c.lastRacks[b.ID]
		}
	}
	return s, ctx.Err()
}

// SetLastKnownRacks supplies later snapshots with the racks, by broker ID, that the cluster does not report; see
// [Broker.RackUnknown]. It must not be called while a snapshot is taken.
func (c *Client) SetLastKnownRacks(racks map[int32]string) { c.lastRacks = racks }

// NoTopicError indicates that a topic does not exist or that the principal may not describe it.
type NoTopicError struct{ Topic string }

func (e *NoTopicError) Error() string {
	return fmt.Sprintf("there is no topic %q, or you need DESCRIBE on it", e.Topic)
}

// Metadata returns one broker's view of the live brokers and the topics. Configurations are not read.
func (c *Client) Metadata(ctx context.Context, broker int32, topics ...string) (*Snapshot, error) {
	s := &Snapshot{}
	return s, c.metadata(ctx, topics, s, func(int) kmsg.Requestor { return c.transport.Broker(broker) })
}

// CurrentMetadata is like [Client.Metadata], but chooses the broker as [Client.Snapshot] does. It suits a poll for
// leaders or ISRs, because it does not wait for every broker.
func (c *Client) CurrentMetadata(ctx context.Context, topics ...string) (*Snapshot, error) {
	reached, err := c.reach(ctx)
	if err != nil {
		return nil, err
	}
	s := reached.snapshot()
	return s, c.metadata(ctx, topics, s, c.anyBroker)
}

const maxTopicName = 249

// IsTopicName reports whether Kafka allows a topic with this name (Topic.validate). Names from the cluster must be
// checked, because they appear in suggested commands that operators paste into a shell.
func IsTopicName(name string) bool {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && len(name) <= maxTopicName && strings.TrimLeft(name, legal) == ""
}

// readBrokers copies the cluster ID and the brokers into s.
func (c *Client) readBrokers(resp *kmsg.MetadataResponse, s *Snapshot) error {
	if resp.ClusterID != nil {
		s.ClusterID = *resp.ClusterID
	}

	if want := c.settings.ClusterID; want != "" && want != s.ClusterID {
		return fmt.Errorf(
			"context %q was saved for cluster %s, but its brokers now belong to cluster %s; save it again if that is right",
			c.settings.Context, want, s.ClusterID)
	}

	for _, b := range resp.Brokers {
		broker := Broker{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: lo.FromPtr(b.Rack), Alive: true}
		s.Brokers = append(s.Brokers, broker)
	}

	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

// metadata reads the cluster ID, brokers and topics into s.
func (c *Client) metadata(ctx context.Context, topics []string, s *Snapshot, pick func(int) kmsg.Requestor) error {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = c.scope.Reporting
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}

	resp, err := hedgedRequest(ctx, req, pick, metadataCode)
	if err != nil {
		return c.explainUnreachable(err)
	}
	if err := c.readBrokers(resp, s); err != nil {
		return err
	}

	s.Topics = make([]Topic, 0, len(resp.Topics))
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		if !IsTopicName(*t.Topic) && !slices.Contains(topics, *t.Topic) {
			return fmt.Errorf("a broker reports a topic with the name %q, which Kafka does not allow", *t.Topic)
		}

		topic := Topic{Name: *t.Topic, ID: t.TopicID, Partitions: make([]Partition, len(t.Partitions))}
		topic.Unreadable = c.scope.Reporting && t.AuthorizedOperations >= 0 && t.AuthorizedOperations&(1<<OpRead) == 0
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			if len(topics) > 0 && errors.Is(err, kerr.UnknownTopicOrPartition) {
				return &NoTopicError{Topic: *t.Topic}
			}
			if len(topics) > 0 {
				return fmt.Errorf("topic %s: %s", *t.Topic, Reason(err, describeTopics))
			}
			s.Missing = append(s.Missing, fmt.Sprintf("topic %s: %s", *t.Topic, Reason(err, describeTopics)))
		}

		for i, p := range t.Partitions {
			topic.Partitions[i] = Partition{
				ID:          p.Partition,
				Replicas:    p.Replicas,
				Leader:      p.Leader,
				LeaderEpoch: p.LeaderEpoch,
				ISR:         p.ISR,
				Offline:     p.OfflineReplicas,
			}
		}

		slices.SortFunc(topic.Partitions, func(a, b Partition) int { return cmp.Compare(a.ID, b.ID) })
		s.Topics = append(s.Topics, topic)
	}

	slices.SortFunc(s.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

// addOffline adds the fenced brokers, and those that appear only in replica assignments.
func (s *Snapshot) addOffline(r registry) {
	s.ShowsRegistrations = r.registered != nil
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

	for _, b := range r.fenced {
		add(b)
	}

	for _, p := range s.Partitions() {
		for _, id := range p.Replicas {
			add(Broker{ID: id, Unregistered: r.registered != nil && !r.registered[id]})
		}
	}
	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
}

// registry is what DescribeCluster adds to the metadata (KIP-1073). Before Kafka 4.0 it is empty.
type registry struct {
	fenced     []Broker
	registered map[int32]bool
}

func (c *Client) registry(ctx context.Context) (registry, error) {
	const includesFenced = 2 // the version of DescribeCluster
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := hedgedRequest(ctx, req, c.anyBroker, func(r *kmsg.DescribeClusterResponse) int16 { return r.ErrorCode })
	if err != nil || resp.Version < includesFenced {
		return registry{}, err
	}

	r := registry{registered: map[int32]bool{}}
	for _, b := range resp.Brokers {
		r.registered[b.NodeID] = true
		if b.IsFenced {
			r.fenced = append(r.fenced, Broker{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: lo.FromPtr(b.Rack)})
		}
	}
	return r, nil
}

// features are the optional APIs that the cluster supports.
type features struct {
	kraft                    bool
	supportsELR              bool
	elr                      bool
	strictMinISR             bool
	markersNeedClusterAction bool
	// metadataOffset is the offset of the last metadata record that a KRaft broker has applied.
	metadataOffset int64
}

// readFeatures issues ApiVersions. Only KRaft brokers advertise DescribeQuorum.
func readFeatures(ctx context.Context, broker kmsg.Requestor) (features, error) {
	var f features
	req := kmsg.NewPtrApiVersionsRequest()
	// Brokers require the software name and version (KIP-511). kgo does not add them to a request for a specific broker.
	req.ClientSoftwareName = softwareName
	req.ClientSoftwareVersion = softwareVersion
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return f, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return f, err
	}

	f.metadataOffset = resp.FinalizedFeaturesEpoch // see KRaftMetadataCache.features
	describeQuorum := (&kmsg.DescribeQuorumRequest{}).Key()
	f.kraft = slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == describeQuorum
	})

	// Before Kafka 3.7, leaders enforce a min.insync.replicas even above the replication factor. Detect those versions by
	// the absence of Fetch version 16, which was also added in 3.7.
	f.strictMinISR = slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.Fetch.Int16() && k.MaxVersion < 16
	})

	// From Kafka 3.8 on, ALTER is enough for WriteTxnMarkers. That version has also added ListTransactions version 1.
	f.markersNeedClusterAction = slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.ListTransactions.Int16() && k.MaxVersion < 1
	})

	const elrFeature = "eligible.leader.replicas.version"
	f.supportsELR = slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == elrFeature && f.MaxVersion > 0
	})
	f.elr = slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == elrFeature && f.MaxVersionLevel > 0
	})
	return f, nil
}

// reassignments reads ongoing reassignments into s (KIP-455). If filtered is set, it requests only the topics in s.
func (c *Client) reassignments(ctx context.Context, filtered bool, s *Snapshot, pick func(int) kmsg.Requestor) error {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	if filtered {
		for i := range s.Topics { // by index: other fields are written concurrently
			topic := kmsg.NewListPartitionReassignmentsRequestTopic()
			topic.Topic = s.Topics[i].Name
			for j := range s.Topics[i].Partitions {
				topic.Partitions = append(topic.Partitions, s.Topics[i].Partitions[j].ID)
			}
			req.Topics = append(req.Topics, topic)
		}
	}

	resp, err := hedgedRequest(ctx, req, pick,
		func(r *kmsg.ListPartitionReassignmentsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}

	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			partition := s.Partition(t.Topic, p.Partition)
			if partition != nil && len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
				// The metadata of a broker may be older than the reassignment.
				partition.Replicas = p.Replicas
				partition.Adding = p.AddingReplicas
				partition.Removing = p.RemovingReplicas
			}
		}
	}
	return nil
}

// Topic configuration keys. Throttled replicas are "*" or a comma-separated list of PARTITION:BROKER (KIP-73).
const (
	MinISRKey               = "min.insync.replicas"
	cleanupPolicy           = "cleanup.policy"
	remoteStorageEnable     = "remote.storage.enable"
	deleteRetentionMs       = "delete.retention.ms"
	retentionMs             = "retention.ms"
	retentionBytes          = "retention.bytes"
	uncleanElection         = "unclean.leader.election.enable"
	LeaderThrottledReplicas = "leader.replication.throttled.replicas"
	ThrottledReplicas       = "follower.replication.throttled.replicas"
)

// Request size limits: topics per DescribeConfigs, and partitions per DescribeTopicPartitions.
const (
	configBatch = 2000
	elrBatch    = 2000
)

func (c *Client) topicConfigs(ctx context.Context, s *Snapshot) error {
	_, keys := ruleKeys()
	keys = append(keys, MinISRKey, cleanupPolicy, retentionMs, retentionBytes, uncleanElection, ThrottledReplicas,
		LeaderThrottledReplicas, deleteRetentionMs, remoteStorageEnable)
	var first error
	for start := 0; start < len(s.Topics); start += configBatch {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for i := start; i < min(start+configBatch, len(s.Topics)); i++ {
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType = kmsg.ConfigResourceTypeTopic
			r.ResourceName = s.Topics[i].Name
			r.ConfigNames = keys
			req.Resources = append(req.Resources, r)
		}

		resp, err := hedgedRequest(ctx, req, c.anyBroker, noCode[*kmsg.DescribeConfigsResponse])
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
				t.needsDescribeConfigs = errors.Is(err, kerr.TopicAuthorizationFailed)
				continue
			}

			for _, config := range r.Configs {
				if config.Value == nil {
					continue
				}
				isOwn := config.Source == kmsg.ConfigSourceDynamicTopicConfig
				if err := t.setConfig(config.Name, *config.Value, isOwn); err != nil {
					return fmt.Errorf("topic %s: %s: %w", r.ResourceName, config.Name, err)
				}
			}
		}
	}
	return first
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

func (t *Topic) setConfig(key, value string, isOwn bool) error {
	switch key {
	case ThrottledReplicas:
		t.Throttled = value
	case LeaderThrottledReplicas:
		t.LeaderThrottled = value
	case cleanupPolicy:
		t.Compacted = strings.Contains(value, "compact")
		t.neverExpires = !strings.Contains(value, "delete")
		t.ownCleanupPolicy = isOwn
	case remoteStorageEnable:
		t.Tiered = isTrue(value)
	case deleteRetentionMs:
		ms, _ := strconv.ParseInt(value, 10, 64)
		t.DeleteRetention = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	case retentionMs:
		t.retentionMs, _ = strconv.ParseInt(value, 10, 64) // validated by the broker
		t.ownRetentionMs = isOwn
	case retentionBytes:
		t.retentionBytes, _ = strconv.ParseInt(value, 10, 64)
		t.ownRetentionBytes = isOwn
	case uncleanElection:
		t.UncleanElection = isTrue(value)
		t.ownUncleanElection = isOwn
	case MinISRKey:
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return err
		}
		t.MinISR = Known(int32(n))
		t.OwnMinISR = isOwn
	default:
		if rule := findRule(key); rule >= 0 {
			t.ownRules[rule] = isOwn
		}
	}
	return nil
}

// elr reads the eligible leader replicas into s (KIP-966). It skips the topics whose partitions all have a leader and
// at least min.insync.replicas in-sync replicas, because Kafka keeps no eligible leader replicas for them.
func (c *Client) elr(ctx context.Context, s *Snapshot) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = elrBatch
	for _, t := range s.Topics { // sorted, as the cursor requires
		mayHaveELR := func(p Partition) bool { return p.Leader == None || len(p.ISR) < int(t.MinISR.Value) }
		if !t.MinISR.Known || slices.ContainsFunc(t.Partitions, mayHaveELR) {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: t.Name})
		}
	}
	if len(req.Topics) == 0 { // a request without topics would describe all topics
		return nil
	}

	for {
		page := *req // copy req, because hedgedRequest may still read it after returning
		resp, err := hedgedRequest(ctx, &page, c.anyBroker, noCode[*kmsg.DescribeTopicPartitionsResponse])
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			if t.Topic == nil || t.ErrorCode != 0 {
				continue
			}
			for _, p := range t.Partitions {
				if partition := s.Partition(*t.Topic, p.Partition); partition != nil && p.ErrorCode == 0 {
					partition.ELR = p.EligibleLeaderReplicas
					partition.LastLeader = p.LastKnownELR
				}
			}
		}

		next := resp.NextCursor
		if next == nil {
			return nil
		}

		if at := req.Cursor; at != nil {
			order := cmp.Or(cmp.Compare(next.Topic, at.Topic), cmp.Compare(next.Partition, at.Partition))
			if order <= 0 {
				return fmt.Errorf("the response cursor does not advance past %s-%d", at.Topic, at.Partition)
			}
		}

		cursor := kmsg.NewDescribeTopicPartitionsRequestCursor()
		cursor.Topic = next.Topic
		cursor.Partition = next.Partition
		req.Cursor = &cursor
	}
}
