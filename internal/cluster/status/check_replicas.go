package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// checkOwnThrottle finds a throttle that this tool has set, while Kafka reports no reassignment. The throttle is either
// a leftover, or limits a new observer that is still catching up.
func checkOwnThrottle(f *Facts) *Finding {
	// The advice is 'reassign --cancel', which also cancels reassignments. Report nothing if a reassignment is running, or
	// if the snapshot is too incomplete to rule that out.
	if !slices.ContainsFunc(f.Snapshot.Topics, kafka.Topic.HasOwnThrottle) ||
		len(f.Snapshot.Missing) > 0 || len(f.topicsWhere(health.Partition.IsReassigning)) > 0 {
		return nil
	}

	finding := &Finding{Summary: "a replication throttle from observerctl is still set"}
	if len(f.topicsWhere(hasThrottledCopy)) > 0 {
		return finding.Advise(advice.CancelReassignment, advice.Targets{Unthrottled: true},
			advice.Forecast{Condition: advice.IfCopyTooSlow})
	}
	return finding.Advise(advice.CancelReassignment, advice.Targets{}, advice.Forecast{Effect: advice.RemovesOwnThrottle})
}

func checkLogDirectoryFailed(f *Facts) *Finding {
	finding := describeFaults(f.faultsWhere(hasFailedDirectory))
	finding.Summary = "a log directory has failed"
	finding.Advice = f.RestartSteps(finding.Nodes, advice.AfterDirectoryRepair)
	return ifExplained(finding)
}

func checkUnderReplicated(f *Facts) *Finding {
	if f.UnderReplicated == 0 {
		return nil
	}
	summary := countOf(f.UnderReplicated, "is", "are") + " under-replicated"
	return &Finding{Partitions: f.PartitionsWhere(isUnderReplicated), Summary: summary}
}

func checkFollowerBehind(f *Facts) *Finding {
	return replicasBehind(f, func(r fault) bool { return !r.observer && !r.copying })
}

func checkFollowerCopying(f *Facts) *Finding {
	return replicasBehind(f, func(r fault) bool { return !r.observer && r.copying })
}

func checkObserverBehind(f *Facts) *Finding {
	return replicasBehind(f, func(r fault) bool { return r.observer && !r.copying })
}

func checkObserverCopying(f *Facts) *Finding {
	return replicasBehind(f, func(r fault) bool { return r.observer && r.copying })
}

// replicasBehind reports the matching replicas that lag, have stalled, or have yet to join the ISR.
func replicasBehind(f *Facts, match func(fault) bool) *Finding {
	faults := f.faultsWhere(func(r fault) bool { return r.Condition.Redundant() && match(r) })
	if len(faults) == 0 {
		return nil
	}

	finding := describeFaults(faults)
	finding.Summary = Subject(roleName[faults[0].observer], finding.Nodes, "is", "are") + " not caught up"
	lacksRecords := func(r fault) bool { return r.observer && r.Lag.Value > 0 }
	if f.ObserverLag.MaxMs.Known && slices.ContainsFunc(faults, lacksRecords) {
		finding.Explain("The RPO counts only the most up-to-date remote copy of each partition.")
	}
	isSlowObserver := func(r fault) bool { return r.observer && r.Condition == health.Lagging && r.Cause == "" }
	if slices.ContainsFunc(faults, isSlowObserver) {
		finding.Details = append(finding.Details, health.BufferWarnings(f.Snapshot)...)
	}

	var throttled []string
	for _, r := range faults {
		if r.Cause == health.CauseThrottle && !r.copying && r.partition.Topic.HasForeignThrottle() {
			throttled = insert(throttled, r.partition.Topic.Name)
		}
	}
	if len(throttled) > 0 {
		finding.Advise(advice.RemoveThrottle, advice.Targets{Topics: throttled},
			advice.Forecast{Effect: advice.RemovesForeignThrottle})
	}
	isKeptOut := func(r fault) bool { return r.Condition == health.CaughtUp }
	o := &f.Snapshot.Observers
	if !o.ListOf(kafka.ClusterDefault).Stored && !o.ZooKeeper && slices.ContainsFunc(faults, isKeptOut) {
		finding.Explain("A controller keeps the brokers in its own observer.ids file out of the ISRs.")
		finding.Advise(advice.CheckControllerFiles, advice.Targets{}, advice.Forecast{Effect: advice.AdmitsPromoted})
	}
	stalled := lo.Without(f.stalledBrokers(faults), brokersOf(f.faultsWhere(hasFailedDirectory))...)
	finding.Advice = append(finding.Advice, f.RestartSteps(stalled, advice.IfStillStalled)...)
	return finding.Advise(advice.Lag, advice.Targets{}, advice.Forecast{Effect: advice.ShowsProgress})
}

func checkRetentionShorter(f *Facts) *Finding {
	return ifExplained(f.describeShortRetention(health.Partition.ShortRetention))
}

// describeShortRetention describes the shortfalls that find returns, and advises the settings that remove them.
func (f *Facts) describeShortRetention(find func(p health.Partition, broker int32) (health.Shortfall, bool)) *Finding {
	var shortfalls []health.Shortfall
	brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		shortfall, found := find(p, id)
		if found && !slices.ContainsFunc(shortfalls, func(s health.Shortfall) bool { return s.Broker == id }) {
			shortfalls = append(shortfalls, shortfall)
		}
		return found
	})
	finding := &Finding{Nodes: brokers, Partitions: names}
	if len(brokers) == 0 {
		return finding
	}

	finding.Summary = Subject("broker", brokers, "has", "have") + " a shorter retention"
	for i, shortfall := range shortfalls {
		finding.Explain("%s", sentence(shortfall.String()))
		// Two brokers can each keep less than the other. Changing both at once could exchange their settings.
		if !slices.ContainsFunc(shortfalls[:i], func(s health.Shortfall) bool { return s.Broker == shortfall.Other }) {
			finding.Advice = append(finding.Advice, operate.RetentionStep(f.Snapshot, shortfall))
		}
	}
	return finding.Explain("If such a broker leads %s, the other replicas can lose the records that it has deleted.",
		textutil.JoinFirst(names))
}

func checkReplicaStartsLate(f *Facts) *Finding {
	return ifExplained(f.describeLateStart(func(p health.Partition, id int32) bool {
		return p.HasLeader() && p.Log(id).StartsLate && !p.Log(id).Incomplete
	}))
}

// describeLateStart describes the matching replicas as starting late, and says how to copy them again.
func (f *Facts) describeLateStart(match func(p health.Partition, broker int32) bool) *Finding {
	brokers, names := f.ReplicasWhere(match)
	finding := &Finding{Nodes: brokers, Partitions: names}
	if len(brokers) == 0 {
		return finding
	}

	finding.Summary = Subject("broker", brokers, "lacks", "lack") + " old records"
	return finding.Explain("%s", advice.LateStartRisk(textutil.JoinFirst(names), textutil.Brokers(brokers))).
		Explain("That happens if the retention is shorter there, or was for a while. To copy the records again, %s. "+
			"If you do not need them, delete them with kafka-delete-records.sh.", f.advisor.Rebuild)
}

func checkReplicaUnreadable(f *Facts) *Finding {
	faults := f.faultsWhere(func(r fault) bool { return r.Condition == health.Unknown })
	// The ISR shows that a follower keeps up, but not that it has the oldest records.
	for p := range health.Partitions(f.Snapshot) {
		for _, log := range p.Logs {
			isStartUnknown := log.Problem != "" && !log.Start.Known
			if isStartUnknown && p.Replica(log.Broker).Condition == health.InSync && p.Log(p.Leader).Problem == "" {
				faults = append(faults, fault{
					Replica:   health.Replica{Condition: health.Unknown, Cause: log.Problem},
					partition: p,
					broker:    log.Broker,
					observer:  p.IsObserver(log.Broker),
				})
			}
		}
	}
	slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.broker, b.broker) })
	finding := describeFaults(faults)
	return ifExplained(finding.Advise(advice.Lag, advice.Targets{}, advice.Forecast{Effect: advice.ShowsProgress}))
}

func checkMaxLagNear(f *Facts) *Finding {
	names := f.PartitionsWhere(isNearMaxLag)
	finding := &Finding{Summary: "no remote copy keeps up with observer.max.lag.ms"}
	finding.explainPartitions(names, "Writes will stop on %s, unless a remote copy catches up within observer.max.lag.ms.")
	return ifExplained(finding)
}

// checkObserverInISR explains why writes wait for observers.
func checkObserverInISR(f *Facts) *Finding {
	if !slices.ContainsFunc(f.Brokers, func(b Broker) bool { return b.Observer && b.InSync > 0 }) {
		return nil
	}

	needed, incomplete := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		return p.InISR(id) && p.IsObserver(id) && f.ByID[id].Alive && !p.AlwaysPromotes() && p.NeedsObservers()
	})
	o := &f.Snapshot.Observers
	surplus, complete := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		return p.IsSurplus(id) && (!o.UsesFile() || slices.Contains(o.Files[p.Leader].IDs, id)) // the leader decides
	})
	finding := &Finding{Nodes: sortedUnion(needed, surplus), Partitions: slices.Concat(incomplete, complete)}
	if len(needed) > 0 {
		finding.Explain("%s missing in-sync replicas of %s.",
			Subject("Observer", needed, "replaces", "replace"), partitions(len(incomplete)))
	}
	// An unneeded observer in the ISR is harmless. Do not mention it while there are lost records to report.
	if len(surplus) > 0 && !f.HasDiverged() {
		finding.Explain("%s no longer needed in the ISR, and will leave it within replica.lag.time.max.ms.",
			Subject("Observer", surplus, "is", "are"))
	}

	byPolicy := func(p health.Partition) bool {
		return p.AlwaysPromotes() && p.HasObserver() && !p.HasTooFewFullReplicas()
	}
	finding.explainPartitions(f.PartitionsWhere(byPolicy),
		"acks=all waits for the observers of %s: the promotion policy is always.")
	tooFewFull := func(p health.Partition) bool { return p.HasTooFewFullReplicas() && p.HasObserver() }
	finding.explainPartitions(f.PartitionsWhere(tooFewFull),
		"acks=all waits for the observers of %s: there are fewer full replicas than min.insync.replicas.")
	onlyObservers := func(p health.Partition) bool { return p.HasLeader() && p.IsPrimaryCopy(p.Leader) }
	finding.explainPartitions(f.PartitionsWhere(onlyObservers),
		"Only observers are in the ISR of %s, so no other replica is known to have the latest records.")
	return ifExplained(finding)
}

// checkProtectionUnknown reports partitions that lack a healthy observer for an unknown reason. Without this finding,
// the cluster would be reported as OK.
func checkProtectionUnknown(f *Facts) *Finding {
	isExplained := slices.ContainsFunc(f.faults, func(r fault) bool { return r.observer }) ||
		len(f.offline())+len(f.Unresponsive()) > 0 || f.UnderReplicated > 0 || f.Writable < f.Partitions
	if f.Protection.Impaired == 0 || isExplained {
		return nil
	}
	names := f.PartitionsWhere(func(p health.Partition) bool { return p.Protection() == health.Impaired })
	return aboutPartitions(names, "No observer of %s is known to be healthy.")
}

func checkReplicasMoving(f *Facts) *Finding {
	finding := &Finding{}
	finding.explainPartitions(f.PartitionsWhere(health.Partition.IsReassigning), "A reassignment of %s is in progress.")
	finding.explainPartitions(f.PartitionsWhere(hasThrottledCopy), "A throttled copy of %s is in progress.")
	return ifExplained(finding)
}

// checkReassignmentStuck advises a demotion that changes no role, because every command ends with [operate.Resubmit].
func checkReassignmentStuck(f *Facts) *Finding {
	moves := operate.Resubmissions(f.Snapshot)
	if len(moves) == 0 {
		return nil
	}

	p, _ := health.Find(f.Snapshot, moves[0].PartitionID)
	targets := onBrokers(lo.Without(p.Target(), p.ISR...)...)
	if f.Snapshot.Observers.Own(p.Topic.Name).List.Stored {
		targets.Topics = []string{p.Topic.Name}
	}
	names := lo.Map(moves, func(m operate.Move, _ int) string { return m.String() })
	return aboutPartitions(names, "The reassignment of %s waits only for observers, and must be submitted again.").
		Advise(advice.Demote, targets, advice.Forecast{Effect: advice.CompletesReassignment})
}

func hasFailedDirectory(r fault) bool { return r.Cause == health.CauseLogDirectory }

func isStalled(r fault) bool { return r.Condition == health.Stalled }

func isDiverged(r fault) bool { return r.Condition == health.Diverged }

// describeFaults returns a finding with one sentence for each kind of fault, however many brokers have it.
func describeFaults(faults []fault) *Finding {
	kindOf := func(r fault) fault {
		return fault{observer: r.observer, Replica: health.Replica{Condition: r.Condition, Cause: r.Cause}}
	}
	finding := &Finding{Nodes: brokersOf(faults), Partitions: partitionsOf(faults)}
	for _, alike := range lo.PartitionBy(faults, kindOf) {
		finding.Details = append(finding.Details, describeAlike(alike))
	}
	return finding
}

// describeAlike describes faults with the same role, condition and cause.
func describeAlike(faults []fault) string {
	lags := map[int32]int64{}
	for _, r := range faults {
		lags[r.broker] += r.Lag.Value
	}
	verb := func(one, more string) string { return plural(len(lags), one, more) }
	lag := verb("", "up to ") + textutil.Count(slices.Max(lo.Values(lags)), "record")
	affected := partitionsOf(faults)
	names := textutil.JoinFirst(affected)

	var text string
	cause := faults[0].Cause
	switch faults[0].Condition {
	case health.Diverged:
		text = verb("has", "have") + " stopped replicating " + names
		cause = verb("it keeps", "they keep") + " records that the " + plural(len(affected), "leader lacks", "leaders lack")
	case health.Stalled:
		text = fmt.Sprintf("%s stalled on %s, %s behind", verb("is", "are"), names, lag)
		cause = cmp.Or(cause, verb("it", "they")+" fetched nothing within "+FormatDelay(kafka.CatchUpWindow.Milliseconds()))
	case health.Lagging:
		text = fmt.Sprintf("%s by %s on %s", verb("lags", "lag"), lag, names)
	case health.Offline:
		text = verb("does", "do") + " not replicate " + names
	case health.Unknown:
		text = "could not be checked on " + names
	default:
		text = fmt.Sprintf("%[1]s caught up, but %[1]s not joined the ISR of %[2]s", verb("has", "have"), names)
	}

	if cause != "" {
		text += ": " + cause
	}
	return sentence(textutil.Nodes(roleName[faults[0].observer], brokersOf(faults)) + " " + text)
}
