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
	// Remedies remove the blockers that waiting does not.
	Remedies []advice.Step `json:"remedies"`
}

// CanRestart checks whether a rolling restart may stop a broker or controller now. Without that node, every partition
// must keep its leader and min.insync.replicas, every RPO bound must keep a remote copy, and the quorum must keep its
// majority. All other nodes must be online and caught up.
//
// An intentionally unprotected topic does not block the restart if it has too few replicas to survive any restart. The
// snapshot must come from [kafka.Client.Inspect]. An unknown node is an [errkind.Invalid] error.
func CanRestart(s *kafka.Snapshot, node int32, o Options) (*RestartCheck, error) {
	rb := newBuilder(s, o)
	voter := slices.ContainsFunc(rb.Quorum.Controllers, func(c Controller) bool { return c.ID == node })
	if rb.byID[node] == nil && !voter && !s.NoController {
		return nil, errkind.Invalid.Errorf("there is no broker or controller %d; the cluster has %s", node,
			textutil.Brokers(slices.Sorted(maps.Keys(rb.byID))))
	}

	c := &RestartCheck{Node: node, Blockers: []string{}, Risks: []string{}, Remedies: []advice.Step{}}
	if err := operate.CheckFullPatch(s); err != nil {
		c.block("unknown: %v", err)
		return c, nil
	}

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

	c.checkClocks(s)
	c.checkOtherNodes(rb)
	if s.Broker(node).Alive {
		c.checkPartitions(rb)
	}

	c.Safe = len(c.Blockers) == 0
	return c, nil
}

func (c *RestartCheck) block(format string, args ...any) {
	c.Blockers = append(c.Blockers, fmt.Sprintf(format, args...))
}

// checkClocks blocks the restart of a broker while leases rest on the followers alone. Clients would be turned away
// after each change of leader, and from the broker's return until it has fetched.
func (c *RestartCheck) checkClocks(s *kafka.Snapshot) {
	clocks := health.ClocksOf(s)
	if len(clocks.Behind.Brokers) > 0 && s.Broker(c.Node).Alive {
		c.Blockers = append(c.Blockers, clocks.Warnings()...)
		return
	}
	c.Risks = append(c.Risks, clocks.Warnings()...)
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
	if len(rb.unfetched) > 0 && !slices.Equal(rb.unfetched, []int32{c.Node}) {
		c.block("No replica fetches from %s.", textutil.Brokers(rb.unfetched))
	}

	for _, f := range rb.faults {
		unrecovered := f.broker != c.Node && !f.adding
		if unrecovered || f.condition == health.Diverged {
			c.block("%s", f)
		}
	}
}

// checkPartitions blocks the restart if a partition would stop accepting writes. It does not count on automatic
// promotion, because writes fail until an observer has joined. Nor does it count on an observer that may leave the ISR
// before the node stops.
func (c *RestartCheck) checkPartitions(rb *builder) {
	blocked := map[string][]string{} // by the format of the message
	var unprotected, sacrificed []string
	for p := range health.Partitions(rb.s) {
		if !slices.Contains(p.Replicas, c.Node) {
			continue
		}

		other := func(id int32) bool { return id != c.Node && p.IsObserver(id) }
		if p.IsObserver(c.Node) && !slices.ContainsFunc(p.Replicas, other) {
			unprotected = append(unprotected, p.Name())
		}

		var format string
		isr := p.LastingISR()
		tooFewReplicas := len(p.Replicas) <= p.MinISR()
		switch {
		case tooFewReplicas && rb.exempt(p):
			sacrificed = append(sacrificed, p.Name())
			continue
		case !p.HasLeader():
			format = "There is no leader for %s."
		case p.BoundRestsOn(c.Node):
			format = "Writes would fail on %s: no other remote copy satisfies observer.max.lag.ms. Add one, or lift the " +
				"bound meanwhile with " + c.remedy(operate.LiftMaxLag(p)) + "."
		case !slices.Contains(isr, c.Node) || len(isr) > p.MinISR():
			continue
		case tooFewReplicas:
			format = "Writes would fail on %s: no replica is spare. Add one, or accept that with --ignore-topic."
		case p.HasNoSpareReplica():
			format = "Writes would fail on %s: there is no spare full replica. " + c.remedyNoSpare(rb, p)
		case len(p.ISR) == 1:
			format = "It is the only in-sync replica of %s."
		default:
			format = "Writes would fail on %s: the ISR would be below min.insync.replicas."
		}
		blocked[format] = append(blocked[format], p.Name())
	}

	for _, format := range slices.Sorted(maps.Keys(blocked)) {
		c.block(format, textutil.JoinFirst(blocked[format]))
	}

	if len(sacrificed) > 0 {
		c.Risks = append(c.Risks, fmt.Sprintf("Writes stop on %s until it is back: intentionally unprotected, "+
			"and without a spare replica.", textutil.JoinFirst(sacrificed)))
	}
	if len(unprotected) > 0 {
		c.Risks = append(c.Risks,
			fmt.Sprintf("It is the only observer of %s: protection pauses until it is back.", textutil.JoinFirst(unprotected)))
	}
}

// remedyNoSpare returns the sentence that says how the partition gets through a restart.
func (c *RestartCheck) remedyNoSpare(rb *builder, p health.Partition) string {
	if rb.canAddSpareTo(p) {
		return c.remedy(advice.Step{Kind: advice.Protect, Targets: rb.topicsToProtect()}) + " adds one."
	}

	var overriding []string
	if rb.s.Observers.Sets(p.Topic.Name, kafka.SettingPromotion) {
		overriding = []string{p.Topic.Name}
	}
	always := advice.Step{Kind: advice.SetPolicy, Targets: rb.alwaysFor(overriding)}
	return "Keep the observers in the ISR with " + c.remedy(always) + ", and set the policy back afterwards."
}

// remedy records a step once, and returns it in quotes.
func (c *RestartCheck) remedy(step advice.Step) string {
	text := step.String()
	if !slices.ContainsFunc(c.Remedies, func(other advice.Step) bool { return other.String() == text }) {
		c.Remedies = append(c.Remedies, step)
	}
	return text
}
