package status

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// RestartCheck reports whether a node can be restarted now. Its JSON encoding is the output of
// 'status --can-restart -o json'.
type RestartCheck struct {
	Node int32 `json:"node"`
	// Safe reports that there are no Blockers.
	Safe     bool     `json:"safe"`
	Blockers Findings `json:"blockers"`
	// Risks do not block the restart, and waiting does not remove them.
	Risks Findings `json:"risks"`
	// Remedies lists steps that resolve the blockers that will not go away by themselves.
	Remedies []advice.Step `json:"remedies"`
}

// restartChecks predict what stopping a node would cause. A finding blocks the restart unless it is a [Risk].
var restartChecks = []struct {
	id       ID
	severity Severity
	run      func(f *facts, node int32) *Finding
}{
	{"restart-loses-quorum", Failing, checkRestartLosesQuorum},
	{"restart-without-leader", Failing, checkRestartWithoutLeader},
	{"restart-exceeds-max-lag", Failing, checkRestartExceedsMaxLag},
	{"restart-below-min-isr", Failing, checkRestartBelowMinISR},
	{"restart-stops-exempt-topic", Risk, checkRestartStopsExemptTopic},
	{"restart-pauses-protection", Risk, checkRestartPausesProtection},
}

// CanRestart checks whether a rolling restart may stop a broker or controller now. Without that node, every partition
// must keep its leader and min.insync.replicas, every lag limit must keep a remote copy, and the quorum must keep its
// majority. All other nodes must be online and caught up.
//
// The snapshot must come from [kafka.Client.InspectForRestart]. An unknown node is an [errkind.Invalid] error.
func CanRestart(s *kafka.Snapshot, node int32, o Options) (*RestartCheck, error) {
	f := newFacts(s, o)
	mayBeVoter := f.Quorum.State == QuorumLost || f.Quorum.State == QuorumUnknown || f.Quorum.hasVoter(node)
	if f.byID[node] == nil && !mayBeVoter {
		return nil, errkind.Invalid.Errorf("there is no broker or controller %d; the cluster has %s", node,
			textutil.Brokers(slices.Sorted(maps.Keys(f.byID))))
	}

	result := &RestartCheck{Node: node, Blockers: Findings{}, Risks: Findings{}}
	for _, finding := range runChecks(f) {
		blocks := blocksRestart(f, finding, node)
		// Drop the advice. It has not passed through chooseAdvice, and may include steps that are not safe yet.
		finding.Advice = nil
		if len(finding.Details) == 0 {
			finding.Details = []string{sentence(finding.Summary)}
		}
		switch {
		case blocks:
			result.Blockers = append(result.Blockers, finding)
		case finding.ID == clockAhead || finding.ID == clockBehind:
			result.Risks = append(result.Risks, finding)
		}
	}

	for _, c := range restartChecks {
		finding := c.run(f, node)
		if finding == nil || f.patchErr != nil {
			continue
		}
		finding.ID = c.id
		finding.Severity = c.severity
		if c.severity == Risk {
			result.Risks = append(result.Risks, *finding)
		} else {
			result.Blockers = append(result.Blockers, *finding)
		}
	}

	result.Remedies = result.Blockers.advice()
	result.Safe = len(result.Blockers) == 0
	return result, nil
}

func blocksRestart(f *facts, finding Finding, node int32) bool {
	switch finding.blocks {
	case otherRestarts:
		// A problem on another node blocks the restart only if that node is a controller or hosts replicas.
		return !advisesRestart(finding.Advice, node) && slices.ContainsFunc(finding.Nodes, func(id int32) bool {
			return id != node && (f.Quorum.hasVoter(id) || lo.FromPtr(f.byID[id]).Replicas > 0)
		})
	case brokerRestarts:
		return f.snapshot.Broker(node).Alive
	}
	return finding.blocks == allRestarts
}

func checkRestartLosesQuorum(f *facts, node int32) *Finding {
	switch {
	case health.QuorumSurvives(f.snapshot, []int32{node}):
		return nil
	case f.snapshot.Quorum == nil:
		return new(Finding).explain("The controller quorum is %s.", f.Quorum.State)
	}
	return new(Finding).explain("The controller quorum would be lost.")
}

func checkRestartWithoutLeader(f *facts, node int32) *Finding {
	return aboutPartitions(f.partitionsWhere(atStake(f, node, isLeaderless)), "There is no leader for %s.")
}

func checkRestartExceedsMaxLag(f *facts, node int32) *Finding {
	exceeds := atStake(f, node, func(p health.Partition) bool {
		// If no remote copy keeps up but the leader still accepts writes, some lagging copy is still within the lag limit.
		// That may be this node's replica, so block the restart if it is a remote copy that still fetches.
		if isNearMaxLag(p) {
			r := p.Replica(node)
			stillFetches := r.Condition.Healthy() || r.Condition == health.Lagging || r.Cause == health.CauseThrottle
			return stillFetches && slices.Contains(p.RemoteCopies(), node)
		}
		return p.HasLeader() && p.MaxLagDependsOn(node)
	})
	finding := new(Finding).explainPartitions(f.partitionsWhere(exceeds),
		"Writes would fail on %s: no other remote copy satisfies observer.max.lag.ms.")
	for _, topic := range f.topicsWhere(exceeds) {
		first := health.PartitionsOf(f.snapshot, f.snapshot.Topic(topic))[0]
		addRemedy(finding, "Add a remote copy, or temporarily disable the lag limit with %s.", operate.DisableMaxLag(first))
	}
	return ifExplained(finding)
}

// checkRestartBelowMinISR finds partitions whose ISR would become too small. It ignores automatic promotion, because
// writes fail until an observer has joined. It also ignores observers that may leave the ISR before the node stops.
func checkRestartBelowMinISR(f *facts, node int32) *Finding {
	fails := atStake(f, node, func(p health.Partition) bool {
		isr := p.LastingISR()
		return p.HasLeader() && slices.Contains(isr, node) && len(isr) <= p.MinISR()
	})

	var tooFew, noSpare, noSpareTopics, last, others []string
	for p := range health.Partitions(f.snapshot) {
		switch {
		case !fails(p):
		case survivesNoRestart(p):
			tooFew = append(tooFew, p.Name())
		case p.HasNoSpareReplica():
			noSpare = append(noSpare, p.Name())
			noSpareTopics = insert(noSpareTopics, p.Topic.Name)
		case len(p.ISR) == 1:
			last = append(last, p.Name())
		default:
			others = append(others, p.Name())
		}
	}

	finding := new(Finding).
		explainPartitions(last, "It is the only in-sync replica of %s.").
		explainPartitions(others, "Writes would fail on %s: the ISR would be below min.insync.replicas.").
		explainPartitions(tooFew, "Writes would fail on %s: there is no spare replica. Add one, or pass --ignore-topic.").
		explainPartitions(noSpare, "Writes would fail on %s: there is no spare full replica.")
	const keepInISR = "Keep the observers in the ISR with %s, and set the policy back afterwards."
	for _, topic := range noSpareTopics {
		switch {
		case f.canAddSpareTo(topic):
			addRemedy(finding, "%s adds one.", advice.Step{Kind: advice.Protect, Targets: f.topicsToProtect()})
		case f.snapshot.Observers.Sets(topic, kafka.SettingPromotion):
			addRemedy(finding, keepInISR, advice.Step{Kind: advice.SetPolicy, Targets: f.alwaysFor([]string{topic})})
		default:
			addRemedy(finding, keepInISR, advice.Step{Kind: advice.SetPolicy, Targets: f.alwaysFor(nil)})
		}
	}
	return ifExplained(finding)
}

func checkRestartStopsExemptTopic(f *facts, node int32) *Finding {
	names := f.partitionsWhere(func(p health.Partition) bool { return hosts(p, node) && acceptsOutage(f, p) })
	return aboutPartitions(names, "Writes to %s stop until the broker is back. "+
		"There is no spare replica, and the topic is intentionally unprotected.")
}

func checkRestartPausesProtection(f *facts, node int32) *Finding {
	names := f.partitionsWhere(func(p health.Partition) bool {
		return hosts(p, node) && p.IsObserver(node) && lo.CountBy(p.Replicas, p.IsObserver) == 1
	})
	return aboutPartitions(names, "It is the only observer of %s: protection pauses until it is back.")
}

// atStake narrows the given predicate to the node's partitions that must stay writable during its restart.
func atStake(f *facts, node int32, match func(health.Partition) bool) func(health.Partition) bool {
	return func(p health.Partition) bool { return hosts(p, node) && !acceptsOutage(f, p) && match(p) }
}

func hosts(p health.Partition, node int32) bool {
	return slices.Contains(p.Replicas, node) && p.Snapshot.Broker(node).Alive
}

// survivesNoRestart reports whether the partition has no spare replica: it needs all of its replicas to reach
// min.insync.replicas, so restarting any of them stops writes.
func survivesNoRestart(p health.Partition) bool { return len(p.Replicas) <= p.MinISR() }

func acceptsOutage(f *facts, p health.Partition) bool { return survivesNoRestart(p) && f.exempt(p) }

// addRemedy adds a step, and a sentence in which %s is replaced by the step. It skips a step that was already added.
func addRemedy(finding *Finding, sentence string, step advice.Step) {
	if !containsStep(finding.Advice, step) {
		finding.explain(sentence, step).advise(step.Kind, step.Targets, step.Forecast)
	}
}
