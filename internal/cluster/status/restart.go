package status

import (
	"fmt"
	"maps"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// RestartCheck tells whether a node can be restarted now. Its JSON encoding is the output of
// 'status --can-restart -o json'.
type RestartCheck struct {
	Node int32 `json:"node"`
	// Safe reports that there are no Blockers.
	Safe     bool     `json:"safe"`
	Blockers []string `json:"blockers"`
	// Risks are costs of the restart that no amount of waiting avoids.
	Risks []string `json:"risks"`
}

// CanRestart is the gate of a rolling restart: without the broker or controller, every partition must keep its leader
// and min.insync.replicas, a bounded RPO an observer, and the quorum must hold; and all other nodes must have
// recovered. The snapshot must come from [kafka.Client.Inspect]. An unknown node is an
// [errkind.Invalid] error.
func CanRestart(s *kafka.Snapshot, node int32) (*RestartCheck, error) {
	rb := newBuilder(s, Options{})
	voter := slices.ContainsFunc(rb.Quorum.Controllers, func(c Controller) bool { return c.ID == node })
	if rb.byID[node] == nil && !voter && !s.NoController {
		return nil, errkind.Invalid.Errorf("there is no broker or controller %d; the cluster has %s", node,
			textutil.Brokers(slices.Sorted(maps.Keys(rb.byID))))
	}
	c := &RestartCheck{Node: node, Blockers: []string{}, Risks: []string{}}
	for _, missing := range s.Missing {
		c.block("unknown: %s", missing)
	}
	if rb.Partitions == 0 {
		c.block("There are no topics, or this user may not describe them.")
	}
	switch {
	case health.QuorumSurvives(s, []int32{node}):
	case s.Quorum == nil:
		c.block("The controller quorum is %s.", rb.Quorum.State)
	default:
		c.block("The controller quorum would be lost.")
	}
	if rb.Refused.Lease > 0 {
		c.block("The leaders of %s have lost their lease.", textutil.JoinFirst(rb.gates.withoutLease))
	}
	c.checkOtherNodes(rb)
	if s.Broker(node).Alive {
		c.checkPartitions(s)
	}
	c.Safe = len(c.Blockers) == 0
	return c, nil
}

func (c *RestartCheck) block(format string, args ...any) {
	c.Blockers = append(c.Blockers, fmt.Sprintf(format, args...))
}

// checkOtherNodes requires that whichever node was restarted before has caught up.
func (c *RestartCheck) checkOtherNodes(rb *builder) {
	brokers := rb.s.BrokersWhere(func(b kafka.Broker) bool {
		return b.ID != c.Node && unavailable(b) && rb.byID[b.ID].Replicas > 0
	})
	if len(brokers) > 0 {
		c.block("%s unavailable.", subject("Broker", brokers, "is", "are"))
	}
	if down := rb.Quorum.where(func(v Controller) bool { return v.ID != c.Node && !v.Alive }); len(down) > 0 {
		c.block("%s offline.", subject("Controller", down, "is", "are"))
	}
	for _, f := range rb.faults {
		unrecovered := f.broker != c.Node && !f.adding
		if unrecovered || f.condition == health.Diverged {
			c.block("%s", f)
		}
	}
}

// checkPartitions does not count on automatic promotion, because writes fail until an observer has joined, nor on
// an observer that may leave the ISR before the node stops.
func (c *RestartCheck) checkPartitions(s *kafka.Snapshot) {
	blocked := map[string][]string{} // by the format of the message
	var unprotected []string
	for p := range health.Partitions(s) {
		if !slices.Contains(p.Replicas, c.Node) {
			continue
		}
		other := func(id int32) bool { return id != c.Node && p.IsObserver(id) }
		if p.IsObserver(c.Node) && !slices.ContainsFunc(p.Replicas, other) {
			unprotected = append(unprotected, p.Name())
		}
		var format string
		isr := p.LastingISR()
		switch {
		case !p.HasLeader():
			format = "There is no leader for %s."
		case p.BoundRestsOn(c.Node):
			format = "Writes would fail on %s: no other observer satisfies observer.max.lag.ms. Add one, or lift the " +
				"bound meanwhile with " + operate.LiftMaxLag(p).String() + "."
		case !slices.Contains(isr, c.Node) || len(isr) > p.MinISR():
			continue
		case len(p.ISR) == 1:
			format = "It is the only in-sync replica of %s."
		case p.HasNoSpareReplica():
			format = "Writes would fail on %s: there is no spare full replica. " +
				advice.Step{Kind: advice.Protect}.String() + " adds one."
		default:
			format = "Writes would fail on %s: the ISR would be below min.insync.replicas."
		}
		blocked[format] = append(blocked[format], p.Name())
	}
	for _, format := range slices.Sorted(maps.Keys(blocked)) {
		c.block(format, textutil.JoinFirst(blocked[format]))
	}
	if len(unprotected) > 0 {
		c.Risks = append(c.Risks,
			fmt.Sprintf("It is the only observer of %s: protection pauses until it is back.", textutil.JoinFirst(unprotected)))
	}
}
