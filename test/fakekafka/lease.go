package fakekafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
)

// This file models the lease: an isolated leader stops accepting writes after observer.lease.ms (rule 22 in
// docs/maintain/patch.md).

// SetControllerClock sets how far the controllers' wall clocks are ahead of the brokers'. The value may be negative.
func (c *Cluster) SetControllerClock(ahead time.Duration) {
	defer c.lock()()
	c.controllerClock = ahead
}

// describeMetadata reports the age and the delay of a broker's metadata as observer.state entries, if any topic has a
// lease. It models ObserverLeaseClock.describe.
func (c *Cluster) describeMetadata(add func(name, value string)) {
	leased := false
	for p := range c.partitions() {
		leased = leased || p.topic.lease >= 0
	}
	if !leased {
		return
	}

	delay := -c.controllerClock
	age := max(0, delay)
	if !c.frozenAt.IsZero() {
		age += time.Since(c.frozenAt)
	}
	add("metadata.age.ms", fmt.Sprint(age.Milliseconds()))
	add("metadata.delay.ms", fmt.Sprint(delay.Milliseconds()))
}

// leaseExpired reports whether the partition's leader has lost its lease. If the leader is cut off from a working
// quorum, the lease expires after observer.lease.ms. If there is no quorum, the model expires it immediately. In both
// cases, the lease stays valid while all unfenced followers keep fetching.
func (c *Cluster) leaseExpired(p *partition) bool {
	switch {
	case p.topic.lease < 0 || c.rival || !c.hasSilentFollower(p):
		return false
	case c.hasQuorum():
		return -c.controllerClock > p.topic.lease
	case c.frozenAt.IsZero():
		return true
	}
	return min(time.Since(c.frozenAt), time.Since(p.silentSince)) >= p.topic.lease
}

func (c *Cluster) hasSilentFollower(p *partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool {
		return id != p.Leader && !c.fenced[id] && !c.fetching(p, id)
	})
}

// leaseTerms identifies a partition's lease setting and replica set. Other brokers can rely on a broker's lease only if
// that broker has applied the same terms. It models ObserverLeaseTerms.
type leaseTerms struct {
	changes int
	// replicas has one bit for each broker ID.
	replicas uint64
}

func (p *partition) leaseTerms() leaseTerms {
	terms := leaseTerms{changes: p.topic.leaseChanges}
	for _, id := range p.Replicas {
		terms.replicas |= 1 << id
	}
	return terms
}

// gossip records that the leader and all replicas that fetch from it have confirmed the current [leaseTerms] to each
// other. It models ObserverGossip.
func (c *Cluster) gossip(p *partition) {
	if p.topic.lease < 0 {
		return
	}

	members := lo.Filter(p.Replicas, func(id int32, _ int) bool {
		return (id == p.Leader || c.fetching(p, id)) && c.viewOf(id) == c
	})
	terms := p.leaseTerms()
	for _, id := range members {
		l := p.logs[id]
		if l.confirmed == nil {
			l.confirmed = map[int32]leaseTerms{}
		}
		for _, member := range members {
			l.confirmed[member] = terms
		}
	}
}

// forgetConfirmations discards the confirmations that a broker has sent or received. They become invalid when the
// broker restarts, because it loses its in-memory state and gets a new broker epoch.
func (p *partition) forgetConfirmations(broker int32) {
	p.logs[broker].confirmed = nil
	for _, l := range p.logs {
		if l != nil {
			delete(l.confirmed, broker)
		}
	}
}

// describeFencing returns a broker's observer.state.fencing entry for a partition, or "" if there is nothing to report.
// The entry contains the leader epoch, the milliseconds until the old leader's lease has expired, and the replicas that
// have not confirmed the lease terms. It models ObserverFencing.describe.
func (c *Cluster) describeFencing(p *partition, broker int32) string {
	l := p.logs[broker]
	if p.topic.lease < 0 || !c.online(p, broker) || l == nil {
		return ""
	}

	unconfirmed := lo.FilterMap(p.Replicas, func(id int32, _ int) (string, bool) {
		return strconv.Itoa(int(id)), id != broker && (c.fenced[broker] || l.confirmed[id] != p.leaseTerms())
	})
	remainingMs := int64(-1)
	if p.Leader == none {
		remainingMs = max(0, p.topic.lease+time.Millisecond-time.Since(l.leaderlessSince)).Milliseconds()
	} else if len(unconfirmed) == 0 {
		return ""
	}
	return fmt.Sprintf("%d:%d:%s", p.LeaderEpoch, remainingMs, strings.Join(unconfirmed, ","))
}
