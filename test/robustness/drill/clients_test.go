package drill_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
	"observer-patch/test/robustness/drill"
)

// This file implements the consumers and producers for drills on real brokers. They send requests only when the drill
// calls them, so that a seed is reproducible. An ordinary consumer would fetch and rejoin its group in the background.
// test/e2e/operate covers a failover with the Java client.

const (
	// clientTimeout limits a call that blocks because a partition has no leader or too few in-sync replicas.
	clientTimeout = 5 * time.Second
	// sessionTimeout is longer than any drill, because these consumers send heartbeats only when the drill calls Poll.
	sessionTimeout = 30 * time.Minute
)

func (r *realCluster) newClient(opts ...kgo.Opt) *kgo.Client {
	return r.newClientOf(lo.Without(r.cluster.BrokerIDs(), r.layout.Linked...), opts...)
}

func (r *realCluster) newClientOf(brokers []int32, opts ...kgo.Opt) *kgo.Client {
	seeds := lo.Map(brokers, func(id int32, _ int) string { return r.cluster.Node(id).Addr() })
	client, err := kgo.NewClient(append(opts,
		kgo.SeedBrokers(seeds...),
		kgo.DialTimeout(time.Second),
		kgo.MetadataMinAge(10*time.Millisecond),
	)...)
	require.NoError(r.t, err)
	return client
}

// withClient calls use with a new client, whose protocol versions identify topics by name instead of by ID.
func (r *realCluster) withClient(use func(context.Context, *kgo.Client) error) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), clientTimeout)
	defer cancel()

	// A client that bootstraps from stopped brokers can fail before it has tried a running broker.
	isRunning := func(id int32, _ int) bool { return r.cluster.Node(id).Running() }
	running := lo.Filter(lo.Without(r.cluster.BrokerIDs(), r.layout.Linked...), isRunning)
	if len(running) == 0 {
		return kerr.BrokerNotAvailable
	}

	client := r.newClientOf(running, kgo.MaxVersions(kversion.V3_0_0()))
	defer client.Close()
	return use(ctx, client)
}

// coordinatorsReachable reports whether any partition of an internal topic has a reachable leader. Callers use it to
// avoid requests that could only time out.
func (r *realCluster) coordinatorsReachable(topic string) bool {
	return slices.ContainsFunc(lo.RangeFrom(0, r.layout.CoordinatorPartitions), func(i int) bool {
		_, found := r.leader(drill.Partition{Topic: topic, Index: int32(i)})
		return found
	})
}

// position is the next offset to fetch, and the leader epoch of the record before it. Either can be -1.
type position = kgo.EpochOffset

// leaderLog reads a partition from its leader.
type leaderLog struct {
	drill.Partition
	broker        kmsg.Requestor
	readCommitted bool
}

func (r *realCluster) leaderLog(client *kgo.Client, p drill.Partition, readCommitted bool) (leaderLog, error) {
	leader, found := r.leader(p)
	if !found {
		return leaderLog{}, kerr.LeaderNotAvailable
	}
	return leaderLog{Partition: p, broker: client.Broker(int(leader)), readCommitted: readCommitted}, nil
}

// The timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

func (l leaderLog) listOffset(ctx context.Context, timestamp int64) (position, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	if l.readCommitted {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: l.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: l.Index, CurrentLeaderEpoch: -1, Timestamp: timestamp},
	}}}
	resp, err := req.RequestWith(ctx, l.broker)
	if err != nil {
		return position{}, err
	}
	p := resp.Topics[0].Partitions[0]
	return position{Offset: p.Offset, Epoch: -1}, kerr.ErrorForCode(p.ErrorCode)
}

// validate moves a position back to where its epoch ends (KIP-320).
func (l leaderLog) validate(ctx context.Context, at position) (position, error) {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: l.Topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: l.Index, CurrentLeaderEpoch: -1, LeaderEpoch: at.Epoch},
		},
	}}
	resp, err := req.RequestWith(ctx, l.broker)
	if err != nil {
		return at, err
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && p.EndOffset < at.Offset {
		at = position{Offset: p.EndOffset, Epoch: p.LeaderEpoch}
	}
	return at, kerr.ErrorForCode(p.ErrorCode)
}

// read fetches all that is available, and advances the position.
func (l leaderLog) read(ctx context.Context, at *position) (records []fakekafka.Consumed, blocked bool, err error) {
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}
	req := kmsg.NewPtrFetchRequest()
	if l.readCommitted {
		req.IsolationLevel = 1
		options.IsolationLevel = kgo.ReadCommitted()
	}
	for {
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition = l.Index
		q.FetchOffset = at.Offset
		q.PartitionMaxBytes = 1 << 20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: l.Topic, Partitions: []kmsg.FetchRequestTopicPartition{q}}}
		resp, err := req.RequestWith(ctx, l.broker)
		if err != nil {
			return records, false, err
		}
		p := &resp.Topics[0].Partitions[0]
		options.Offset = at.Offset
		fetched, next := kgo.ProcessFetchPartition(options, p, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next == at.Offset {
			return records, p.LastStableOffset < p.HighWatermark, fetched.Err
		}
		at.Offset = next
		for _, r := range fetched.Records {
			at.Epoch = r.LeaderEpoch
			if !r.Attrs.IsControl() {
				records = append(records, fakekafka.Consumed{
					Record:         segment.Record{Key: string(r.Key), Value: string(r.Value)},
					TopicPartition: fakekafka.TopicPartition{Topic: l.Topic, Partition: l.Index},
					Offset:         r.Offset,
				})
			}
		}
	}
}

func (r *realCluster) ReadCommitted(
	topic string, partition int32,
) (records []fakekafka.Consumed, blocked bool, err error) {
	err = r.withClient(func(ctx context.Context, client *kgo.Client) error {
		l, err := r.leaderLog(client, drill.Partition{Topic: topic, Index: partition}, true)
		if err != nil {
			return err
		}
		start, err := l.listOffset(ctx, earliest)
		if err == nil {
			records, blocked, err = l.read(ctx, &start)
		}
		return err
	})
	return records, blocked, err
}

// realConsumer behaves like [fakekafka.Consumer], always with the classic protocol.
type realConsumer struct {
	*realCluster
	spec       fakekafka.ConsumerSpec
	member     string
	generation int32
	positions  map[drill.Partition]position
}

func (r *realCluster) Consumer(spec fakekafka.ConsumerSpec) drill.Consumer {
	return &realConsumer{realCluster: r, spec: spec}
}

func (c *realConsumer) withCoordinator(use func(context.Context, *kgo.Client) error) error {
	if !c.coordinatorsReachable(fakekafka.OffsetsTopic) {
		return kerr.CoordinatorNotAvailable
	}
	return c.withClient(use)
}

func (c *realConsumer) Poll() (records []fakekafka.Consumed) {
	if err := c.withCoordinator(c.heartbeat); err != nil {
		c.t.Logf("group %s keeps its positions: %v", c.spec.Group, err)
	}
	_ = c.withClient(func(ctx context.Context, client *kgo.Client) error {
		for p, at := range c.positions {
			if l, err := c.leaderLog(client, p, c.spec.ReadCommitted); err == nil {
				records = append(records, c.fetch(ctx, l, at)...)
			}
		}
		return nil
	})
	return records
}

func (c *realConsumer) fetch(ctx context.Context, l leaderLog, at position) (records []fakekafka.Consumed) {
	var err error
	if at.Epoch >= 0 && !c.spec.NoEpochs {
		at, err = l.validate(ctx, at)
	}
	if err == nil {
		records, _, err = l.read(ctx, &at)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		reset := int64(latest)
		if c.spec.Earliest {
			reset = earliest
		}
		if at, err = l.listOffset(ctx, reset); err != nil {
			return nil
		}
		records, _, _ = l.read(ctx, &at) // after an error, the next poll tries again
	}
	if c.spec.NoEpochs {
		at.Epoch = -1
	}
	c.positions[l.Partition] = at
	return records
}

func (c *realConsumer) heartbeat(ctx context.Context, client *kgo.Client) error {
	if c.positions == nil {
		return c.join(ctx, client)
	}
	req := kmsg.HeartbeatRequest{Group: c.spec.Group, MemberID: c.member, Generation: c.generation}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err == nil || kerr.IsRetriable(err) {
		return err
	}
	return c.join(ctx, client)
}

// join assigns all partitions to this member, and fetches their offsets.
func (c *realConsumer) join(ctx context.Context, client *kgo.Client) error {
	c.positions = nil
	req := kmsg.JoinGroupRequest{
		Group:                  c.spec.Group,
		SessionTimeoutMillis:   int32(sessionTimeout.Milliseconds()),
		RebalanceTimeoutMillis: 200, // limits the wait for stale members that the coordinator has loaded
		ProtocolType:           "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: c.spec.Topics}).AppendTo(nil)},
		},
	}
	joined, err := req.RequestWith(ctx, client)
	if err == nil && joined.ErrorCode == kerr.MemberIDRequired.Code {
		req.MemberID = joined.MemberID
		joined, err = req.RequestWith(ctx, client)
	}
	if err != nil || joined.ErrorCode != 0 {
		return fmt.Errorf("JoinGroup: %w", cmp.Or(err, kerr.ErrorForCode(lo.FromPtr(joined).ErrorCode)))
	}
	c.member = joined.MemberID
	c.generation = joined.Generation
	var assignment kmsg.ConsumerMemberAssignment
	fetch := kmsg.OffsetFetchRequest{Group: c.spec.Group}
	for p := range c.partitions {
		if slices.Contains(c.spec.Topics, p.Topic) {
			indexes := []int32{p.Index}
			assignment.Topics = append(assignment.Topics,
				kmsg.ConsumerMemberAssignmentTopic{Topic: p.Topic, Partitions: indexes})
			fetch.Topics = append(fetch.Topics, kmsg.OffsetFetchRequestTopic{Topic: p.Topic, Partitions: indexes})
		}
	}
	sync := kmsg.SyncGroupRequest{
		Group:        c.spec.Group,
		Generation:   c.generation,
		ProtocolType: joined.ProtocolType,
		Protocol:     joined.Protocol,
		MemberID:     c.member,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: c.member, MemberAssignment: assignment.AppendTo(nil)},
		},
	}
	if synced, err := sync.RequestWith(ctx, client); err != nil || synced.ErrorCode != 0 {
		return fmt.Errorf("SyncGroup: %w", cmp.Or(err, kerr.ErrorForCode(lo.FromPtr(synced).ErrorCode)))
	}
	committed, err := fetch.RequestWith(ctx, client)
	if err != nil || committed.ErrorCode != 0 {
		return fmt.Errorf("OffsetFetch: %w", cmp.Or(err, kerr.ErrorForCode(lo.FromPtr(committed).ErrorCode)))
	}
	c.positions = map[drill.Partition]position{}
	for _, t := range committed.Topics {
		for _, p := range t.Partitions {
			c.positions[drill.Partition{Topic: t.Topic, Index: p.Partition}] = position{Offset: p.Offset, Epoch: p.LeaderEpoch}
		}
	}
	return nil
}

func (c *realConsumer) Commit() error {
	req := kmsg.OffsetCommitRequest{Group: c.spec.Group, MemberID: c.member, Generation: c.generation}
	for p, at := range c.positions {
		if at.Offset >= 0 {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{
				Topic: p.Topic,
				Partitions: []kmsg.OffsetCommitRequestTopicPartition{
					{Partition: p.Index, Offset: at.Offset, LeaderEpoch: at.Epoch},
				},
			})
		}
	}
	if len(req.Topics) == 0 {
		return errors.New("the consumer has no position")
	}
	return c.withCoordinator(func(ctx context.Context, client *kgo.Client) error {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *realConsumer) Close() {
	req := kmsg.LeaveGroupRequest{Group: c.spec.Group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: c.member}}}
	_ = c.withCoordinator(func(ctx context.Context, client *kgo.Client) error { // leaving is best effort
		_, err := req.RequestWith(ctx, client)
		return err
	})
	c.positions = nil
}

// realProducer wraps a transactional franz-go client, and replaces the client after any error.
type realProducer struct {
	*realCluster
	spec   fakekafka.ProducerSpec
	client *kgo.Client
	open   bool
}

func (r *realCluster) Producer(spec fakekafka.ProducerSpec) drill.Producer {
	p := &realProducer{realCluster: r, spec: spec}
	r.t.Cleanup(p.close)
	return p
}

func (p *realProducer) close() {
	if p.client != nil {
		p.client.Close()
	}
	p.client = nil
	p.open = false
}

// call runs an operation and closes the client on a timeout, because a transactional client retries indefinitely.
func (p *realProducer) call(operation func(context.Context, *kgo.Client) error) error {
	if !p.coordinatorsReachable(fakekafka.TransactionsTopic) {
		p.close()
		return kerr.CoordinatorNotAvailable
	}
	if p.client == nil {
		opts := []kgo.Opt{
			kgo.TransactionalID(p.spec.TransactionalID),
			kgo.TransactionTimeout(p.spec.Timeout),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerLinger(0),
		}
		if !p.spec.V2 {
			opts = append(opts, kgo.MaxVersions(kversion.V3_6_0()))
		}
		p.client = p.newClient(opts...)
	}
	timer := time.AfterFunc(clientTimeout, p.client.Close)
	err := operation(p.t.Context(), p.client)
	if !timer.Stop() {
		p.client = nil
		err = context.DeadlineExceeded
	}
	if err != nil {
		p.close()
	}
	return err
}

func (p *realProducer) Send(topic string, partition int32, records ...segment.Record) error {
	return p.call(func(ctx context.Context, client *kgo.Client) error {
		if !p.open {
			if err := client.BeginTransaction(); err != nil {
				return err
			}
			p.open = true
		}
		return client.ProduceSync(ctx, lo.Map(records, func(r segment.Record, _ int) *kgo.Record {
			return &kgo.Record{Topic: topic, Partition: partition, Key: []byte(r.Key), Value: []byte(r.Value)}
		})...).FirstErr()
	})
}

func (p *realProducer) Commit() error { return p.end(kgo.TryCommit) }
func (p *realProducer) Abort() error  { return p.end(kgo.TryAbort) }

func (p *realProducer) end(how kgo.TransactionEndTry) error {
	p.open = false
	return p.call(func(ctx context.Context, client *kgo.Client) error { return client.EndTransaction(ctx, how) })
}
