package fakekafka

import (
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
)

// hasQuorum reports whether c is the controllers' view of the metadata and there is an active controller. Otherwise the
// metadata in c cannot change.
func (c *Cluster) hasQuorum() bool { return c == c.current && c.activeController() != none }

// activeController returns the first running voter that a majority can fetch from, or none.
func (s *sharedState) activeController() int32 {
	for _, leader := range s.spec.Controllers {
		follows := func(id int32) bool { return s.nodes[id].running && s.reaches(id, leader) && s.reaches(leader, id) }
		if s.nodes[leader].running && 2*lo.CountBy(s.spec.Controllers, follows) > len(s.spec.Controllers) {
			return leader
		}
	}
	return none
}

// reconcile expires sessions and registers started brokers. Without a quorum the metadata is frozen.
func (c *Cluster) reconcile() {
	c.freezeDisconnected()
	c.quorate = c.hasQuorum()
	if c.quorate {
		c.thawConnected()
		for _, b := range c.brokers {
			if (!b.serving || b.stale != nil) && !c.fenced[b.id] {
				c.fence(b)
			}
		}
		for _, b := range c.brokers {
			switch {
			case !b.running || b.stale != nil:
			case !b.serving:
				c.register(b)
			case c.fenced[b.id]:
				c.unfence(b)
			}
		}
		for _, t := range c.topics {
			c.resolveSettings(t) // the files of other nodes may decide now
		}
	}
	c.replicateAll()
}

func (c *Cluster) fence(b *node) {
	c.fenced[b.id] = true
	for p := range c.partitions() {
		c.removeFromISR(p, b.id)
	}
}

func (c *Cluster) removeFromISR(p *partition, broker int32) {
	if slices.Contains(p.ISR, broker) {
		c.alterISR(p, lo.Without(p.ISR, broker))
	}
}

// register handles the registration of a restarted broker, and unfences it. It models
// ReplicationControlManager.handleBrokerShutdown, followed by handleBrokerUnfenced.
func (c *Cluster) register(b *node) {
	b.serving = true
	if b.unregistered {
		b.unregistered = false
		c.applyConfigs()
	}
	for p := range c.partitions() {
		if l := p.logs[b.id]; l != nil {
			l.stoppedIn = none
			p.forgetConfirmations(b.id)
			l.truncate(l.end) // LogLoader drops the epochs without records
		}
		if b.crashed {
			p.ELR = lo.Without(p.ELR, b.id)
		}
	}
	c.unfence(b)
}

func (c *Cluster) unfence(b *node) {
	c.fenced[b.id] = false
	for p := range c.partitions() {
		if l := p.logs[b.id]; l != nil {
			l.missedElection = true
			l.cleanSince = p.LeaderEpoch + 1
			l.caughtUp = false
			l.confirmed = nil // a leader may still consider this broker fenced
		}
		if p.Leader == none {
			c.alterISR(p, p.ISR)
		}
	}
}

// election is a type of leader election, like PartitionChangeBuilder.Election.
type election int

const (
	onlineElection election = iota
	preferredElection
	uncleanElection
)

func (t *topic) defaultElection() election {
	if t.unclean {
		return uncleanElection
	}
	return onlineElection
}

func (c *Cluster) alterISR(p *partition, isr []int32) {
	next := p.Partition
	next.ISR = isr
	c.commit(p, next, p.topic.defaultElection())
}

// commit applies the proposed state next to a partition. It completes a reassignment if possible, updates the ELR, and
// elects a leader. It models PartitionChangeBuilder.build.
func (c *Cluster) commit(p *partition, next Partition, kind election) {
	minISR := min(p.topic.minISR, len(p.topic.partitions[0].Replicas)) // as in Kafka's getTopicEffectiveMinIsr
	c.completeReassignment(p.topic, &next, minISR)
	next.ELR = nil
	if c.spec.ELR && len(next.ISR) < minISR {
		next.ELR = lo.Filter(lo.Without(slices.Concat(p.ELR, p.ISR), next.ISR...), func(id int32, _ int) bool {
			return slices.Contains(next.Replicas, id) || !p.topic.configured // rule 19 in docs/maintain/patch.md
		})
	}
	leader, unclean := c.chooseLeader(p, next, kind)
	next.Leader = leader
	switch {
	case unclean:
		for _, l := range p.logs {
			if l != nil {
				l.cleanSince = p.LeaderEpoch + 1
			}
		}
		next.ISR = []int32{leader}
		next.ELR = nil
	case slices.Contains(next.ELR, leader):
		next.ISR = []int32{leader}
		next.ELR = lo.Without(next.ELR, leader)
	case len(next.ISR) == 0 && !c.spec.ELR:
		next.ISR = p.ISR
	}
	if leader != none {
		next.LastKnownLeader = none
	} else if len(next.ISR) == 0 && len(p.ISR) > 0 {
		next.LastKnownLeader = p.Leader
	}
	replicaRemoved := !lo.Every(next.Replicas, p.Replicas)
	if leader != p.Leader || replicaRemoved {
		next.LeaderEpoch++
	}
	if unclean || p.Leader == none {
		p.lineageEpoch = next.LeaderEpoch
	}
	p.Partition = next
}

// completeReassignment finishes the reassignment in next if all required replicas are in the ISR. It models
// PartitionReassignmentReplicas.maybeCompleteReassignment, which the patch changes so that it normally does not wait
// for observers (rule 4 in docs/maintain/patch.md).
func (c *Cluster) completeReassignment(t *topic, next *Partition, minISR int) {
	if !next.reassigning() {
		return
	}
	replicas := lo.Without(next.Replicas, next.Removing...)
	isr := lo.Without(next.ISR, next.Removing...)
	awaited := replicas
	if c.spec.Version < "3.8" {
		awaited = next.Adding
	} else if full := lo.Without(replicas, t.observerList...); len(full) >= minISR {
		awaited = append(full, lo.Without(next.Adding, next.Removing...)...)
	}
	if len(isr) > 0 && lo.Every(isr, awaited) {
		next.Replicas = replicas
		next.ISR = isr
		next.Adding = nil
		next.Removing = nil
	}
}

func (p *Partition) reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// chooseLeader returns the partition's next leader, and whether the election is unclean. It models
// PartitionChangeBuilder.electLeader, which the patch changes to prefer full replicas to observers (rules 7 to 9 in
// docs/maintain/patch.md).
func (c *Cluster) chooseLeader(p *partition, next Partition, kind election) (leader int32, unclean bool) {
	acceptable := func(id int32) bool { return c.acceptable(p, id) }
	members := next.ISR
	if len(members) == 0 {
		members = next.ELR
	}
	valid := p.topic.fullReplicasOrAll(lo.Filter(next.Replicas, func(id int32, _ int) bool {
		return slices.Contains(members, id) && acceptable(id)
	}))
	full := p.topic.fullReplicasOrAll(next.Replicas)
	switch {
	case kind == preferredElection && slices.Contains(valid, full[0]):
		return full[0], false
	case slices.Contains(valid, p.Leader):
		return p.Leader, false
	case len(valid) > 0:
		return valid[0], false
	case len(members) == 0 && slices.Contains(next.Replicas, p.LastKnownLeader) && acceptable(p.LastKnownLeader):
		return p.LastKnownLeader, true
	case kind == uncleanElection && slices.ContainsFunc(full, acceptable):
		return full[slices.IndexFunc(full, acceptable)], true
	}
	return none, false
}

// acceptable reports whether the controller considers a replica online. It models LeaderAcceptor.
func (c *Cluster) acceptable(p *partition, broker int32) bool {
	return !c.fenced[broker] && !c.dirFailed(p, broker)
}

// elect handles an ElectLeaders request for one partition. It models ReplicationControlManager.electLeader.
func (c *Cluster) elect(p *partition, kind election) *kerr.Error {
	if p == nil {
		return kerr.UnknownTopicOrPartition
	}
	before := p.Leader
	preferred := p.topic.fullReplicasOrAll(p.Replicas)[0]
	if before == preferred || kind == uncleanElection && before != none {
		return kerr.ElectionNotNeeded
	}
	c.commit(p, p.Partition, kind)
	defer c.replicate(p)
	switch {
	case p.Leader != before:
		return nil
	case kind == preferredElection:
		return kerr.PreferredLeaderNotAvailable
	}
	return kerr.EligibleLeadersNotAvailable
}

// Reassign submits a reassignment as kafka-reassign-partitions does; without replicas, it cancels one. The error is a
// [kerr.Error].
func (c *Cluster) Reassign(topic string, partition int32, replicas ...int32) error {
	defer c.lock()()
	return asError(c.reassign(c.partition(topic, partition), replicas))
}

// reassign starts a reassignment, or cancels the current one if target is nil. It models
// ReplicationControlManager.changePartitionReassignment. Like Kafka, it keeps the Adding or Removing list of an ongoing
// reassignment if the new reassignment's list is empty.
func (c *Cluster) reassign(p *partition, target []int32) *kerr.Error {
	valid := len(target) > 0 && len(lo.Uniq(target)) == len(target) && lo.EveryBy(target, c.isRegistered)
	switch {
	case p == nil:
		return kerr.UnknownTopicOrPartition
	case target == nil:
		return c.cancelReassignment(p)
	case !valid:
		return kerr.InvalidReplicaAssignment
	}
	next := p.Partition
	removing := slices.Sorted(slices.Values(lo.Without(p.Replicas, target...)))
	next.Replicas = slices.Concat(target, removing)
	if len(removing) > 0 {
		next.Removing = removing
	}
	if adding := lo.Without(target, p.Replicas...); len(adding) > 0 {
		next.Adding = slices.Sorted(slices.Values(adding))
	}
	next.Adding = lo.Without(next.Adding, p.topic.addedImmediately(p.Replicas, target)...)
	c.commit(p, next, onlineElection)
	c.replicate(p)
	return nil
}

func (c *Cluster) isRegistered(id int32) bool { return c.isBroker(id) && !c.broker(id).unregistered }

// addedImmediately returns the new observers that a reassignment adds without waiting for them to catch up (rule 20 in
// docs/maintain/patch.md). It models ObserverRoles.observersAddedAtOnce.
func (s *settings) addedImmediately(current, target []int32) []int32 {
	firstWithLagLimit := s.hasLagLimit && !lo.Some(current, s.observerList)
	if !lo.Every(target, current) || lo.Every(s.observerList, target) || firstWithLagLimit {
		return nil
	}
	return lo.Intersect(lo.Without(target, current...), s.observerList)
}

// cancelReassignment restores the replicas that a partition had before its reassignment. It models
// ReplicationControlManager.cancelPartitionReassignment.
func (c *Cluster) cancelReassignment(p *partition) *kerr.Error {
	if !p.reassigning() {
		return kerr.NoReassignmentInProgress
	}
	next := p.Partition
	next.Replicas = lo.Without(p.Replicas, p.Adding...)
	next.ISR = lo.Without(p.ISR, p.Adding...)
	next.Adding = nil
	next.Removing = nil
	if len(next.ISR) == 0 {
		if !p.topic.unclean {
			return kerr.InvalidReplicaAssignment
		}
		next.ISR = p.topic.fullReplicasOrAll(next.Replicas)[:1]
	}
	c.commit(p, next, p.topic.defaultElection())
	c.replicate(p)
	return nil
}
