package fakekafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// ConsumerSpec describes a consumer that is the only member of its group. The zero values match the defaults of the
// Java client.
type ConsumerSpec struct {
	Group  string
	Topics []string
	// Earliest sets auto.offset.reset to earliest instead of latest.
	Earliest bool
	// ReadCommitted sets isolation.level.
	ReadCommitted bool
	// NoEpochs disables committing and validating leader epochs, as in clients that predate KIP-320.
	NoEpochs bool
	// CommitsOnlyRead omits the partitions from which the consumer has received no record, as librdkafka does.
	CommitsOnlyRead bool
	// ConsumerProtocol sets group.protocol to consumer (KIP-848), which needs Kafka 4.0.
	ConsumerProtocol bool
	// Near is a broker ID. The consumer uses that broker's metadata and network connectivity. The default is [Anywhere].
	Near int32
}

// Consumer simulates the Java consumer. It keeps its positions in memory, even while the coordinator is unavailable,
// until it learns that it is no longer a member of the group. Its session never expires.
//
//	g := c.NewConsumer(fakekafka.ConsumerSpec{Group: "billing", Topics: []string{"orders"}, Earliest: true})
//	records := g.Poll()
//	g.Commit()
type Consumer struct {
	cluster    *Cluster
	spec       ConsumerSpec
	member     string
	generation int32
	assigned   []TopicPartition
	positions  map[TopicPartition]position
	hasRead    map[TopicPartition]bool
}

// Consumed is a record that a consumer has received.
type Consumed struct {
	segment.Record
	TopicPartition
	Offset int64
}

// NewConsumer returns a consumer that joins its group at its first poll.
func (c *Cluster) NewConsumer(spec ConsumerSpec) *Consumer {
	return &Consumer{cluster: c, spec: spec, hasRead: map[TopicPartition]bool{}}
}

// Poll sends a heartbeat, joins the group if necessary, and returns all records that are available.
func (m *Consumer) Poll() []Consumed {
	m.heartbeat()
	return m.Fetch()
}

func (m *Consumer) heartbeat() {
	defer m.cluster.lock()()
	if coordinator, g, err := m.coordinator(); err == nil {
		if m.member == "" || g.acceptsCommit(m.member, m.generation) != nil {
			m.join(coordinator, g)
		}
		m.loadOffsets(g)
	}
}

// Fetch is like [Consumer.Poll] between two heartbeats, when the consumer does not notice that it has been removed.
func (m *Consumer) Fetch() (records []Consumed) {
	defer m.cluster.lock()()
	for _, name := range m.assigned {
		if l, err := m.cluster.leaderNear(m.spec.Near, name); err == nil {
			records = append(records, m.fetch(l)...)
		}
	}
	return records
}

// Commit commits the positions. The error is a [kerr.Error].
func (m *Consumer) Commit() error {
	defer m.cluster.lock()()
	coordinator, g, err := m.coordinator()
	if err != nil {
		return err
	}
	if err := g.acceptsCommit(m.member, m.generation); err != nil {
		return err
	}
	var records []segment.Record
	for _, name := range sortedPartitions(m.positions) {
		if at := m.positions[name]; at.offset != none && (m.hasRead[name] || !m.spec.CommitsOnlyRead) {
			records = append(records, offsetRecord(g.name, name, at, m.cluster.now()))
		}
	}
	if len(records) == 0 {
		return nil
	}
	return asError(coordinator.store(records...))
}

// Close leaves the group, if the coordinator is available, and forgets the positions. A later poll joins again.
func (m *Consumer) Close() {
	defer m.cluster.lock()()
	if coordinator, g, err := m.coordinator(); err == nil && g.hasMember(m.member) {
		_ = coordinator.rebalance(g) // a real client also closes if it cannot leave the group
	}
	m.forget()
}

func (m *Consumer) clientID() string { return "consumer-" + m.spec.Group }

func (m *Consumer) forget() {
	m.member = ""
	m.assigned = nil
	m.positions = nil
	clear(m.hasRead)
}

func (m *Consumer) coordinator() (leader, *group, *kerr.Error) {
	l, err := m.cluster.coordinatorNear(m.spec.Near, OffsetsTopic, m.spec.Group)
	if err != nil {
		return l, nil, err
	}
	g, _ := l.group(m.spec.Group)
	return l, g, nil
}

// join makes this consumer the only member of the group. On failure, the consumer has no assigned partitions.
func (m *Consumer) join(coordinator leader, g *group) {
	m.forget()
	if coordinator.holdsGroup(g.name) {
		return
	}
	m.cluster.members++
	id := fmt.Sprint("member-", m.cluster.members)
	var assigned []TopicPartition
	var assignment kmsg.ConsumerMemberAssignment
	for _, topic := range m.spec.Topics {
		entry := kmsg.ConsumerMemberAssignmentTopic{Topic: topic}
		for _, p := range m.cluster.topic(topic).partitions {
			assigned = append(assigned, p.name())
			entry.Partitions = append(entry.Partitions, p.index)
		}
		assignment.Topics = append(assignment.Topics, entry)
	}
	g.Leader = &id
	g.Protocol = new(classicAssignor)
	if m.spec.ConsumerProtocol {
		g.Protocol = new(serverAssignor)
	}
	err := coordinator.rebalance(g, kmsg.GroupMetadataValueMember{
		MemberID:     id,
		ClientID:     m.clientID(),
		ClientHost:   "/" + host,
		Subscription: (&kmsg.ConsumerMemberMetadata{Topics: m.spec.Topics}).AppendTo(nil),
		Assignment:   assignment.AppendTo(nil),
	})
	if err == nil {
		m.member = id
		m.generation = g.Generation
		m.assigned = assigned
		m.positions = map[TopicPartition]position{}
	}
}

// loadOffsets initializes missing positions from the committed offsets. A partition without a committed offset gets the
// offset -1, which makes fetch apply auto.offset.reset.
func (m *Consumer) loadOffsets(g *group) {
	for _, name := range m.assigned {
		if _, known := m.positions[name]; known || slices.Contains(g.pending, name) {
			continue
		}
		at := position{offset: none, epoch: none}
		if committed, ok := g.offsets[name]; ok {
			at.offset = committed.Offset
			if !m.spec.NoEpochs {
				at.epoch = committed.LeaderEpoch
			}
		}
		m.positions[name] = at
	}
}

func (m *Consumer) fetch(from leader) (records []Consumed) {
	at, known := m.positions[from.name()]
	if !known || from.holdsPartition(from.name()) {
		return nil
	}
	l := from.log()
	end := l.visibleEnd(m.spec.ReadCommitted)
	if at.epoch != none { // models SubscriptionState.maybeCompleteValidation; an unknown epoch causes a reset
		epoch, epochEnd := l.epochEnd(at.epoch)
		if epochEnd < at.offset {
			at = position{offset: epochEnd, epoch: epoch}
		}
	}
	if at.offset < l.start || at.offset > l.end {
		at = position{offset: end, epoch: none}
		if m.spec.Earliest {
			at.offset = l.start
		}
	}
	records = l.consume(from.name(), at.offset, m.spec.ReadCommitted)
	if below := l.below(end); len(below) > 0 && end > at.offset {
		at.offset = end
		if !m.spec.NoEpochs {
			at.epoch = below[len(below)-1].epoch
		}
	}
	m.positions[from.name()] = at
	m.hasRead[from.name()] = m.hasRead[from.name()] || len(records) > 0
	return records
}

// consume returns the records that a consumer receives when it starts at offset.
func (l *log) consume(name TopicPartition, offset int64, committedOnly bool) (records []Consumed) {
	end := l.visibleEnd(committedOnly)
	for _, b := range l.from(offset) {
		if b.end > end || committedOnly && l.isAborted(b) {
			continue
		}
		for i, r := range b.records {
			if b.base+int64(i) >= offset {
				records = append(records, Consumed{Record: r, TopicPartition: name, Offset: b.base + int64(i)})
			}
		}
	}
	return records
}

// ReadCommitted returns what a new read_committed consumer receives from the start of a partition, and whether an open
// transaction blocks it. The error is a [kerr.Error].
func (c *Cluster) ReadCommitted(topic string, partition int32) (records []Consumed, blocked bool, err error) {
	defer c.lock()()
	from, failure := c.leaderNear(Anywhere, TopicPartition{Topic: topic, Partition: partition})
	if failure != nil {
		return nil, false, failure
	}
	l := from.log()
	return l.consume(from.name(), l.start, true), l.lastStableOffset() < l.highWatermark, nil
}
