package drill

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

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
	FailLogDir(broker int32, dir int)

	Defaults() map[string]string
	TopicConfigs(topic string) map[string]string
	Partition(topic string, partition int32) fakekafka.Partition
	Records(topic string, partition, broker int32) []segment.Record

	// ProduceAll writes one record per partition with acks=all, and returns the partitions that acknowledged theirs.
	ProduceAll(records map[Partition]segment.Record) []Partition
	// Suspend keeps a broker from fetching for less than a session timeout.
	Suspend(broker int32) (resume func())
	// Settle returns when elections, ISR changes and replication have come to rest.
	Settle()
	// Interrupt calls cancel during the next command, the later the larger point is, unless disarm is called first.
	Interrupt(point int, cancel func()) (disarm func())
}

// layoutSeeds is the number of consecutive seeds that share a layout, so that they can share a real cluster.
const layoutSeeds = 10

// Layout returns the nodes for a seed: five brokers in a rack each, with combined or dedicated controllers.
func Layout(seed uint64) fakekafka.Spec {
	block := seed / layoutSeeds
	random := rand.New(rand.NewPCG(block, 0))
	spec := fakekafka.Spec{
		Racks:       []string{"zone-1", "zone-2", "zone-3", "zone-4", "zone-5"},
		Controllers: [][]int32{{101}, {1, 2, 3}, {101}}[block%3],
		LogDirs:     2 - int(block%2),
		Release:     []string{"3.9", "4.0", "4.1", "4.1"}[random.IntN(4)],
	}
	spec.ELR = spec.Release == "4.1"
	return spec
}

// Model adapts a simulated cluster.
type Model struct {
	*fakekafka.Cluster
	// Delay is the time that passes between two steps. It costs nothing under testing/synctest.
	Delay time.Duration
}

// ProduceAll implements [Cluster].
func (m Model) ProduceAll(records map[Partition]segment.Record) []Partition {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(records), comparePartitions), func(p Partition) bool {
		return m.Produce(p.Topic, p.Index, records[p]) != nil
	})
}

// Suspend implements [Cluster].
func (m Model) Suspend(broker int32) (resume func()) {
	m.Pause(broker)
	return func() { m.Resume(broker) }
}

// Settle implements [Cluster].
func (m Model) Settle() { time.Sleep(m.Delay) }

// Interrupt implements [Cluster]. Even points lie just before a mutating request, and odd ones just after it. No later
// request arrives, as after SIGKILL.
func (m Model) Interrupt(point int, cancel func()) (disarm func()) {
	var mu sync.Mutex
	m.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		mu.Lock()
		defer mu.Unlock()
		if point < 0 || point == 0 && fakekafka.Mutates(req) {
			point = -1
			cancel()
			return syscall.ECONNRESET
		}
		if fakekafka.Mutates(req) {
			point -= 2
		}
		return nil
	})
	return func() { m.Intercept(nil) }
}
