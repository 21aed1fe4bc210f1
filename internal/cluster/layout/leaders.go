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
	return lo.Map(b.seats, func(s *seat, _ int) int32 { return s.leader.broker.id })
}

// balancer is a graph that connects each partition to its candidates. Each of its passes reports whether it has moved
// a leader. Every move improves the balance, so repeating a pass terminates.
type balancer struct {
	seats   []*seat
	brokers []*leaderCount
}

// seat is the leadership of one partition.
type seat struct {
	leader     *share
	candidates []*share
}

// share counts the partitions of one topic that one broker leads.
type share struct {
	broker  *leaderCount
	leaders int
	// seats are the partitions for which the broker is one of several candidates.
	seats []*seat
}

// leaderCount counts the partitions of all topics that a broker leads.
type leaderCount struct {
	id      int32
	leaders int
	shares  []*share
}

func newBalancer(partitions []Leadership) *balancer {
	type key struct {
		topic  string
		broker int32
	}

	b := &balancer{}
	brokers := map[int32]*leaderCount{}
	shares := map[key]*share{}
	for _, p := range partitions {
		s := &seat{}
		for _, id := range p.Candidates {
			if brokers[id] == nil {
				brokers[id] = &leaderCount{id: id}
				b.brokers = append(b.brokers, brokers[id])
			}

			k := key{topic: p.Topic, broker: id}
			if shares[k] == nil {
				shares[k] = &share{broker: brokers[id]}
				brokers[id].shares = append(brokers[id].shares, shares[k])
			}
			if len(p.Candidates) > 1 {
				shares[k].seats = append(shares[k].seats, s)
			}
			s.candidates = append(s.candidates, shares[k])
		}

		s.moveTo(s.candidates[0])
		b.seats = append(b.seats, s)
	}
	return b
}

func (s *seat) moveTo(leader *share) {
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
	for _, s := range slices.Backward(b.seats) {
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

// balanceTopics evens out brokers that have no partition of a topic in common, by moving leaders through other brokers.
func (b *balancer) balanceTopics() (moved bool) {
	for _, broker := range b.brokers {
		for _, from := range broker.shares {
			hasFewer := func(to *share) bool { return from.leaders-to.leaders > 1 }
			if from.leaders > 1 && handOver(from, map[*share]bool{}, hasFewer) {
				moved = true
			}
		}
	}
	return moved
}

// balanceBrokers is like balanceTopics, for the totals. The topics must be balanced, and they remain so: within a
// topic, a broker hands over only to one with fewer leaders, so the two exchange their counts.
func (b *balancer) balanceBrokers() (moved bool) {
	// The busiest broker goes first. What its search has visited in vain is then of no use to the others either.
	slices.SortStableFunc(b.brokers, func(x, y *leaderCount) int { return y.leaders - x.leaders })
	seenBrokers := map[*leaderCount]bool{}
	// Whether a share can end a chain depends on the count with which the chain began.
	seenByCount := map[int]map[*share]bool{}

	for _, source := range b.brokers {
		// makeRoom reports whether a broker can take a leader, if necessary after it has passed on another.
		var makeRoom func(*leaderCount) bool
		makeRoom = func(broker *leaderCount) bool {
			if seenBrokers[broker] {
				return false
			}
			seenBrokers[broker] = true

			return source.leaders-broker.leaders > 1 || slices.ContainsFunc(broker.shares, func(from *share) bool {
				if seenByCount[from.leaders] == nil {
					seenByCount[from.leaders] = map[*share]bool{}
				}
				accepts := func(to *share) bool { return to.leaders < from.leaders && makeRoom(to.broker) }
				return handOver(from, seenByCount[from.leaders], accepts)
			})
		}
		if makeRoom(source) {
			return true
		}
	}
	return false
}

// handOver searches one topic for a chain of moves that takes a leader from a share, and gives one to a share that
// accepts it. The shares in between keep their counts. If there is such a chain, it makes the moves and returns true.
func handOver(from *share, seen map[*share]bool, accepts func(*share) bool) bool {
	if seen[from] {
		return false
	}
	seen[from] = true
	if accepts(from) {
		return true
	}

	for _, s := range from.seats {
		for _, to := range s.candidates {
			if s.leader == from && handOver(to, seen, accepts) {
				s.moveTo(to)
				return true
			}
		}
	}
	return false
}
