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

// RestartCheck reports whether nodes can be restarted together now. Its JSON encoding is the output of
// 'status --can-restart -o json'.
type RestartCheck struct {
	// Nodes lists the IDs of the brokers and controllers, sorted.
	Nodes []int32 `json:"nodes"`
	// Safe reports that there are no Blockers.
	Safe     bool     `json:"safe"`
	Blockers Findings `json:"blockers"`
	// Risks do not block the restart, and waiting does not remove them.
	Risks Findings `json:"risks"`
	// Remedies lists steps that resolve the blockers that will not go away by themselves.
	Remedies []advice.Step `json:"remedies"`
}

// restartChecks predict what stopping the nodes would cause. A finding blocks the restart unless it is a [Risk].
var restartChecks = []struct {
	id       ID
	severity Severity
	run      func(f *Facts, ids []int32) *Finding
}{
	{"restart-loses-quorum", Failing, checkRestartLosesQuorum},
	{"restart-without-leader", Failing, checkRestartWithoutLeader},
	{"restart-loses-records", Failing, checkRestartLosesRecords},
	{"restart-shortens-retention", Failing, checkRestartShortensRetention},
	{"restart-exceeds-max-lag", Failing, checkRestartExceedsMaxLag},
	{"restart-below-min-isr", Failing, checkRestartBelowMinISR},
	{"restart-stops-exempt-topic", Risk, checkRestartStopsExemptTopic},
	{"restart-pauses-protection", Risk, checkRestartPausesProtection},
}

// CanRestart checks whether brokers and controllers may be stopped now, all at once. Without them, every partition
// must keep a leader, its records and min.insync.replicas, every lag limit must keep a remote copy, and the quorum must
// keep its majority. All other nodes must be online and caught up.
//
// The snapshot must come from [kafka.Client.InspectForRestart]. An unknown node is an [errkind.Invalid] error.
func CanRestart(s *kafka.Snapshot, ids []int32, o Options) (*RestartCheck, error) {
	// While the patch is being installed, no broker lists an observer. Stock brokers then apply the same rules.
	var patchErr error
	mayList := len(s.Observers.Ambiguous) > 0 || !s.Observers.Union().Equal(kafka.ObserverList{})
	if _, stock := s.PatchedBrokers(); len(stock) == 0 || mayList {
		patchErr = operate.CheckPatch(s)
	}

	f := newFacts(s, o, patchErr)
	ids = sortedUnion(ids, nil)
	for _, id := range ids {
		mayBeVoter := f.Quorum.State == QuorumLost || f.Quorum.State == QuorumUnknown || f.Quorum.hasVoter(id)
		switch {
		case f.ByID[id] != nil || mayBeVoter:
		case f.Quorum.State == QuorumZooKeeper:
			return nil, errkind.Invalid.Errorf("there is no broker %d; the cluster has %s. A KRaft controller cannot be "+
				"checked during a migration, until all brokers have left ZooKeeper mode. Before you restart one, check that "+
				"the other controllers are running and have caught up", id,
				textutil.Brokers(slices.Sorted(maps.Keys(f.ByID))))
		default:
			return nil, errkind.Invalid.Errorf("there is no broker or controller %d; the cluster has %s", id,
				textutil.Brokers(slices.Sorted(maps.Keys(f.ByID))))
		}
	}

	result := &RestartCheck{Nodes: ids, Blockers: Findings{}, Risks: Findings{}}
	for _, finding := range runChecks(f) {
		blocks := blocksRestart(f, finding, ids)
		// Drop the advice. It has not passed through chooseAdvice, and may include steps that are not safe yet.
		if finding.ID != permissionMissing {
			finding.Advice = nil
		}
		if len(finding.Details) == 0 {
			finding.Details = []string{sentence(finding.Summary)}
		}
		switch {
		case blocks:
			result.Blockers = append(result.Blockers, finding)
		case finding.ID == ClockAhead || finding.ID == ClockBehind || finding.ID == topicsExcluded:
			result.Risks = append(result.Risks, finding)
		}
	}

	for _, c := range restartChecks {
		finding := c.run(f, ids)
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

func blocksRestart(f *Facts, finding Finding, ids []int32) bool {
	switch finding.blocks {
	case otherRestarts:
		isAdvised := len(ids) == 1 && advisesRestart(finding.Advice, ids[0])
		// A problem on another node blocks the restart only if that node is a controller or hosts replicas.
		return !isAdvised && slices.ContainsFunc(lo.Without(finding.Nodes, ids...), func(id int32) bool {
			return f.Quorum.hasVoter(id) || lo.FromPtr(f.ByID[id]).Replicas > 0
		})
	case brokerRestarts:
		return slices.ContainsFunc(ids, func(id int32) bool { return f.Snapshot.Broker(id).Alive })
	}
	return finding.blocks == allRestarts
}

func checkRestartLosesQuorum(f *Facts, ids []int32) *Finding {
	switch {
	case health.QuorumSurvives(f.Snapshot, ids):
		return nil
	case f.Snapshot.Quorum == nil:
		return new(Finding).Explain("The controller quorum is %s.", f.Quorum.State)
	case len(f.Snapshot.Quorum.Voters) < 3:
		return new(Finding).Explain("The controller quorum would be lost. With fewer than three controllers, waiting " +
			"does not help. Add controllers, or accept that no leader or ISR can change during the restart.")
	}
	return new(Finding).Explain("The controller quorum would be lost.")
}

func checkRestartWithoutLeader(f *Facts, ids []int32) *Finding {
	return aboutPartitions(f.PartitionsWhere(atStake(f, ids, isLeaderless)), "There is no leader for %s.")
}

// checkRestartLosesRecords finds the partitions in which a replica that starts late could take over as the leader.
func checkRestartLosesRecords(f *Facts, ids []int32) *Finding {
	return ifExplained(f.describeLateStart(func(p health.Partition, id int32) bool {
		isIncomplete := f.Extension.IsIncomplete != nil && f.Extension.IsIncomplete(p.PartitionID(), id)
		return (p.Log(id).StartsLate || isIncomplete) && mayTakeOver(p, id, ids)
	}))
}

// checkRestartShortensRetention finds the partitions in which a broker that keeps less than the leader could take over.
func checkRestartShortensRetention(f *Facts, ids []int32) *Finding {
	finding := f.describeShortRetention(func(p health.Partition, id int32) (health.Shortfall, bool) {
		shortfall, found := p.KeepsLess(id, p.Leader)
		return shortfall, found && mayTakeOver(p, id, ids)
	})
	for _, step := range finding.Advice {
		finding.Explain("First run %s.", step)
	}
	return ifExplained(finding)
}

// mayTakeOver reports whether the broker could become the partition's leader when the given nodes stop.
func mayTakeOver(p health.Partition, broker int32, stopping []int32) bool {
	if !slices.Contains(stopping, p.Leader) || slices.Contains(stopping, broker) {
		return false
	}
	// A full replica outside the ISR may have joined it by then. The controller elects an observer only if the ISR has no
	// other member.
	return !p.IsObserver(broker) || p.InISR(broker) && lo.EveryBy(lo.Without(p.ISR, stopping...), p.IsObserver)
}

func checkRestartExceedsMaxLag(f *Facts, ids []int32) *Finding {
	exceeds := atStake(f, ids, func(p health.Partition) bool {
		// If no remote copy keeps up but the leader still accepts writes, some lagging copy is still within the lag limit.
		// That may be any remote copy that still fetches, so block the restart of each of them.
		if isNearMaxLag(p) {
			return slices.ContainsFunc(lo.Intersect(p.RemoteCopies(), ids), func(id int32) bool {
				r := p.Replica(id)
				return r.Condition.Healthy() || r.Condition == health.Lagging || r.Cause == health.CauseThrottle
			})
		}
		return p.HasLeader() && p.ExceedsMaxLagAfter(health.Event{Lost: ids}) && !p.ExceedsMaxLagAfter(health.Event{})
	})
	finding := new(Finding).explainPartitions(f.PartitionsWhere(exceeds),
		"Writes would fail on %s: no other remote copy satisfies observer.max.lag.ms.")
	for _, topic := range f.topicsWhere(exceeds) {
		first := health.PartitionsOf(f.Snapshot, f.Snapshot.Topic(topic))[0]
		addRemedy(finding, "Add a remote copy, or temporarily disable the lag limit with %s.", operate.DisableMaxLag(first))
	}
	return ifExplained(finding)
}

// checkRestartBelowMinISR finds partitions whose ISR would become too small. It ignores automatic promotion, because
// writes fail until an observer has joined. It also ignores observers that may leave the ISR before the nodes stop.
func checkRestartBelowMinISR(f *Facts, ids []int32) *Finding {
	fails := atStake(f, ids, func(p health.Partition) bool {
		isr := p.LastingISR()
		return p.HasLeader() && lo.Some(isr, ids) && len(lo.Without(isr, ids...)) < p.MinISR()
	})

	var tooFew, several, noSpare, noSpareTopics, last, others []string
	for p := range health.Partitions(f.Snapshot) {
		switch {
		case !fails(p):
		case survivesNoRestart(p):
			tooFew = append(tooFew, p.Name())
		case p.HasNoSpareReplica() && len(lo.Without(p.Replicas, ids...)) >= p.MinISR():
			noSpare = append(noSpare, p.Name())
			noSpareTopics = insert(noSpareTopics, p.Topic.Name)
		case len(lo.Intersect(p.Replicas, ids)) > 1:
			several = append(several, p.Name())
		case len(p.ISR) == 1:
			last = append(last, p.Name())
		default:
			others = append(others, p.Name())
		}
	}

	finding := new(Finding).
		explainPartitions(last, "The restart would stop the only in-sync replica of %s.").
		explainPartitions(several, "Writes would fail on %s: too few in-sync replicas would remain. Restart fewer nodes.").
		explainPartitions(others, "Writes would fail on %s: the ISR would be below min.insync.replicas.").
		explainPartitions(tooFew, "Writes would fail on %s: there is no spare replica. Add one, or pass --ignore-topic.").
		explainPartitions(noSpare, "Writes would fail on %s: there is no spare full replica.")
	const keepInISR = "Keep the observers in the ISR with %s, and set the policy back afterwards."
	for _, topic := range noSpareTopics {
		switch {
		case len(ids) == 1 && f.canAddSpareTo(topic):
			addRemedy(finding, "%s adds one.", advice.Step{Kind: advice.Protect, Targets: f.topicsToProtect()})
		case f.Snapshot.Observers.Sets(topic, kafka.SettingPromotion):
			addRemedy(finding, keepInISR, advice.Step{Kind: advice.SetPolicy, Targets: f.alwaysFor([]string{topic})})
		default:
			addRemedy(finding, keepInISR, advice.Step{Kind: advice.SetPolicy, Targets: f.alwaysFor(nil)})
		}
	}
	return ifExplained(finding)
}

func checkRestartStopsExemptTopic(f *Facts, ids []int32) *Finding {
	names := f.PartitionsWhere(func(p health.Partition) bool { return hosts(p, ids) && acceptsOutage(f, p) })
	return aboutPartitions(names, "Writes to %s stop until the broker is back. "+
		"There is no spare replica, and the topic is intentionally unprotected.")
}

func checkRestartPausesProtection(f *Facts, ids []int32) *Finding {
	names := f.PartitionsWhere(func(p health.Partition) bool {
		observers := lo.Filter(p.Replicas, func(id int32, _ int) bool { return p.IsObserver(id) })
		return hosts(p, observers) && lo.Every(ids, observers)
	})
	return aboutPartitions(names, "There is no other observer of %s: protection pauses during the restart.")
}

// atStake narrows the given predicate to the nodes' partitions that must stay writable during their restart.
func atStake(f *Facts, ids []int32, match func(health.Partition) bool) func(health.Partition) bool {
	return func(p health.Partition) bool { return hosts(p, ids) && !acceptsOutage(f, p) && match(p) }
}

// hosts reports whether any of the nodes is a live broker with a replica of the partition.
func hosts(p health.Partition, ids []int32) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool {
		return slices.Contains(ids, id) && p.Snapshot.Broker(id).Alive
	})
}

// survivesNoRestart reports whether the partition has no spare replica: it needs all of its replicas to reach
// min.insync.replicas, so restarting any of them stops writes.
func survivesNoRestart(p health.Partition) bool { return len(p.Replicas) <= p.MinISR() }

func acceptsOutage(f *Facts, p health.Partition) bool { return survivesNoRestart(p) && f.exempt(p) }

// addRemedy adds a step, and a sentence in which %s is replaced by the step. It skips a step that was already added.
func addRemedy(finding *Finding, sentence string, step advice.Step) {
	if !containsStep(finding.Advice, step) {
		finding.Explain(sentence, step).Advise(step.Kind, step.Targets, step.Forecast)
	}
}
