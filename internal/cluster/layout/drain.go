package layout

import (
	"cmp"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Drain remembers how many replicas each partition had before the unfinished drains began. The counts cannot be read
// from a moving partition: it has both the old and the new replica, or neither if the old replica was a lost observer.
// All methods accept a nil receiver.
type Drain struct {
	// Runs are the unfinished drain commands, the latest first. No two have a broker in common.
	Runs []Run `json:"runs"`
	// Topics has the counts of the topics that the drains move.
	Topics map[topicKey]topicCounts `json:"topics"`
}

// Run has the arguments that resume a drain.
type Run struct {
	Brokers []int32 `json:"brokers"`
	To      []int32 `json:"to,omitempty"`
}

type topicCounts struct {
	Usual Counts `json:"usual"`
	// Others has the exceptions, by partition.
	Others map[int32]Counts `json:"others,omitempty"`
}

// Brokers returns the brokers that are being drained.
func (d *Drain) Brokers() []int32 {
	return lo.FlatMap(lo.FromPtr(d).Runs, func(r Run, _ int) []int32 { return r.Brokers })
}

// Remove removes the brokers from the runs. A receiver inherits the role of the broker that it is paired with, so the
// pairs must not shift. A removed broker therefore takes its receiver along, and a run with unpaired receivers loses
// them all.
func (d *Drain) Remove(brokers []int32) {
	if d == nil {
		return
	}
	d.Runs = lo.FilterMap(d.Runs, func(r Run, _ int) (Run, bool) {
		rest := Run{Brokers: lo.Without(r.Brokers, brokers...)}
		switch len(r.Brokers) {
		case len(rest.Brokers):
			rest.To = r.To
		case len(r.To):
			rest.To = lo.Reject(r.To, func(_ int32, i int) bool { return slices.Contains(brokers, r.Brokers[i]) })
		}
		return rest, len(rest.Brokers) > 0
	})
}

// Forget drops the remembered counts of a topic, after the operator has chosen new counts.
func (d *Drain) Forget(t *kafka.Topic) { delete(lo.FromPtr(d).Topics, keyOf(t)) }

// Owes reports whether the partition has fewer replicas than before the drain.
func (d *Drain) Owes(p health.Partition) bool {
	counts, known := d.countsOf(p)
	return known && len(p.Target()) < counts.Total()
}

// moves reports whether the drain has yet to finish with the partition.
func (d *Drain) moves(p health.Partition) bool {
	return d != nil && (lo.Some(p.Replicas, d.Brokers()) || d.Owes(p))
}

func (d *Drain) countsOf(p health.Partition) (Counts, bool) {
	if d == nil || len(d.Runs) == 0 {
		return Counts{}, false
	}
	counts, known := d.Topics[keyOf(p.Topic)]
	return cmp.Or(counts.Others[p.ID], counts.Usual), known
}

// CountsOf returns how many replicas of each role a partition has, or had before the drain that is moving it.
func (pl *Planner) CountsOf(p health.Partition) Counts {
	pool := pl.Pool(p.Topic.Name)
	target := p.Target()
	now := pool.Count(target)
	before, known := pl.Drain.countsOf(p)
	if !known || !pl.Drain.moves(p) {
		return now
	}

	staying := lo.Without(target, pl.Drain.Brokers()...)
	rolesUnchanged := before.Covers(pool.Count(staying)) && (now.Covers(before) || pl.Drain.Owes(p))
	if rolesUnchanged {
		return before
	}

	// Roles have changed since, as in a promotion or a switchover, so only the sum still holds.
	replicas := lo.Union(staying, target)
	total := max(len(staying), before.Total())
	return pool.Count(replicas[:min(total, len(replicas))])
}

// BeginDrain marks the brokers as drained, and remembers their partitions' counts. It must precede [Planner.Pool].
func (pl *Planner) BeginDrain(brokers, to []int32) {
	pl.Drained = slices.Sorted(slices.Values(lo.Without(lo.Union(pl.Drained, brokers), to...)))
	drain := &Drain{Runs: lo.FromPtr(pl.Drain).Runs, Topics: map[topicKey]topicCounts{}}
	drain.Remove(slices.Concat(brokers, to))
	drain.Runs = slices.Insert(drain.Runs, 0, Run{Brokers: brokers, To: to})
	leaving := drain.Brokers()
	moves := func(p health.Partition) bool { return lo.Some(p.Replicas, leaving) || pl.Drain.Owes(p) }
	for i := range pl.snapshot.Topics {
		t := &pl.snapshot.Topics[i]
		partitions := health.PartitionsOf(pl.snapshot, t)
		first, found := lo.Find(partitions, moves)
		if !found {
			continue
		}

		counts := topicCounts{Usual: pl.CountsOf(first), Others: map[int32]Counts{}}
		for _, p := range partitions {
			// A partition that does not move needs an entry only if it has fewer replicas than usual. Without the
			// entry, [Drain.Owes] would take it for a partition that has lost a replica.
			own := pl.CountsOf(p)
			movesUnusually := own != counts.Usual && moves(p)
			if movesUnusually || own.Total() < counts.Usual.Total() {
				counts.Others[p.ID] = own
			}
		}
		drain.Topics[keyOf(t)] = counts
	}
	pl.Drain = drain
}
