package fakekafka

import (
	"math"
	"slices"
	"time"

	"github.com/samber/lo"
)

func (c *Cluster) replicateAll() {
	c.throttledAt = time.Time{}
	for p := range c.partitions() {
		c.replicate(p)
	}
}

// online reports whether a broker can access its log of the partition.
func (c *Cluster) online(p *partition, broker int32) bool {
	return broker != none && c.broker(broker).serving && !c.dirFailed(p, broker)
}

// replicate runs the leader and the followers of a partition until nothing changes.
func (c *Cluster) replicate(p *partition) {
	for {
		c.applyAssignment(p)
		if !c.online(p, p.Leader) {
			return
		}
		leader := p.logs[p.Leader]
		leader.assignEpoch(p.LeaderEpoch, leader.end)
		observers, promoteBelow := p.roles()
		for _, id := range p.Replicas {
			if l := p.logs[id]; l != nil {
				l.caughtUp = id == p.Leader || c.follow(p, id, slices.Contains(observers, id))
			}
		}
		c.advanceHighWatermark(p)
		before := p.Partition
		if isr := c.proposeISR(p, observers, promoteBelow); isr != nil && c.hasQuorum() {
			c.alterISR(p, isr)
		}
		if p.LeaderEpoch == before.LeaderEpoch && slices.Equal(p.ISR, before.ISR) {
			return
		}
	}
}

// applyAssignment creates and deletes logs. An offline broker does so when it returns.
func (c *Cluster) applyAssignment(p *partition) {
	for _, b := range c.brokers {
		switch {
		case !c.online(p, b.id):
		case !slices.Contains(p.Replicas, b.id):
			p.logs[b.id] = nil
		case p.logs[b.id] == nil:
			p.logs[b.id] = &log{stoppedIn: none}
		}
	}
}

// roles returns the observers (rule 3), and the ISR size below which they join (rule 5).
func (p *partition) roles() (observers []int32, promoteBelow int) {
	t := p.topic
	original := 0
	target := 0
	for _, id := range p.Replicas {
		listed := slices.Contains(t.listed, id)
		adding := slices.Contains(p.Adding, id)
		if listed && !adding {
			observers = append(observers, id)
		}
		if !listed && !adding {
			original++
		}
		if !listed && !slices.Contains(p.Removing, id) {
			target++
		}
	}
	full := min(original, target)
	switch {
	case target == 0:
		return nil, 0
	case full < t.minISR:
		return observers, math.MaxInt
	case t.promotion == "under-replicated":
		return observers, full
	case t.promotion == "under-min-isr":
		return observers, t.minISR
	}
	return observers, 0
}

// proposeISR returns the leader's next AlterPartition request (rules 4 to 6), or nil.
func (c *Cluster) proposeISR(p *partition, observers []int32, promoteBelow int) []int32 {
	for _, id := range p.Replicas {
		ready := !slices.Contains(p.ISR, id) && c.online(p, id) && p.logs[id].caughtUp
		admitted := !slices.Contains(observers, id) || len(p.ISR) < promoteBelow
		if ready && admitted {
			return append(slices.Clone(p.ISR), id)
		}
	}
	if slices.ContainsFunc(p.ISR, p.lags) {
		return slices.DeleteFunc(slices.Clone(p.ISR), p.lags)
	}
	surplus := lo.Filter(p.ISR, func(id int32, _ int) bool { return slices.Contains(observers, id) })
	if len(surplus) > 0 && len(p.ISR)-len(surplus) >= max(p.topic.minISR, promoteBelow) {
		return lo.Without(p.ISR, lo.Without(surplus, p.Leader)...)
	}
	return nil
}

func (p *partition) lags(broker int32) bool {
	l := p.logs[broker]
	return l == nil || l.end != p.logs[p.Leader].end || l.stoppedIn == p.LeaderEpoch
}

// underMinISR reports whether acks=all is rejected. Since 3.7 the minimum is capped at the replication factor.
func (c *Cluster) underMinISR(p *partition) bool {
	return len(p.ISR) < p.topic.minISR && (len(p.ISR) < len(p.Replicas) || c.spec.Release < "3.7")
}

func (c *Cluster) advanceHighWatermark(p *partition) {
	leader := p.logs[p.Leader]
	if !slices.ContainsFunc(p.ISR, p.lags) && (!c.underMinISR(p) || c.spec.Release < "3.7") {
		leader.highWatermark = leader.end
	}
	for _, id := range p.Replicas {
		l := p.logs[id]
		if c.fetching(p, id) {
			l.highWatermark = min(l.end, leader.highWatermark)
			l.advanceStart(min(leader.start, l.highWatermark))
		}
	}
}

func (c *Cluster) fetching(p *partition, broker int32) bool {
	return c.online(p, broker) && !c.broker(broker).paused && p.logs[broker].stoppedIn != p.LeaderEpoch
}

// follow is ReplicaFetcherThread, with the truncation guard (rule 14). It reports whether the replica has caught up.
func (c *Cluster) follow(p *partition, broker int32, observer bool) bool {
	if !c.fetching(p, broker) {
		return false
	}
	l := p.logs[broker]
	leader := p.logs[p.Leader]
	for {
		if l.end < leader.start {
			*l = log{start: leader.start, end: leader.start, highWatermark: leader.start, stoppedIn: none}
		}
		offset, diverged := truncationOffset(l, leader)
		if !diverged {
			break
		}
		_, epochEnd := leader.epochEnd(l.latestEpoch())
		committed := offset < l.highWatermark && len(l.batches) > 0
		compacted := p.topic.compact && epochEnd >= l.highWatermark
		if observer && committed && !compacted && !p.topic.unclean {
			l.stoppedIn = p.LeaderEpoch
			return false
		}
		l.truncate(offset)
	}
	for _, b := range leader.from(l.end) {
		if !l.caughtUp && !c.spendQuota(p, broker, len(b.raw)) {
			c.throttledAt = time.Now()
			return false
		}
		l.append(b)
	}
	return true
}

// truncationOffset is one round of AbstractFetcherThread.getOffsetTruncationState (KIP-279).
func truncationOffset(l, leader *log) (offset int64, diverged bool) {
	epoch, end := leader.epochEnd(l.latestEpoch())
	if epoch == none {
		return leader.end, leader.end < l.end
	}
	localEpoch, localEnd := l.epochEnd(epoch)
	if localEpoch != epoch {
		return localEnd, true
	}
	return min(localEnd, end), epoch < l.latestEpoch() || end < l.end
}
