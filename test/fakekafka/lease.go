package fakekafka

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
)

// SetControllerClock puts the controllers' wall clocks ahead of the brokers', or behind them if it is negative.
func (c *Cluster) SetControllerClock(ahead time.Duration) {
	defer c.lock()()
	c.controllerClock = ahead
}

// describeMetadata is ObserverLeaseClock.describe.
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

// leaseExpired is rule 22. The lease of a leader that is cut off takes its time; without a quorum it ends at once.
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

// leaseTerms identifies what a broker must have applied for its lease to count (ObserverLeaseTerms).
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

// gossip lets the leader and the replicas that fetch from it confirm the terms to each other (ObserverGossip).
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

// forgetConfirmations is the restart of a broker, which loses its memory and gets a new broker epoch.
func (p *partition) forgetConfirmations(broker int32) {
	p.logs[broker].confirmed = nil
	for _, l := range p.logs {
		if l != nil {
			delete(l.confirmed, broker)
		}
	}
}

// describeFencing is ObserverFencing.describe. It returns "" if the broker has nothing to report.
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
