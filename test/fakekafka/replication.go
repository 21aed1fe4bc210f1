package fakekafka

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/samber/lo"
)

func (c *Cluster) replicateAll() {
	c.throttledAt = time.Time{}
	c.holdEnds = time.Time{}
	for _, view := range c.views() {
		for p := range view.partitions() {
			view.replicate(p)
		}
	}
}

// online reports whether a broker can access its log of the partition.
func (c *Cluster) online(p *partition, broker int32) bool {
	return broker != none && c.broker(broker).serving && !c.dirFailed(p, broker)
}

// replicate runs the leader and the followers of a partition until nothing changes.
func (c *Cluster) replicate(p *partition) {
	c.changed = true
	for {
		c.applyMetadata(p)
		c.trackUnansweredFetches(p)
		if !c.online(p, p.Leader) || c.viewOf(p.Leader) != c {
			return
		}
		leader := p.logs[p.Leader]
		leader.refusal = nil
		leader.assignEpoch(p.LeaderEpoch, leader.end)
		observers, promoteBelow := c.roles(p)
		for _, id := range p.Replicas {
			if l := p.logs[id]; l != nil && c.knowsLeader(p, id) {
				l.caughtUp = id == p.Leader || c.follow(p, id, slices.Contains(observers, id))
			}
		}
		c.gossip(p)
		if c == c.current || !c.hasSilentFollower(p) {
			p.silentSince = time.Time{}
		} else if p.silentSince.IsZero() {
			p.silentSince = time.Now()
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

// applyMetadata creates and deletes logs to match the replica assignment. It skips offline brokers, which catch up when
// they return.
func (c *Cluster) applyMetadata(p *partition) {
	for _, b := range c.brokers {
		switch {
		case !c.online(p, b.id) || c.viewOf(b.id) != c:
		case !slices.Contains(p.Replicas, b.id):
			p.logs[b.id] = nil
		case p.logs[b.id] == nil:
			p.logs[b.id] = &log{stoppedIn: none, cleanSince: p.LeaderEpoch}
		case p.Leader != none:
			p.logs[b.id].leaderlessSince = time.Time{}
		default:
			l := p.logs[b.id]
			l.missedElection = true
			l.cleanSince = p.LeaderEpoch + 1
			l.leaderlessSince = cmp.Or(l.leaderlessSince, time.Now())
		}
	}
}

// trackUnansweredFetches records when the leader stopped answering each follower. The time is reset when the follower
// restarts or the leader epoch changes. It models Partition.leaderAnsweredMs in the patch.
func (c *Cluster) trackUnansweredFetches(p *partition) {
	for _, id := range p.Replicas {
		switch l := p.logs[id]; {
		case l == nil || c.viewOf(id) != c:
		case !c.online(p, id) || id == p.Leader || c.online(p, p.Leader) && c.fetching(p, id):
			l.unansweredSince = time.Time{}
		case l.unansweredSince.IsZero() || l.unansweredIn != p.LeaderEpoch:
			l.unansweredSince = time.Now()
			l.unansweredIn = p.LeaderEpoch
		}
	}
}

// HasReferredConsumers reports whether an observer has been redirecting consumers to the leader for at least d, because
// the leader is not answering the observer's fetches.
func (c *Cluster) HasReferredConsumers(topic string, partition, broker int32, d time.Duration) bool {
	defer c.lock()()
	l := c.partition(topic, partition).logs[broker]
	return l != nil && l.unansweredFor(lagTimeMax+d)
}

func (l *log) unansweredFor(d time.Duration) bool {
	return !l.unansweredSince.IsZero() && time.Since(l.unansweredSince) > d
}

// sendsConsumersToLeader reports whether the broker is an observer that redirects consumers to the leader, because it
// has diverged or cannot reach the leader (rule 13 in docs/maintain/patch.md).
func (c *Cluster) sendsConsumersToLeader(p *partition, broker int32) bool {
	if p.Leader == none || p.Leader == broker {
		return false
	}
	l := p.logs[broker]
	if !l.unansweredFor(lagTimeMax) && l.stoppedIn != p.LeaderEpoch {
		return false
	}
	observers, _ := c.roles(p)
	return slices.Contains(observers, broker)
}

// knowsLeader reports whether a broker's metadata contains the same leader and leader epoch as p.
func (c *Cluster) knowsLeader(p *partition, broker int32) bool {
	view := c.viewOf(broker)
	if view == c {
		return true
	}
	known := view.partition(p.topic.name, p.index)
	return known != nil && known.Leader == p.Leader && known.LeaderEpoch == p.LeaderEpoch
}

// roles returns the partition's observers, and the ISR size below which they are promoted into the ISR (rules 3 and 5
// in docs/maintain/patch.md).
func (c *Cluster) roles(p *partition) (observers []int32, promoteBelow int) {
	t := p.topic
	original := 0
	target := 0
	for _, id := range p.Replicas {
		listed := slices.Contains(t.observerList, id)
		adding := slices.Contains(p.Adding, id)
		if listed && !adding {
			observers = append(observers, id)
		}
		full := !listed && !(t.byRack && c.broker(id).unregistered)
		if full && !adding {
			original++
		}
		if full && !slices.Contains(p.Removing, id) {
			target++
		}
	}
	full := min(original, target)
	switch {
	case lo.Every(t.observerList, lo.Without(p.Replicas, p.Removing...)):
		return nil, 0
	case full < t.minISR || t.promotion == "always":
		return observers, math.MaxInt
	case t.promotion == "under-replicated":
		return observers, full
	case t.promotion == "under-min-isr":
		return observers, t.minISR
	}
	return observers, 0
}

// lagTimeMax is replica.lag.time.max.ms.
const lagTimeMax = 30 * time.Second

// proposeISR returns the ISR for the leader's next AlterPartition request, or nil if no request is needed. An observer
// that is the leader proposes the unchanged ISR, which makes the controller elect a full replica. proposeISR models
// ObserverIsr.
func (c *Cluster) proposeISR(p *partition, observers []int32, promoteBelow int) []int32 {
	fullInISR := lo.Without(p.ISR, observers...)
	standingIn := len(fullInISR) < promoteBelow
	for _, id := range p.Replicas {
		if slices.Contains(p.ISR, id) || c.fenced[id] || !c.online(p, id) || p.logs[id] == nil || !p.logs[id].caughtUp {
			continue
		}
		observer := slices.Contains(observers, id)
		if !observer && standingIn && promoteBelow != math.MaxInt {
			p.held = observers
			p.heldBy = p.Leader
			p.heldUntil = time.Now().Add(lagTimeMax)
		}
		if !observer || len(p.ISR) < promoteBelow || standingIn && c.restoresRack(p, id) {
			return append(slices.Clone(p.ISR), id)
		}
	}
	if slices.ContainsFunc(p.ISR, p.lags) {
		return slices.DeleteFunc(slices.Clone(p.ISR), p.lags)
	}
	surplus := lo.Without(lo.Intersect(p.ISR, observers), p.Leader)
	if len(surplus) > 0 && len(fullInISR) >= max(p.topic.minISR, promoteBelow) && !c.holds(p, observers) {
		return lo.Without(p.ISR, surplus...)
	}
	if slices.Contains(observers, p.Leader) && !lo.Every(p.topic.observerList, p.ISR) {
		return p.ISR
	}
	return nil
}

// restoresRack reports whether the observer's rack has a full replica, but no member of the ISR. Only the full profile
// promotes an observer for that reason.
func (c *Cluster) restoresRack(p *partition, observer int32) bool {
	if slices.Contains(c.spec.Minimal, p.Leader) {
		return false
	}
	rack := c.broker(observer).rack
	inRack := func(id int32) bool { return rack != "" && !c.broker(id).unregistered && c.broker(id).rack == rack }
	full := lo.Without(p.Replicas, slices.Concat(p.topic.observerList, p.Adding)...)
	return slices.ContainsFunc(full, inRack) && !slices.ContainsFunc(p.ISR, inRack)
}

// holds reports whether the leader is still delaying the removal of promoted observers from the ISR (rule 6 in
// docs/maintain/patch.md). If it is, holds sets a timer for the end of the delay.
func (c *Cluster) holds(p *partition, observers []int32) bool {
	if p.heldBy != p.Leader || !slices.Equal(p.held, observers) || time.Now().After(p.heldUntil) {
		return false
	}
	if c.holdEnds.IsZero() || p.heldUntil.Before(c.holdEnds) {
		c.holdEnds = p.heldUntil
	}
	return true
}

// remoteCopies returns the replicas that count as copies in another site. At least one of them must be within
// observer.max.lag.ms.
func (c *Cluster) remoteCopies(p *partition, observers []int32) []int32 {
	rackOf := func(id int32, _ int) string {
		if b := c.broker(id); b.rack != "" && !b.unregistered {
			return b.rack
		}
		return fmt.Sprint("only broker ", id)
	}
	awayFrom := func(brokers, candidates []int32) []int32 {
		racks := lo.Map(brokers, rackOf)
		return lo.Reject(candidates, func(id int32, i int) bool { return slices.Contains(racks, rackOf(id, i)) })
	}

	full := lo.Without(p.Replicas, p.topic.observerList...)
	outside := awayFrom([]int32{p.Leader}, p.Replicas)
	besideObservers := lo.Without(outside, awayFrom(observers, outside)...)
	for _, candidates := range [][]int32{awayFrom(full, observers), besideObservers, outside} {
		if len(candidates) > 0 {
			return candidates
		}
	}
	return observers
}

// rejectionReason returns the name of the setting that makes the leader reject acks=all writes, or "" if there is none.
// It models ObserverWriteGate.
func (c *Cluster) rejectionReason(p *partition) string {
	if c.leaseExpired(p) {
		return leaseKey
	}
	if !p.topic.hasLagLimit {
		return ""
	}
	observers, _ := c.roles(p)
	caughtUp := func(id int32) bool { return id == p.Leader || c.fetching(p, id) && p.logs[id].caughtUp }
	if len(observers) > 0 && !slices.ContainsFunc(c.remoteCopies(p, observers), caughtUp) {
		return maxLagKey
	}
	return ""
}

func (p *partition) lags(broker int32) bool {
	l := p.logs[broker]
	return l == nil || l.end != p.logs[p.Leader].end || l.stoppedIn == p.LeaderEpoch || l.refusal != nil
}

// underMinISR reports whether acks=all is rejected. Since 3.7 the minimum is capped at the replication factor.
func (c *Cluster) underMinISR(p *partition) bool {
	return len(p.ISR) < p.topic.minISR && (len(p.ISR) < len(p.Replicas) || c.spec.Version < "3.7")
}

func (c *Cluster) advanceHighWatermark(p *partition) {
	leader := p.logs[p.Leader]
	awaited := func(id int32) bool { return p.lags(id) || !c.knowsLeader(p, id) }
	if !slices.ContainsFunc(p.ISR, awaited) && (!c.underMinISR(p) || c.spec.Version < "3.7") && !c.leaseExpired(p) {
		leader.highWatermark, leader.committed = leader.end, leader.end
	}
	for _, id := range p.Replicas {
		l := p.logs[id]
		if c.fetching(p, id) {
			l.highWatermark = min(l.end, leader.highWatermark)
			l.committed = max(l.committed, l.highWatermark)
			l.advanceStart(min(leader.start, l.highWatermark))
		}
	}
}

func (c *Cluster) fetching(p *partition, broker int32) bool {
	return c.reachesLeader(p, broker) && p.logs[broker].refusal == nil
}

// reachesLeader reports whether a replica's fetcher runs. It may only compare epochs; see refusal.go.
func (c *Cluster) reachesLeader(p *partition, broker int32) bool {
	b := c.broker(broker)
	l := p.logs[broker]
	if !c.online(p, broker) || l == nil || b.paused || slices.Contains(b.pausedOn, p.topic.name) {
		return false
	}
	return l.stoppedIn != p.LeaderEpoch && c.reaches(broker, p.Leader) && c.knowsLeader(p, broker)
}

// follow makes a follower truncate if necessary and then fetch from the leader, and reports whether it has caught up.
// It models ReplicaFetcherThread and the patch's truncation guard (see truncation.go).
func (c *Cluster) follow(p *partition, broker int32, observer bool) bool {
	c.retrySave(p, broker)
	c.applyApproval(p, broker)
	if !c.reachesLeader(p, broker) || slices.Contains(c.spec.Minimal, broker) && !c.mayFollow(p, broker) {
		return false
	}
	l := p.logs[broker]
	leader := p.logs[p.Leader]
	if !c.truncateTail(p, broker, observer) {
		return false
	}
	l.missedElection = false
	l.guardedForObserver = false
	for _, b := range leader.from(l.end) {
		if !l.caughtUp && !c.spendQuota(p, broker, len(b.raw)) {
			c.throttledAt = time.Now()
			return false
		}
		l.maybeRoll(b, p.topic.segmentMs)
		l.append(b)
	}
	return true
}

// truncateTail removes the follower's records that the leader lacks. It returns false if the truncation guard stops the
// replica instead.
func (c *Cluster) truncateTail(p *partition, broker int32, observer bool) bool {
	l := p.logs[broker]
	leader := p.logs[p.Leader]
	defaults := c.viewOf(broker).defaults
	recovering := lo.HasKey(defaults, "observer.note.recovery.0") || lo.HasKey(defaults, "observer.note.quorum-recovered")
	for {
		epoch, epochEnd := leader.epochEnd(l.latestEpoch())
		lostFrom := int64(math.MaxInt64)
		if l.missedElection { // parsing the list of failovers on every fetch would be slow
			lostFrom = c.viewOf(broker).lostFrom(p, l.latestEpoch())
		}
		hasLostRecords := epochEnd != none && lostFrom < l.end && !c.viewOf(broker).refutesNote(p, leader, l.latestEpoch())
		hasUnknownEpoch := lostFrom != math.MaxInt64 && epoch != none && epoch < l.latestEpoch()
		if l.end < leader.start && !hasLostRecords && !hasUnknownEpoch {
			*l = log{start: leader.start, end: leader.start, highWatermark: leader.start, stoppedIn: none}
		}
		offset, diverged := truncationOffset(l, leader)
		if !diverged && !hasLostRecords {
			return true
		}
		if hasLostRecords {
			offset = min(offset, c.viewOf(broker).lostFrom(p, epoch))
		}

		if slices.Contains(c.spec.Minimal, broker) {
			l.truncate(offset)
			continue
		}
		committed := offset < l.highWatermark && len(l.batches) > 0
		compacted := p.topic.compact && epochEnd >= l.highWatermark
		observers, _ := c.viewOf(broker).roles(p)
		l.guardedForObserver = lo.Some(p.ISR, observers) || l.guardedForObserver && l.stoppedIn != none
		isGuarded := observer || l.guardedForObserver
		losesCommitted := committed && !compacted && !p.topic.unclean
		// Brokers do not report the files of uncommitted records, so the model does not write them.
		_, lineageStart := l.epochEnd(p.lineageEpoch)
		uncommitted := lineageStart != none && lineageStart <= offset && l.latestEpoch() < p.LeaderEpoch
		routine := !l.missedElection && !p.topic.unclean || uncommitted && !recovering
		awaitsSalvage := lostFrom < l.end && len(l.from(offset)) > 0
		awaitsElection := len(l.from(offset)) > 0 && c.viewOf(broker).awaitsElection(p, l.latestEpoch(), offset)
		stops := awaitsElection || observer && awaitsSalvage || isGuarded && losesCommitted && (observer || !recovering)
		if stops {
			offset = min(offset, divergenceOffset(l, leader))
		}
		if observer && awaitsSalvage {
			l.highWatermark = max(l.start, min(l.highWatermark, offset)) // protects the diverged records from retention
		}
		saves := p.topic.configured && (stops || committed || (observer || recovering) && !routine)
		mustSave := recovering || len(observers) > 0
		safe := !saves || c.save(p, broker, offset) || !mustSave
		if stops || !safe {
			l.stop(p, offset, safe)
			l.onlyAwaitsSave = !stops
			return false
		}
		l.truncate(offset)
	}
}

// truncationOffset returns the offset to which a follower truncates next, and whether its log has diverged from the
// leader's. It models one round of AbstractFetcherThread.getOffsetTruncationState (KIP-279).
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
