package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/textutil"
)

// Broker is a broker with its role in one topic. An offline one gets no replicas, and a cordoned one no new ones.
type Broker struct {
	ID       int32
	Rack     string
	Observer bool
	Offline  bool
	Cordoned bool
}

// Pool places the partitions of one topic. It spreads each over racks, then prefers current replicas, then the least
// loaded brokers.
type Pool struct {
	Brokers []Broker
	// Load is the replica count by broker ID. Placing a partition updates it.
	Load map[int32]int
}

// FullBrokers returns the number of online brokers that are neither observers nor cordoned.
func (p Pool) FullBrokers() int {
	return lo.CountBy(p.Brokers, func(b Broker) bool { return !b.Observer && !b.Offline && !b.Cordoned })
}

// Assign returns an assignment that satisfies the file's constraints. Retained replicas keep their order, with
// observers last. It fails if a rack has too few brokers.
func (p Pool) Assign(current []int32, f *File) ([]int32, error) {
	return p.place(current, nil, f)
}

// Extend returns the current replicas and as many more as it takes to reach the given numbers, with observers last. It
// fails if there are too few brokers.
func (p Pool) Extend(current []int32, full, observers int) ([]int32, error) {
	var kept []Broker
	for _, b := range p.Brokers {
		switch {
		case !slices.Contains(current, b.ID):
			continue
		case b.Observer:
			observers--
		default:
			full--
		}
		kept = append(kept, b)
	}
	return p.place(current, kept, &File{
		Replicas:  []Constraint{{Count: full}},
		Observers: []Constraint{{Count: observers}},
	})
}

// place adds brokers for the file's constraints to those that are already chosen.
func (p Pool) place(current []int32, chosen []Broker, f *File) ([]int32, error) {
	// A constraint without a rack could otherwise take the only broker that another one accepts.
	anyRackLast := func(a, b Constraint) int { return cmp.Compare(b.Constraints.Rack, a.Constraints.Rack) }
	for role, constraints := range [][]Constraint{f.Replicas, f.Observers} {
		observer := role == 1
		for _, c := range slices.SortedStableFunc(slices.Values(constraints), anyRackLast) {
			for found := range c.Count {
				b, ok := p.best(current, chosen, c.Constraints.Rack, observer)
				if !ok {
					return nil, p.shortage(c.Constraints.Rack, c.Count-found, observer)
				}
				chosen = append(chosen, b)
			}
		}
	}
	slices.SortStableFunc(chosen, func(a, b Broker) int { return position(current, a.ID) - position(current, b.ID) })
	var to []int32
	for _, b := range chosen {
		to = append(to, b.ID)
		p.Load[b.ID]++
	}
	for _, id := range current {
		p.Load[id]--
	}
	return p.ObserversLast(to), nil
}

// ObserversLast returns the replicas with the observers moved to the end, so that none is the preferred leader.
func (p Pool) ObserversLast(replicas []int32) []int32 {
	var full, observers []int32
	for _, id := range replicas {
		if slices.ContainsFunc(p.Brokers, func(b Broker) bool { return b.ID == id && b.Observer }) {
			observers = append(observers, id)
		} else {
			full = append(full, id)
		}
	}
	return append(full, observers...)
}

// best returns the broker for one more replica in the rack, or in any rack if that is empty.
func (p Pool) best(current []int32, chosen []Broker, rack string, observer bool) (Broker, bool) {
	free := lo.Filter(p.Brokers, func(b Broker, _ int) bool {
		matches := b.Observer == observer && (rack == "" || b.Rack == rack)
		usable := !b.Offline && (!b.Cordoned || slices.Contains(current, b.ID))
		return matches && usable && !slices.Contains(chosen, b)
	})
	if len(free) == 0 {
		return Broker{}, false
	}
	sameRole := map[string]int{}
	anyRole := map[string]int{}
	for _, b := range chosen {
		anyRole[b.Rack]++
		if b.Observer == observer {
			sameRole[b.Rack]++
		}
	}
	return slices.MinFunc(free, func(a, b Broker) int {
		return cmp.Or(
			cmp.Compare(sameRole[a.Rack], sameRole[b.Rack]),
			cmp.Compare(position(current, a.ID), position(current, b.ID)),
			cmp.Compare(anyRole[a.Rack], anyRole[b.Rack]),
			cmp.Compare(p.Load[a.ID], p.Load[b.ID]),
			cmp.Compare(a.ID, b.ID),
		)
	}), true
}

// position returns the index of a broker among the replicas, or their number if it is not one of them.
func position(replicas []int32, id int32) int {
	if i := slices.Index(replicas, id); i >= 0 {
		return i
	}
	return len(replicas)
}

func (p Pool) shortage(rack string, missing int, observers bool) error {
	where := "the cluster"
	if rack != "" {
		where = fmt.Sprintf("rack %q", rack)
	}
	cordoned := lo.FilterMap(p.Brokers, func(b Broker, _ int) (int32, bool) {
		return b.ID, b.Cordoned && b.Observer == observers && (rack == "" || b.Rack == rack)
	})
	if len(cordoned) > 0 {
		where += ", apart from cordoned " + textutil.Brokers(cordoned) + ","
	}
	if observers {
		return advice.Errorf("%s needs %s; make brokers observers with %s", where,
			textutil.Count(missing, "more online observer"), advice.Step{Kind: advice.Demote})
	}
	return fmt.Errorf("%s needs %s for full replicas", where, textutil.Count(missing, "more online broker"))
}
