package layout

import (
	"cmp"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Drain is the stored state of the unfinished drain commands, which move all replicas off some brokers. It records how
// many replicas each partition had before the drains began. These counts cannot be derived from a partition during its
// move: it has both the old and the new replica, or neither if the old replica was a lost observer. All methods accept
// a nil receiver.
type Drain struct {
	// Runs are the unfinished drain commands, the latest first. No two have a broker in common.
	Runs []Run `json:"runs"`
	// Topics maps each topic that is being moved to its original replica counts.
	Topics map[topicKey]topicCounts `json:"topics"`
}

// Run contains the arguments of one drain command, which are needed to resume it.
type Run struct {
	Brokers []int32 `json:"brokers"`
	To      []int32 `json:"to,omitempty"`
}

// topicCounts stores the replica counts of a topic's partitions. Usual applies to every partition that is not in
// Others.
type topicCounts struct {
	Usual Counts `json:"usual"`
	// Others contains the counts that differ from Usual, by partition number.
	Others map[int32]Counts `json:"others,omitempty"`
}

// Brokers returns the brokers that are being drained.
func (d *Drain) Brokers() []int32 {
	return lo.FlatMap(lo.FromPtr(d).Runs, func(r Run, _ int) []int32 { return r.Brokers })
}

// Remove removes the brokers from the runs.
//
// If [Run.Brokers] and [Run.To] have the same length, they form pairs: To[i] inherits the role of Brokers[i]. To keep
// these pairs aligned, Remove also removes the matching entries of To. If the lengths differ, Remove clears To in the
// affected run. Otherwise, the lengths could become equal, and the two lists would be mistaken for pairs.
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

// IsShort reports whether the partition has fewer replicas than before the drain.
func (d *Drain) IsShort(p health.Partition) bool {
	counts, known := d.countsOf(p)
	return known && len(p.Target()) < counts.Total()
}

// moves reports whether the drain still has to move or add a replica of the partition.
func (d *Drain) moves(p health.Partition) bool {
	return d != nil && (lo.Some(p.Replicas, d.Brokers()) || d.IsShort(p))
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
	rolesUnchanged := before.Covers(pool.Count(staying)) && (now.Covers(before) || pl.Drain.IsShort(p))
	if rolesUnchanged {
		return before
	}

	// A promotion or switchover has changed the roles since the drain began, so only the total count is still valid.
	replicas := lo.Union(staying, target)
	total := max(len(staying), before.Total())
	return pool.Count(replicas[:min(total, len(replicas))])
}

// BeginDrain marks the brokers as drained, and records the replica counts of their partitions. It must be called before
// [Planner.Pool].
func (pl *Planner) BeginDrain(brokers, to []int32) {
	pl.Drained = slices.Sorted(slices.Values(lo.Without(lo.Union(pl.Drained, brokers), to...)))
	drain := &Drain{Runs: lo.FromPtr(pl.Drain).Runs, Topics: map[topicKey]topicCounts{}}
	drain.Remove(slices.Concat(brokers, to))
	drain.Runs = slices.Insert(drain.Runs, 0, Run{Brokers: brokers, To: to})
	leaving := drain.Brokers()
	moves := func(p health.Partition) bool { return lo.Some(p.Replicas, leaving) || pl.Drain.IsShort(p) }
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
			// entry, [Drain.IsShort] would take it for a partition that has lost a replica.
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
