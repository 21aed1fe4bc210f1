package drill

import (
	"fmt"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// argument returns the partition as a command line selects it.
func (p Partition) argument() string { return fmt.Sprintf("%s:%d", p.Topic, p.Index) }

// Cut is a set of the kinds of connections between [Layout.Linked] and everything else.
type Cut int

// The kinds of connections.
const (
	CutInbound     Cut = 1 << iota // to the linked brokers
	CutOutbound                    // from them to the other brokers
	CutControllers                 // to controllers, in either direction

	CutNothing Cut = 0
	CutAll         = CutInbound | CutOutbound | CutControllers
)

// Cluster is what a drill runs on: [Model], or real brokers. Methods without a comment are those of
// [fakekafka.Cluster]. An implementation that cannot perform an operation ends the test.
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

	// ProduceAll writes one record per partition with acks=all, and returns the partitions that acknowledged theirs.
	ProduceAll(records map[Partition]segment.Record) []Partition
	// ProduceAllAt is ProduceAll from a broker's own host, to that broker only.
	ProduceAllAt(broker int32, records map[Partition]segment.Record) []Partition
	// Consumer and Producer return applications. They are not behind the link, unless the spec names such a broker.
	Consumer(spec fakekafka.ConsumerSpec) Consumer
	Producer(spec fakekafka.ProducerSpec) Producer

	// SetCut cuts these connections, and heals all others.
	SetCut(cut Cut)
	// Suspend keeps a broker from fetching for less than a session timeout.
	Suspend(broker int32) (resume func())
	// HoldBack makes a broker miss what is written to the topics. Release must follow the loss of their leaders.
	HoldBack(broker int32, topics ...string) (release func())
	// Visit puts the operator on the host of a broker.
	Visit(broker int32) (leave func())
	// Settle returns when elections, ISR changes and replication have come to rest.
	Settle()
	// Interrupt calls cancel during the next command, the later the larger point is, unless disarm is called first.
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
