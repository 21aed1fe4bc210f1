package fakekafka

import (
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// Tool stands for the client that sends requests to the cluster, where [Cluster.Cut] and [Cluster.Isolate] take
	// the ids of nodes.
	Tool int32 = -2
	// Anywhere is the position of an application that has the controllers' metadata, and reaches every broker.
	Anywhere int32 = 0
)

type link struct{ from, to int32 }

// Cut keeps nodes from connecting to others; those can still connect to them. Followers connect to leaders, and brokers
// to the active controller. Controllers need both directions.
//
// A broker that loses the controllers is fenced at once. It keeps serving its last metadata, and as a leader
// acknowledges what its last ISR has fetched, until its lease ends.
func (c *Cluster) Cut(from, to []int32) {
	defer c.lock()()
	c.cut(from, to)
	c.reconcile()
}

// Isolate cuts all links between some nodes and the others, in both directions. The [Tool] is with the others unless it
// is named.
func (c *Cluster) Isolate(ids ...int32) {
	defer c.lock()()
	others := lo.Without(append(lo.Keys(c.nodes), Tool), ids...)
	c.cut(ids, others)
	c.cut(others, ids)
	c.reconcile()
}

// Connect undoes [Cluster.Cut].
func (c *Cluster) Connect(from, to []int32) {
	defer c.lock()()
	maps.DeleteFunc(c.cuts, func(l link, _ bool) bool {
		return slices.Contains(from, l.from) && slices.Contains(to, l.to)
	})
	c.reconcile()
}

// Heal restores all links.
func (c *Cluster) Heal() {
	defer c.lock()()
	clear(c.cuts)
	c.reconcile()
}

func (w *world) cut(from, to []int32) {
	for _, a := range from {
		for _, b := range to {
			w.cuts[link{from: a, to: b}] = a != b
		}
	}
}

func (w *world) reaches(from, to int32) bool { return !w.cuts[link{from: from, to: to}] }

// viewOf returns the cluster as a node, or an application that is [Anywhere], knows it.
func (w *world) viewOf(id int32) *Cluster {
	if len(w.brokers) >= int(id) && id > 0 && w.brokers[id-1].stale != nil {
		return w.brokers[id-1].stale
	}
	return w.current
}

// views returns the versions of the metadata that are in use, starting with the controllers'.
func (w *world) views() []*Cluster {
	views := []*Cluster{w.current}
	for _, b := range w.brokers {
		if b.serving && b.stale != nil && !slices.Contains(views, b.stale) {
			views = append(views, b.stale)
		}
	}
	return views
}

// freezeDisconnected gives the nodes that cannot reach the active controller a copy of the metadata.
func (c *Cluster) freezeDisconnected() {
	active := c.activeController()
	var frozen *Cluster
	for _, n := range c.nodes {
		if active == none || n.stale != nil || c.reaches(n.id, active) {
			continue
		}
		if frozen == nil {
			frozen = c.freeze()
		}
		n.stale = frozen
	}
}

func (c *Cluster) freeze() *Cluster {
	frozen := &Cluster{world: c.world, image: c.clone()}
	if c.quorate {
		frozen.frozenAt = time.Now()
	}
	return frozen
}

func (c *Cluster) thawConnected() {
	active := c.activeController()
	for _, n := range c.nodes {
		if n.running && c.reaches(n.id, active) {
			n.stale = nil
		}
	}
}

// clone copies the metadata. The logs remain shared.
func (m *image) clone() image {
	copied := image{topicIDs: map[[16]byte]*topic{}, defaults: maps.Clone(m.defaults), fenced: maps.Clone(m.fenced)}
	for _, original := range m.topics {
		t := new(*original)
		t.configs = maps.Clone(original.configs)
		t.partitions = slices.Clone(original.partitions)
		for i, p := range t.partitions {
			t.partitions[i] = new(*p)
			t.partitions[i].topic = t
		}
		copied.topics = append(copied.topics, t)
		copied.topicIDs[t.id] = t
	}
	return copied
}

// recoveryEpochs is how far the recovery of a quorum raises the leader epochs.
const recoveryEpochs = 1_000_000

// RecoverQuorum does what 'observerctl quorum recover' does on a controller, and starts it: it becomes the only
// voter, with the metadata that it has and higher leader epochs. If the old quorum still exists out of its reach, the
// leaders on that side keep their leases.
func (c *Cluster) RecoverQuorum(controller int32) {
	defer c.lock()()
	survivor := c.nodes[controller]
	old := c.freeze()
	old.rival = c.hasQuorum()
	for _, n := range c.nodes {
		if n.stale == nil && !c.reaches(n.id, controller) {
			n.stale = old
		}
	}
	if survivor.stale != nil {
		c.image = survivor.stale.clone()
	}
	for p := range c.partitions() {
		p.LeaderEpoch += recoveryEpochs
	}
	c.defaults["observer.note.quorum-recovered"] = time.Now().UTC().Format(time.RFC3339)
	c.spec.Controllers = []int32{controller}
	survivor.running = true
	c.reconcile()
}

// Leads reports whether a broker considers itself the leader of a partition.
func (c *Cluster) Leads(topic string, partition, broker int32) bool {
	defer c.lock()()
	p := c.viewOf(broker).partition(topic, partition)
	return p != nil && p.Leader == broker && c.online(p, broker)
}

// leader is a partition as the broker knows it that considers itself its leader.
type leader struct {
	*partition
	view *Cluster
}

func (l leader) log() *log { return l.logs[l.Leader] }

// leaderNear finds the leader for an application that is near a broker, or [Anywhere].
func (c *Cluster) leaderNear(near int32, name TopicPartition) (leader, *kerr.Error) {
	return c.viewOf(near).leaderFrom(near, name)
}

// leaderFor finds the leader for a request of the tool.
func (c *Cluster) leaderFor(to route, name TopicPartition) (leader, *kerr.Error) {
	if to.sharded {
		return c.leaderFrom(Tool, name)
	}
	p := c.partition(name.Topic, name.Partition)
	_, err := c.localLog(to, p, none, true)
	return leader{partition: p, view: c}, err
}

func (c *Cluster) leaderFrom(from int32, name TopicPartition) (leader, *kerr.Error) {
	p := c.partition(name.Topic, name.Partition)
	if p == nil {
		return leader{}, kerr.UnknownTopicOrPartition
	}
	if !c.online(p, p.Leader) || !c.reaches(from, p.Leader) {
		return leader{}, kerr.LeaderNotAvailable
	}
	view := c.viewOf(p.Leader)
	own := view.partition(name.Topic, name.Partition)
	if own == nil || own.Leader != p.Leader {
		return leader{}, kerr.NotLeaderForPartition
	}
	return leader{partition: own, view: view}, nil
}
