// Package fakekafka simulates a patched KRaft cluster at the level of the Kafka protocol. It models the rules in
// docs/maintain/patch.md and the Kafka classes that its comments mention. It shares no logic with the commands that are
// tested against it.
//
//	c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c", "d"}})
//	c.SetDefault("observer.broker.ids", "4")
//	c.CreateTopic("orders", 3, []int32{1, 2, 3, 4})
//	c.Write("orders", 100)
//	c.Kill(1, 2, 3)
//	c.LoseTail(40, 1, 2, 3)
//	c.Start(1, 2, 3) // the truncation guard stops broker 4
//	client := kafka.NewClient(c)
//
// The model is deterministic and has no background activity. When a method or request returns, all of its effects have
// already happened: broker sessions have expired, metadata has propagated, and followers have caught up unless they are
// paused, throttled or cut off. A follower that has not caught up immediately counts as exceeding observer.max.lag.ms.
//
// The model works with testing/synctest. It reads the clock only for things such as throttles, timestamps, transaction
// timeouts, leases, and the delay before a promoted observer leaves the ISR. Methods panic on an unknown node, topic or
// partition.
//
// [Cluster.Isolate] and [Cluster.Cut] partition the network. [Consumer] and [Producer] simulate applications, whose
// coordinators keep their state in [OffsetsTopic] and [TransactionsTopic]. [Cluster.Mount] writes the records that a
// broker saved before a truncation to real files.
package fakekafka

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kversion"

	"observer-patch/test/framework/segment"
)

// none is the leader of an offline partition, and the undefined epoch or offset.
const none = -1

// Spec describes the nodes of a cluster.
type Spec struct {
	// Racks has one entry per broker, starting with broker 1. An empty entry means no rack.
	Racks []string
	// Controllers lists the IDs of the quorum's voters. A broker's ID makes that broker a combined node. The default is
	// 101, 102 and 103.
	Controllers []int32
	// Version is Kafka's major and minor version, from "3.6" to the default, "4.1".
	Version string
	// ELR enables eligible leader replicas (KIP-966).
	ELR bool
	// Unfinalized makes the brokers advertise support for the ELR, as they do before an upgrade is finalized.
	Unfinalized bool
	// LogDirs is the number of log directories per broker, by default 1. Partition n is in directory n % LogDirs.
	LogDirs int
	// ObserverFile is the first content of observer.ids on every node; see [Cluster.WriteObserverFile].
	ObserverFile []int32
	// Minimal lists the brokers that run the minimal profile of the patch, and Stock those without the patch. Both hide
	// the values of the observer.* keys that they do not define. If any broker is minimal, the keys of the full profile
	// cannot be set. If all are, those keys also have no effect.
	Minimal, Stock []int32
	// SkipsMarkers makes coordinators treat a partition without a leader as deleted, and end a transaction without
	// writing its marker there. Kafka 4.3 does that.
	SkipsMarkers bool
	// WithoutHold lists the brokers that do not report their patch, and ignore a hold.
	WithoutHold []int32
	// ClockAhead is how far the brokers' clocks are ahead of the caller's, for the expiry of a hold.
	ClockAhead time.Duration
	// ReportedClockAhead is added to the time that a broker reports, by broker ID.
	ReportedClockAhead map[int32]time.Duration
	// MarkerClockAhead is how far the clocks that stamp transaction markers are ahead of the coordinators'.
	MarkerClockAhead time.Duration
}

// Cluster is a simulated cluster. It implements kafka.Transport and is safe for concurrent use.
//
// Internally, a Cluster combines the shared state with one view of the metadata. The Cluster that [New] returns holds
// the controllers' view. A node that is cut off from the controllers uses another Cluster, which holds a frozen copy of
// the metadata; see [Cluster.viewOf].
type Cluster struct {
	*sharedState
	image
}

// sharedState is the state that all views of the metadata share, such as the nodes and the network.
type sharedState struct {
	mu       sync.Mutex
	spec     Spec
	versions *kversion.Versions
	current  *Cluster

	// controllerClock is how far the controllers' wall clocks are ahead of the brokers'.
	controllerClock time.Duration

	nodes   map[int32]*node
	brokers []*node // by id
	cuts    map[link]bool
	quorate bool // there was a quorum after the last change

	// lastValid maps an observer setting with an invalid value to the value that running nodes keep, or to nil.
	lastValid map[string]*string

	hook         Hook
	afterChange  func()
	denials      []Denial
	frozenTopics []string
	bootstrap    int32
	requests     int
	written      int
	producers    int64
	members      int
	timestamp    int64     // the last result of now, in milliseconds
	throttledAt  time.Time // when a replica last had to wait for its quota; zero if none does
	holdEnds     time.Time // the earliest pending partition.heldUntil; zero if there is none

	changed     bool      // something has happened since the transaction coordinators last ran
	nextTimeout time.Time // when the first transaction times out; zero if none is open
	deliveries  map[decision]*delivery
}

// image is one view of the cluster metadata.
type image struct {
	topics   []*topic // by name
	topicIDs map[[16]byte]*topic
	defaults map[string]string
	fenced   map[int32]bool

	// frozenAt is when this copy stopped receiving updates. It is zero in the controllers' view, and in a copy that was
	// made while there was no quorum.
	frozenAt time.Time
	// rival is true for the view of a site whose old quorum is still running after [Cluster.RecoverQuorum] created a new
	// quorum elsewhere.
	rival bool
}

// node is a broker, a controller or both.
type node struct {
	id      int32
	rack    string
	port    int32
	configs map[string]string
	// oldCopies maps entries of the state to directories with old segments that their leaders may lack.
	oldCopies map[string]string

	unregistered bool
	saved        []savedFile
	mountedAt    string
	// observerFile replaces [Spec.ObserverFile] once it is set.
	observerFile *[]int32
	// fileProblem is why the node cannot read that file, or empty.
	fileProblem string
	// stale is the metadata of a node that has lost contact with the controllers, or nil.
	stale *Cluster

	running    bool
	serving    bool // the running process has registered, which needs a quorum
	crashed    bool // the last shutdown was unclean
	paused     bool
	pausedOn   []string // topics
	stoppedAt  time.Time
	failedDirs []int
	failedLogs []TopicPartition     // the partitions that were in those directories when they failed
	freeBytes  *int64               // free space in each log directory; nil means diskBytes
	quotas     map[string]time.Time // by rate key and value: the time up to which the quota is spent
}

type topic struct {
	name       string
	id         [16]byte
	configs    map[string]string
	partitions []*partition
	settings
}

// Partition is the metadata of a partition. Leader and LastKnownLeader are -1 if there is none.
type Partition struct {
	Replicas        []int32
	Adding          []int32
	Removing        []int32
	ISR             []int32
	ELR             []int32
	Leader          int32
	LeaderEpoch     int32
	LastKnownLeader int32
}

// partition holds the metadata and the replica logs of a partition. The slices in the metadata are shared between
// views, so they must be replaced rather than modified.
type partition struct {
	Partition
	topic *topic
	index int32
	logs  []*log // by broker id; nil where the broker has none

	// lineageEpoch is the last leader epoch whose leader may have lacked committed records; see ObserverLineage.java.
	lineageEpoch int32

	// held lists the promoted observers that the leader heldBy keeps in the ISR until heldUntil, after a full replica has
	// returned.
	held      []int32
	heldBy    int32
	heldUntil time.Time

	// silentSince is when the first observer stopped fetching from a leader that is cut off.
	silentSince time.Time
}

// New returns a running cluster without topics. The static min.insync.replicas is 2.
func New(spec Spec) *Cluster {
	spec.Version = cmp.Or(spec.Version, "4.1")
	spec.LogDirs = cmp.Or(spec.LogDirs, 1)
	if spec.Controllers == nil {
		spec.Controllers = []int32{101, 102, 103}
	}
	c := &Cluster{
		sharedState: &sharedState{
			spec:       spec,
			versions:   apiVersionsByKafkaVersion()[spec.Version],
			nodes:      map[int32]*node{},
			cuts:       map[link]bool{},
			quorate:    true,
			deliveries: map[decision]*delivery{},
		},
		image: image{topicIDs: map[[16]byte]*topic{}, defaults: map[string]string{}, fenced: map[int32]bool{}},
	}
	c.current = c
	for _, id := range spec.Controllers {
		c.nodes[id] = &node{id: id, running: true}
	}
	for i, rack := range spec.Racks {
		b := &node{
			id:      int32(i + 1),
			rack:    rack,
			port:    int32(9092 + i),
			running: true,
			serving: true,
			configs: map[string]string{},
			quotas:  map[string]time.Time{},
		}
		c.nodes[b.id] = b
		c.brokers = append(c.brokers, b)
	}
	return c
}

// CreateTopic creates a topic whose partitions all have the given replicas.
func (c *Cluster) CreateTopic(name string, partitions int, replicas []int32) {
	c.CreateAssigned(name, slices.Repeat([][]int32{replicas}, partitions)...)
}

// CreateAssigned creates a topic with one partition per assignment. Each needs an unfenced replica.
func (c *Cluster) CreateAssigned(name string, assignments ...[]int32) {
	defer c.lock()()
	t := &topic{name: name, configs: map[string]string{}}
	binary.BigEndian.PutUint64(t.id[:], uint64(len(c.topicIDs)+1))
	at, _ := c.searchTopic(name)
	c.topics = slices.Insert(c.topics, at, t)
	c.topicIDs[t.id] = t
	c.resolveSettings(t)
	c.addPartitions(t, assignments)
}

// AddPartitions adds one partition per assignment to a topic, which must exist.
func (c *Cluster) AddPartitions(name string, assignments ...[]int32) {
	defer c.lock()()
	at, _ := c.searchTopic(name)
	c.addPartitions(c.topics[at], assignments)
}

func (c *Cluster) addPartitions(t *topic, assignments [][]int32) {
	for _, replicas := range assignments {
		unfenced := lo.Filter(replicas, func(id int32, _ int) bool { return !c.fenced[id] })
		isr := t.fullReplicasOrAll(unfenced)
		p := &partition{
			Partition: Partition{Replicas: slices.Clone(replicas), ISR: isr, Leader: isr[0], LastKnownLeader: none},
			topic:     t,
			index:     int32(len(t.partitions)),
			logs:      make([]*log, len(c.brokers)+1),
		}
		t.partitions = append(t.partitions, p)
		c.replicate(p)
	}
}

// DeleteTopic removes a topic, which must exist. The available coordinators delete its committed offsets.
func (c *Cluster) DeleteTopic(name string) {
	defer c.lock()()
	at, _ := c.searchTopic(name)
	c.topicIDs[c.topics[at].id] = nil // the key stays, so that the id is not used again
	c.topics = slices.Delete(c.topics, at, at+1)
	c.deleteOffsets(name)
}

// Produce writes one batch with acks=all. The error is a [kerr.Error].
func (c *Cluster) Produce(topic string, partition int32, records ...segment.Record) error {
	return c.ProduceNear(Anywhere, topic, partition, records...)
}

// ProduceNear is like [Cluster.Produce], but the producer uses the given broker's metadata, and can reach only the
// nodes that this broker can reach.
func (c *Cluster) ProduceNear(broker int32, topic string, partition int32, records ...segment.Record) error {
	defer c.lock()()
	return asError(c.write(broker, TopicPartition{Topic: topic, Partition: partition}, records...))
}

// AcceptsWrites reports whether a producer near the given broker (see [Cluster.ProduceNear]) finds a leader that would
// append a write with acks=all. The write might still time out.
func (c *Cluster) AcceptsWrites(broker int32, topic string, partition int32) bool {
	defer c.lock()()
	if _, err := c.leaderNear(broker, TopicPartition{Topic: topic, Partition: partition}); err != nil {
		return false
	}

	p := c.partition(topic, partition)
	return p.Leader != none && !c.underMinISR(p) && c.rejectionReason(p) == ""
}

// Write produces n single-record batches with unique keys and values to each partition of a topic, and returns the
// records that were acknowledged.
func (c *Cluster) Write(topic string, n int) (acknowledged []segment.Record) {
	defer c.lock()()
	for _, p := range c.topic(topic).partitions {
		for range n {
			c.written++
			r := segment.Record{Key: fmt.Sprint("key-", c.written), Value: fmt.Sprint("value-", c.written)}
			if c.write(Anywhere, p.name(), r) == nil {
				acknowledged = append(acknowledged, r)
			}
		}
	}
	return acknowledged
}

// Partition returns the controller's state of a partition. The slices must not be modified.
func (c *Cluster) Partition(topic string, partition int32) Partition {
	defer c.lock()()
	return c.partition(topic, partition).Partition
}

// Records returns what a broker has on disk for a partition, whether or not it is running.
func (c *Cluster) Records(topic string, partition, broker int32) []segment.Record {
	defer c.lock()()
	l := c.partition(topic, partition).logs[broker]
	if l == nil {
		return nil
	}
	records := make([]segment.Record, 0, len(l.batches))
	for _, b := range l.batches {
		records = append(records, b.records...)
	}
	return records
}

// RecordsWithCommitMarker returns the transactional records on a broker's disk that are followed by their commit marker
// in the same log or saved file.
func (c *Cluster) RecordsWithCommitMarker(topic string, partition, broker int32) (records []segment.Record) {
	defer c.lock()()
	p := c.partition(topic, partition)
	if l := p.logs[broker]; l != nil {
		records = committedRecords(l.batches)
	}
	for _, f := range c.broker(broker).savedFiles() {
		if f.of == p.name() {
			records = append(records, committedRecords(f.batches)...)
		}
	}
	return records
}

func committedRecords(batches []*batch) (records []segment.Record) {
	open := map[int64][]segment.Record{}
	for _, b := range batches {
		switch {
		case b.marker != nil:
			if b.marker.commit {
				records = append(records, open[b.producerID]...)
			}
			delete(open, b.producerID)
		case b.transactional:
			open[b.producerID] = append(open[b.producerID], b.records...)
		}
	}
	return records
}

// LogEnd returns the log end offset of a replica, or 0 if the broker has none.
func (c *Cluster) LogEnd(topic string, partition, broker int32) int64 {
	defer c.lock()()
	return lo.FromPtr(c.partition(topic, partition).logs[broker]).end
}

// lock acquires the mutex and returns the unlock function. It also processes the timers that have expired since the
// last call: throttles, delayed demotions and transaction timeouts.
func (c *Cluster) lock() (unlock func()) {
	c.mu.Lock()
	passed := func(t time.Time) bool { return !t.IsZero() && time.Now().After(t) }
	if passed(c.throttledAt) || passed(c.holdEnds) || passed(c.nextTimeout) {
		c.replicateAll()
		c.coordinateTransactions()
	}
	return func() {
		defer c.mu.Unlock()
		c.coordinateTransactions()
	}
}

// now returns the time in milliseconds. The results are strictly increasing, even if the clock does not advance.
func (s *sharedState) now() int64 {
	s.timestamp = max(s.timestamp+1, time.Now().UnixMilli())
	return s.timestamp
}

// TopicPartition identifies a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

func (p *partition) name() TopicPartition {
	return TopicPartition{Topic: p.topic.name, Partition: p.index}
}

func (c *Cluster) broker(id int32) *node { return c.brokers[id-1] }

func (c *Cluster) isBroker(id int32) bool { return id >= 1 && int(id) <= len(c.brokers) }

func (c *Cluster) searchTopic(name string) (int, bool) {
	return slices.BinarySearchFunc(c.topics, name, func(t *topic, name string) int { return cmp.Compare(t.name, name) })
}

// topic returns nil for an unknown topic.
func (c *Cluster) topic(name string) *topic {
	if i, ok := c.searchTopic(name); ok {
		return c.topics[i]
	}
	return nil
}

// partition returns nil for an unknown partition.
func (c *Cluster) partition(topic string, index int32) *partition {
	if t := c.topic(topic); t != nil && index >= 0 && int(index) < len(t.partitions) {
		return t.partitions[index]
	}
	return nil
}

func (c *Cluster) partitions() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for _, t := range c.topics {
			for _, p := range t.partitions {
				if !yield(p) {
					return
				}
			}
		}
	}
}
