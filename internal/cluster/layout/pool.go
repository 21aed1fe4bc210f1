package layout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/textutil"
)

// Broker is a broker with its role in one topic.
type Broker struct {
	ID       int32
	Rack     string
	Observer bool
	// Closed says why the broker gets no new replicas. It is empty if the broker accepts them.
	Closed ClosedReason
	// Leaving is set if the broker's existing replicas must also be moved away.
	Leaving bool
	// Load is shared with the pools of other topics. Placing a partition updates it.
	Load *Usage
}

// ClosedReason is a reason why a broker gets no new replicas. The values are used as adjectives in error messages.
type ClosedReason string

// The reasons why a broker gets no new replicas.
const (
	Offline  ClosedReason = "offline"
	Cordoned ClosedReason = "cordoned"
	Drained  ClosedReason = "drained"
	// Unselected means that the operator has specified other brokers as the targets.
	Unselected ClosedReason = "unselected"
)

// Usage counts a broker's replicas, and the partitions for which it is the preferred leader.
type Usage struct{ Replicas, Leaders int }

// Pool lists the brokers on which a topic can be placed, sorted by ID.
//
// Its methods choose brokers with these priorities: spread the replicas of each role over racks, keep the current
// replicas, and use the least loaded brokers. This moves as few replicas as the spread allows. Results keep the order
// of the current replicas, with observers last. If the preferred leader has to change, the full replica whose broker
// has the fewest preferred leaderships is chosen.
type Pool []Broker

// Find returns a broker, or nil.
func (p Pool) Find(id int32) *Broker {
	i, found := slices.BinarySearchFunc(p, id, func(b Broker, id int32) int { return cmp.Compare(b.ID, id) })
	if !found {
		return nil
	}
	return &p[i]
}

// FullBrokers returns the number of brokers that accept new full replicas.
func (p Pool) FullBrokers() int {
	return lo.CountBy(p, func(b Broker) bool { return !b.Observer && b.Closed == "" })
}

// Count returns how many of the replicas have each role.
func (p Pool) Count(replicas []int32) (c Counts) {
	for _, id := range replicas {
		if b := p.Find(id); b != nil && b.Observer {
			c.Observers++
		} else {
			c.Full++
		}
	}
	return c
}

// Assign returns an assignment that matches the shape exactly. If there are too many replicas, it drops unhealthy
// replicas first. It fails if a rack has too few brokers.
func (p Pool) Assign(current []int32, shape Shape, unhealthy ...int32) ([]int32, error) {
	c := p.newChoice(current)
	c.unhealthy = unhealthy
	for role, constraints := range [][]Constraint{shape.Replicas, shape.Observers} {
		// Handle the constraints with a rack first. Otherwise, a constraint without a rack could use up the only broker in a
		// required rack.
		for _, anyRack := range []bool{false, true} {
			for _, constraint := range constraints {
				if (constraint.Constraints.Rack == "") != anyRack {
					continue
				}
				if err := c.add(constraint.Count, constraint.Constraints.Rack, role == 1); err != nil {
					return nil, err
				}
			}
		}
	}
	return c.commit(), nil
}

// Extend keeps all replicas that are not on a [Broker.Leaving] broker, and adds replicas until the partition has the
// given counts. It prefers the racks of the replicas that it drops. It fails if there are too few brokers.
func (p Pool) Extend(current []int32, want Counts) ([]int32, error) {
	c := p.newChoice(current)
	c.chosen = lo.Reject(c.current, func(b *Broker, _ int) bool { return b.Leaving })
	missing := func(observer bool) int {
		have := lo.CountBy(c.chosen, func(b *Broker) bool { return b.Observer == observer })
		if observer {
			return want.Observers - have
		}
		return want.Full - have
	}

	for _, b := range c.current {
		if b.Leaving && b.Rack != "" && missing(b.Observer) > 0 {
			_ = c.add(1, b.Rack, b.Observer) // if this fails, the loop below uses any rack
		}
	}

	for _, observer := range []bool{false, true} {
		if err := c.add(missing(observer), "", observer); err != nil {
			return nil, err
		}
	}
	return c.commit(), nil
}

// ObserversLast returns the replicas with the observers moved to the end, so that none is the preferred leader.
func (p Pool) ObserversLast(replicas []int32) []int32 {
	observers, full := lo.FilterReject(replicas, func(id int32, _ int) bool { return lo.FromPtr(p.Find(id)).Observer })
	return append(full, observers...)
}

// Racks counts the known racks of the full replicas, of the observers, and of both.
func (p Pool) Racks(replicas []int32) (byRole Counts, all int) {
	known := lo.Filter(p.newChoice(replicas).current, func(b *Broker, _ int) bool { return b.Rack != "" })
	racks := func(brokers []*Broker) int {
		return len(lo.UniqBy(brokers, func(b *Broker) string { return b.Rack }))
	}
	observers, full := lo.FilterReject(known, func(b *Broker, _ int) bool { return b.Observer })
	return Counts{Full: racks(full), Observers: racks(observers)}, racks(known)
}

// choice is the placement of one partition.
type choice struct {
	pool            Pool
	current, chosen []*Broker
	unhealthy       []int32
}

func (p Pool) newChoice(current []int32) choice {
	c := choice{pool: p, current: make([]*Broker, 0, len(current)), chosen: make([]*Broker, 0, len(current)+1)}
	for _, id := range current {
		if b := p.Find(id); b != nil {
			c.current = append(c.current, b)
		}
	}
	return c
}

// add chooses n more brokers with the given role in the given rack. An empty rack name matches any rack.
func (c *choice) add(n int, rack string, observer bool) error {
	for ; n > 0; n-- {
		var best *Broker
		var bestRank rank
		consider := func(b *Broker) {
			matches := b.Observer == observer && (rack == "" || b.Rack == rack)
			if !matches || b.Leaving || slices.Contains(c.chosen, b) {
				return
			}
			if r := c.rank(b); best == nil || slices.Compare(r[:], bestRank[:]) < 0 {
				best = b
				bestRank = r
			}
		}

		for _, b := range c.current {
			consider(b)
		}

		// bestRank[0] counts the replicas of this role that are already chosen in the best candidate's rack. If it is 0 for a
		// current replica, no new broker can rank better, so the search of the whole pool is skipped.
		if best == nil || bestRank[0] > 0 {
			for i := range c.pool {
				if c.pool[i].Closed == "" {
					consider(&c.pool[i])
				}
			}
		}

		if best == nil {
			return c.pool.shortage(rack, n, observer)
		}
		c.chosen = append(c.chosen, best)
	}
	return nil
}

// rank orders the candidate brokers for a replica. Ranks are compared element by element, and the lowest wins.
type rank [6]int

func (c *choice) rank(b *Broker) rank {
	var sameRole, anyRole int
	for _, other := range c.chosen {
		if other.Rack == b.Rack {
			anyRole++
			if other.Observer == b.Observer {
				sameRole++
			}
		}
	}

	position := c.position(b)
	isNew := position == len(c.current)
	isLeader := position == 0 && !isNew
	isUnhealthy := b.Closed == Offline || slices.Contains(c.unhealthy, b.ID)
	return rank{
		sameRole,             // spread each role over racks
		penalty(isNew),       // keep the current replicas
		penalty(isUnhealthy), // prefer healthy replicas
		penalty(!isLeader),   // keep the preferred leader
		anyRole,              // spread all replicas over racks
		b.Load.Replicas,      // prefer the least loaded broker
	}
}

// penalty converts a drawback into an element of a [rank], where lower is better.
func penalty(drawback bool) int {
	if drawback {
		return 1
	}
	return 0
}

// position returns the index of b in c.current, or len(c.current) if b is not a current replica.
func (c *choice) position(b *Broker) int {
	if i := slices.Index(c.current, b); i >= 0 {
		return i
	}
	return len(c.current)
}

// commit orders the chosen brokers, and updates the loads.
func (c *choice) commit() []int32 {
	slices.SortStableFunc(c.chosen, func(a, b *Broker) int {
		return cmp.Or(penalty(a.Observer)-penalty(b.Observer), c.position(a)-c.position(b))
	})

	losesPreferredLeader := len(c.chosen) > 0 && c.position(c.chosen[0]) > 0 && !c.keepsFullReplicas()
	if losesPreferredLeader || len(c.current) == 0 {
		c.chooseLeader()
	}

	count := func(brokers []*Broker, change int) {
		for _, b := range brokers {
			b.Load.Replicas += change
		}
		if len(brokers) > 0 {
			brokers[0].Load.Leaders += change
		}
	}

	count(c.current, -1)
	count(c.chosen, +1)
	return lo.Map(c.chosen, func(b *Broker, _ int) int32 { return b.ID })
}

// keepsFullReplicas reports whether only observers change. The first full replica is then still the preferred leader,
// even if observers were ahead of it, as they are after a switchover.
func (c *choice) keepsFullReplicas() bool {
	isFull := func(b *Broker, _ int) bool { return !b.Observer }
	return slices.Equal(lo.Filter(c.current, isFull), lo.Filter(c.chosen, isFull))
}

func (c *choice) chooseLeader() {
	leader := 0
	for i, b := range c.chosen {
		if !b.Observer && b.Load.Leaders < c.chosen[leader].Load.Leaders {
			leader = i
		}
	}
	if leader > 0 {
		c.chosen = slices.Concat(c.chosen[leader:leader+1], c.chosen[:leader], c.chosen[leader+1:])
	}
}

func (p Pool) shortage(rack string, missing int, observers bool) error {
	where := "the cluster"
	if rack != "" {
		where = fmt.Sprintf("rack %q", rack)
	}

	closed := map[ClosedReason][]int32{}
	for _, b := range p {
		wouldFit := b.Observer == observers && (rack == "" || b.Rack == rack)
		if b.Closed != "" && wouldFit {
			closed[b.Closed] = append(closed[b.Closed], b.ID)
		}
	}

	if len(closed) > 0 {
		reasons := lo.Map(slices.Sorted(maps.Keys(closed)), func(why ClosedReason, _ int) string {
			return fmt.Sprintf("%s %s", why, textutil.Brokers(closed[why]))
		})
		where += ", apart from " + strings.Join(reasons, " and ") + ","
	}

	if observers {
		return advice.Errorf("%s needs %s; make brokers observers with %s", where,
			textutil.Count(missing, "more online observer"), advice.Step{Kind: advice.Demote})
	}
	return fmt.Errorf("%s needs %s for full replicas", where, textutil.Count(missing, "more online broker"))
}
