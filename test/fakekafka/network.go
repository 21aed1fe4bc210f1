package fakekafka

import (
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// Tool is the ID of the client under test, usually observerctl. Pass it to [Cluster.Cut] or [Cluster.Isolate] like the
	// ID of a node.
	Tool int32 = -2
	// Anywhere is the location of an application that has up-to-date metadata and can reach every broker.
	Anywhere int32 = 0
)

type link struct{ from, to int32 }

// Cut blocks connections from the nodes in from to the nodes in to. The opposite direction is not affected. Followers
// connect to leaders, brokers connect to the active controller, and controllers need both directions.
//
// A broker that cannot reach the active controller is fenced immediately, but keeps serving requests with its stale
// metadata. If it is a leader, it keeps acknowledging the records that its last known ISR has fetched, until its lease
// (observer.lease.ms) expires.
func (c *Cluster) Cut(from, to []int32) {
	defer c.lock()()
	c.cut(from, to)
	c.reconcile()
}

// Isolate cuts all links between the given nodes and all other nodes, in both directions. [Tool] counts as one of the
// other nodes unless it is included in ids.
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

func (s *sharedState) cut(from, to []int32) {
	for _, a := range from {
		for _, b := range to {
			s.cuts[link{from: a, to: b}] = a != b
		}
	}
}

func (s *sharedState) reaches(from, to int32) bool { return !s.cuts[link{from: from, to: to}] }

// viewOf returns the view of the metadata that a broker uses. For any other ID, such as [Anywhere], it returns the
// controllers' view.
func (s *sharedState) viewOf(id int32) *Cluster {
	if len(s.brokers) >= int(id) && id > 0 && s.brokers[id-1].stale != nil {
		return s.brokers[id-1].stale
	}
	return s.current
}

// views returns all views of the metadata that are in use, starting with the controllers' view.
func (s *sharedState) views() []*Cluster {
	views := []*Cluster{s.current}
	for _, b := range s.brokers {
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
	frozen := &Cluster{sharedState: c.sharedState, image: c.clone()}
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

// recoveryEpochs is the amount that a quorum recovery adds to every leader epoch.
const recoveryEpochs = 1_000_000

// RecoverQuorum simulates running 'observerctl quorum recover' on a controller and then starting it. The controller
// becomes the only voter, keeps its own copy of the metadata, and increases all leader epochs. If the old quorum is
// still running behind a network partition, the leaders on that side keep their leases.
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

// leader is a partition as seen by a broker that considers itself the leader. view holds that broker's metadata.
type leader struct {
	*partition
	view *Cluster
}

func (l leader) log() *log { return l.logs[l.Leader] }

// leaderNear finds the leader for an application that is near a broker, or [Anywhere].
func (c *Cluster) leaderNear(near int32, name TopicPartition) (leader, *kerr.Error) {
	return c.viewOf(near).leaderFrom(near, name)
}

// leaderFor finds the leader that serves a request from [Tool].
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
