package layout

import (
	"slices"

	"github.com/samber/lo"
)

// Leadership lists the brokers that may lead one partition of a topic.
type Leadership struct {
	Topic string
	// Candidates must not be empty. The first one leads unless another improves the balance.
	Candidates []int32
}

// BalanceLeaders returns a leader for each partition. It spreads the leaders of each topic as evenly as the candidates
// allow and, within that constraint, the leaders of all topics together. If the first candidates are already balanced,
// it returns them.
func BalanceLeaders(partitions []Leadership) []int32 {
	b := newBalancer(partitions)
	for b.moveDirectly() {
	}
	for b.balanceTopics() {
	}
	for b.balanceBrokers() {
	}
	return lo.Map(b.partitions, func(s *partitionNode, _ int) int32 { return s.leader.broker.id })
}

// balancer is a graph that connects each partition to its candidates. Each of its passes reports whether it has moved
// a leader. Every move improves the balance, so repeating a pass terminates.
type balancer struct {
	partitions []*partitionNode
	brokers    []*brokerLoad
}

// partitionNode is a partition's node in the graph. It points to the currently chosen leader and to all candidates.
type partitionNode struct {
	leader     *topicLoad
	candidates []*topicLoad
}

// topicLoad counts the partitions of one topic that one broker leads.
type topicLoad struct {
	broker  *brokerLoad
	leaders int
	// partitions are the partitions for which the broker is one of several candidates.
	partitions []*partitionNode
}

// brokerLoad counts the partitions of all topics that a broker leads.
type brokerLoad struct {
	id      int32
	leaders int
	topics  []*topicLoad
}

func newBalancer(partitions []Leadership) *balancer {
	type key struct {
		topic  string
		broker int32
	}

	b := &balancer{}
	brokers := map[int32]*brokerLoad{}
	topics := map[key]*topicLoad{}
	for _, p := range partitions {
		s := &partitionNode{}
		for _, id := range p.Candidates {
			if brokers[id] == nil {
				brokers[id] = &brokerLoad{id: id}
				b.brokers = append(b.brokers, brokers[id])
			}

			k := key{topic: p.Topic, broker: id}
			if topics[k] == nil {
				topics[k] = &topicLoad{broker: brokers[id]}
				brokers[id].topics = append(brokers[id].topics, topics[k])
			}
			if len(p.Candidates) > 1 {
				topics[k].partitions = append(topics[k].partitions, s)
			}
			s.candidates = append(s.candidates, topics[k])
		}

		s.moveTo(s.candidates[0])
		b.partitions = append(b.partitions, s)
	}
	return b
}

func (s *partitionNode) moveTo(leader *topicLoad) {
	if s.leader != nil {
		s.leader.leaders--
		s.leader.broker.leaders--
	}
	s.leader = leader
	leader.leaders++
	leader.broker.leaders++
}

// moveDirectly makes the moves that improve the balance on their own. It does most of the work, in linear time.
func (b *balancer) moveDirectly() (moved bool) {
	for _, s := range slices.Backward(b.partitions) {
		for _, to := range s.candidates {
			inTopic := s.leader.leaders - to.leaders
			overall := s.leader.broker.leaders - to.broker.leaders
			if inTopic > 1 || inTopic == 1 && overall > 1 {
				s.moveTo(to)
				moved = true
			}
		}
	}
	return moved
}

// balanceTopics balances the leaders within each topic by using chains of moves. A chain is needed if a busy broker and
// an idle broker are not both candidates for any one partition.
func (b *balancer) balanceTopics() (moved bool) {
	for _, broker := range b.brokers {
		for _, from := range broker.topics {
			hasFewer := func(to *topicLoad) bool { return from.leaders-to.leaders > 1 }
			if from.leaders > 1 && moveAlongChain(from, map[*topicLoad]bool{}, hasFewer) {
				moved = true
			}
		}
	}
	return moved
}

// balanceBrokers is like balanceTopics, but balances each broker's total over all topics. The topics must already be
// balanced. A leadership then moves only to a broker that leads one partition fewer of the same topic. Such a move
// merely swaps the two brokers' counts for the topic, so the topic stays balanced.
func (b *balancer) balanceBrokers() (moved bool) {
	// Start with the busiest broker. If its search fails, the nodes that it visited cannot help a less busy broker either,
	// so the visited sets are shared by all searches.
	slices.SortStableFunc(b.brokers, func(x, y *brokerLoad) int { return y.leaders - x.leaders })
	seenBrokers := map[*brokerLoad]bool{}
	// Whether a chain may end at a node depends on the leader count at its start, so keep a visited set per count.
	seenByCount := map[int]map[*topicLoad]bool{}

	for _, source := range b.brokers {
		// makeRoom reports whether a broker can lead one more partition. If necessary, it first moves one of the broker's
		// leaderships elsewhere.
		var makeRoom func(*brokerLoad) bool
		makeRoom = func(broker *brokerLoad) bool {
			if seenBrokers[broker] {
				return false
			}
			seenBrokers[broker] = true

			return source.leaders-broker.leaders > 1 || slices.ContainsFunc(broker.topics, func(from *topicLoad) bool {
				if seenByCount[from.leaders] == nil {
					seenByCount[from.leaders] = map[*topicLoad]bool{}
				}
				accepts := func(to *topicLoad) bool { return to.leaders < from.leaders && makeRoom(to.broker) }
				return moveAlongChain(from, seenByCount[from.leaders], accepts)
			})
		}
		if makeRoom(source) {
			return true
		}
	}
	return false
}

// moveAlongChain searches one topic, depth first, for a chain of leadership moves that begins at the given node. The
// chain ends at a node that satisfies the given predicate. The first node loses one leadership, the last node gains
// one, and the nodes in between keep their counts. If there is such a chain, moveAlongChain makes the moves and returns
// true.
func moveAlongChain(from *topicLoad, seen map[*topicLoad]bool, accepts func(*topicLoad) bool) bool {
	if seen[from] {
		return false
	}
	seen[from] = true
	if accepts(from) {
		return true
	}

	for _, s := range from.partitions {
		for _, to := range s.candidates {
			if s.leader == from && moveAlongChain(to, seen, accepts) {
				s.moveTo(to)
				return true
			}
		}
	}
	return false
}
