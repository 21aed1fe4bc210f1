package drill

import (
	"fmt"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Partition identifies a topic partition.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// argument formats the partition as an argument of observerctl.
func (p Partition) argument() string { return fmt.Sprintf("%s:%d", p.Topic, p.Index) }

// Cut describes a network partition. It is a bit set of the kinds of connections that are blocked between the nodes in
// [Layout.Linked] and the rest of the cluster.
type Cut int

// The kinds of connections.
const (
	CutInbound     Cut = 1 << iota // to the linked brokers
	CutOutbound                    // from the linked brokers to the other brokers
	CutControllers                 // to controllers, in either direction

	CutNothing Cut = 0
	CutAll         = CutInbound | CutOutbound | CutControllers
)

// Cluster is the cluster on which a drill runs, either a simulated [Model] or real brokers. Methods without a comment
// are documented on [fakekafka.Cluster]. An implementation fails the test if it cannot perform an operation.
type Cluster interface {
	CreateAssigned(topic string, assignments ...[]int32)
	Reassign(topic string, partition int32, replicas ...int32) error
	SetDefault(key, value string)
	SetBrokerConfig(broker int32, key, value string)
	SetTopicConfig(topic, key, value string)
	Expire(topic string)
	Compact(topic string)

	Start(nodes ...int32)
	Stop(nodes ...int32)
	Kill(nodes ...int32)
	Truncate(topic string, partition, broker int32, offset int64)
	ReplaceDisk(brokers ...int32)
	Unregister(broker int32)
	FailLogDir(broker int32, dir int)
	RecoverQuorum(controller int32)

	Defaults() map[string]string
	TopicConfigs(topic string) map[string]string
	Partition(topic string, partition int32) fakekafka.Partition
	LogEnd(topic string, partition, broker int32) int64
	Records(topic string, partition, broker int32) []segment.Record
	SavedRecords(topic string, partition, broker int32) []segment.Record
	ReadCommitted(topic string, partition int32) (records []fakekafka.Consumed, blocked bool, err error)

	// ProduceAll writes one record per partition with acks=all, and returns the partitions where the write succeeded.
	ProduceAll(records map[Partition]segment.Record) []Partition
	// ProduceAllAt is like ProduceAll, but writes only to the given broker, from that broker's own host.
	ProduceAllAt(broker int32, records map[Partition]segment.Record) []Partition
	// Consumer and Producer create clients. A client is on the operator's side of a [Cut], unless spec.Near is a broker on
	// the other side.
	Consumer(spec fakekafka.ConsumerSpec) Consumer
	Producer(spec fakekafka.ProducerSpec) Producer

	// SetCut blocks the given kinds of connections, and restores all other connections.
	SetCut(cut Cut)
	// Suspend keeps a broker from fetching for less than a session timeout.
	Suspend(broker int32) (resume func())
	// HoldBack stops a broker from replicating the topics. Call resume only after their leaders have been lost.
	HoldBack(broker int32, topics ...string) (resume func())
	// Visit makes commands run on the host of a broker, where they can read its log directories.
	Visit(broker int32) (leave func())
	// Settle waits until elections, ISR changes and replication have finished.
	Settle()
	// Interrupt calls cancel during the next command, unless disarm is called first. A larger point interrupts later.
	Interrupt(point int, cancel func()) (disarm func())
}

// Consumer is the only member of a group; see [fakekafka.Consumer].
type Consumer interface {
	Poll() []fakekafka.Consumed
	Commit() error
	Close()
}

// Producer is a transactional producer; see [fakekafka.Producer].
type Producer interface {
	Send(topic string, partition int32, records ...segment.Record) error
	Commit() error
	Abort() error
}
