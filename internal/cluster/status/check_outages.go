package status

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/textutil"
)

// failingWrites returns a finding about partitions that reject writes. The last three arguments complete its summary: a
// singular verb, its plural, and the rest of the clause, as in "has", "have", "no leader".
func failingWrites(f *facts, names []string, one, more, problem string) *Finding {
	summary := fmt.Sprintf("%s %s %s", fraction(len(names), f.Partitions), plural(len(names), one, more), problem)
	return &Finding{title: writesFailing, Partitions: names, Summary: summary}
}

func checkBelowMinISR(f *facts) *Finding {
	if f.BelowMinISR == 0 {
		return nil
	}

	finding := failingWrites(f, f.partitionsWhere(isBelowMinISR), "is", "are", "below min.insync.replicas")
	if forecast, happens := f.outage().AutomaticPromotion(); happens && f.patchErr == nil {
		finding.explain("Observers join automatically: %s. Run this command again in a few seconds.", forecast.WritesText())
	}
	finding.Advice = f.outage().PromotionSteps()
	if len(finding.Advice) > 0 {
		finding.explain("If watch --promote runs, it turns the policy on within seconds, and later off again.")
	}

	// Kafka 3.6 enforces a min.insync.replicas that exceeds the replication factor.
	if topics := f.topicsWhere(func(p health.Partition) bool { return p.MinISR() > len(p.Replicas) }); len(topics) > 0 {
		finding.advise(advice.AddReplicas, advice.Targets{Topics: topics}, advice.Forecast{Effect: advice.ReachesMinISR})
	}
	if f.minimal {
		return adviseLowering(f, finding)
	}
	if targets, found := f.outage().FailoverToISR(); found && len(f.unresponsive()) == 0 {
		finding.advise(advice.Failover, targets,
			advice.Forecast{Condition: advice.IfSiteLost, Lossless: true, Effect: advice.LowersMinISR})
	}
	return finding
}

func checkNoLeader(f *facts) *Finding {
	if f.Leaderless == 0 {
		return nil
	}

	finding := failingWrites(f, f.partitionsWhere(isLeaderless), "has", "have", "no leader")
	ineligible, _ := f.replicasWhere(func(p health.Partition, id int32) bool {
		return !p.HasLeader() && slices.Contains(p.LastInSync(), id) && !p.IsOffline(id)
	})
	if len(ineligible) > 0 {
		finding.explain("%s running, but Kafka elects no leader there: records may have been lost in a crash.",
			subject("Broker", ineligible, "is", "are"))
	}
	keepers, _ := f.replicasWhere(func(p health.Partition, id int32) bool {
		return !p.HasLeader() && p.KeepsLostRecords(id)
	})
	if len(keepers) > 0 {
		finding.explain("%s records that the last leader had lost.", subject("Broker", keepers, "keeps", "keep"))
	}
	replicas, _ := f.replicasWhere(func(p health.Partition, _ int32) bool { return !p.HasLeader() })
	others := lo.Without(lo.Intersect(replicas, f.startable()), f.lastInSync...)
	if f.minimal {
		return adviseElection(f, finding, others)
	}
	if len(f.lastInSync) == 0 {
		if len(others) > 0 {
			finding.advise(advice.StartBrokers, onBrokers(others...),
				advice.Forecast{Condition: f.Recovery.StartCondition(), Effect: advice.OffersMoreLogs})
		}
		return finding.advise(advice.Elect, advice.Targets{}, advice.Forecast{Effect: advice.ComparesRemainingLogs})
	}

	// Advise starting the other offline replicas first. A replica that returns after an unclean election truncates its
	// log, even if that log was the most complete.
	//
	// A step can carry only one condition. Skip this advice if the recovery already puts a condition on starting
	// brokers.
	if len(others) > 0 && f.Recovery.StartCondition() == "" {
		finding.advise(advice.StartBrokers, onBrokers(others...),
			advice.Forecast{Condition: advice.IfDisksLost, LostDisks: f.lastInSync, Effect: advice.OffersMoreLogs})
	}

	atRisk := f.leaderless()
	if racks := health.ObserverSite(f.snapshot); len(racks) > 0 && triage.ExposedByFailover(f.snapshot, racks) == nil {
		return finding.advise(advice.Failover, advice.Targets{Racks: racks},
			advice.Forecast{Condition: advice.IfSiteLost, MayLoseRecords: atRisk})
	}
	return finding.advise(advice.Elect, advice.Targets{},
		advice.Forecast{Condition: advice.IfDisksLost, LostDisks: sortedUnion(f.lastInSync, others), MayLoseRecords: atRisk})
}

func checkMaxLagExceeded(f *facts) *Finding {
	if f.Refused.MaxLag == 0 {
		return nil
	}
	names := f.partitionsWhere(refusedBy(kafka.SettingMaxLag))
	finding := failingWrites(f, names, "has", "have", "no remote copy within observer.max.lag.ms")
	finding.Advice = f.outage().DisableSteps(kafka.SettingMaxLag, advice.DisableMaxLag, advice.RemovesLagLimit)
	return finding.explain("acks=all is rejected on %s: no remote copy has caught up within observer.max.lag.ms.",
		textutil.JoinFirst(names))
}

func checkLeaseExpired(f *facts) *Finding {
	if f.Refused.Lease == 0 {
		return nil
	}

	leaders, names := f.leadersWhere(refusedBy(kafka.SettingLease))
	finding := failingWrites(f, names, "has", "have", "a leader whose observer.lease.ms has expired")
	finding.Nodes = leaders
	finding.explain("Client requests to %s are rejected: %s lost contact with the controllers and with a replica for "+
		"longer than observer.lease.ms.", textutil.JoinFirst(names), subject("broker", leaders, "has", "have"))

	effect := advice.ExplainsLostLease
	if lo.Every(health.ClocksOf(f.snapshot).Behind.Brokers, leaders) {
		effect = advice.ExplainsLateMetadata
	}
	finding.advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: effect})
	disable := f.outage().DisableSteps(kafka.SettingLease, advice.DisableLease, advice.UnfencesLeaders)
	finding.Advice = append(finding.Advice, disable...)
	return finding
}

func refusedBy(setting kafka.Setting) func(health.Partition) bool {
	return func(p health.Partition) bool { return p.State() == health.Refused && p.RefusedBy == setting }
}

func checkWritesHanging(f *facts) *Finding {
	if f.Hanging == 0 {
		return nil
	}
	names := f.partitionsWhere(health.Partition.Hangs)
	finding := failingWrites(f, names, "waits", "wait", "for in-sync replicas that do not fetch")
	finding.title = writesHanging
	finding.Nodes, _ = f.replicasWhere(func(p health.Partition, id int32) bool {
		isSuspect := p.Replica(id).Condition == health.Stalled || hangsWithEqualLogs(p)
		return p.InISR(id) && isSuspect && !slices.Contains(f.unfetched, p.Leader)
	})
	return finding
}

func checkRecordsLost(f *facts) *Finding {
	d := f.divergence
	switch n := len(d.partitions); {
	case len(d.soleCopies) > 0:
		summary := "only followers have the records of " + partitions(len(d.soleCopies))
		return &Finding{title: logsLost, Partitions: d.partitions, Summary: summary, Advice: d.rescue.Steps}
	case n > 0 && !d.expected && !d.mayBeRoutine:
		summary := fmt.Sprintf("the %s of %s lost records that another replica still has",
			plural(n, "leader", "leaders"), countOf(n, "has", "have"))
		return &Finding{title: recordsLost, Partitions: d.partitions, Summary: summary}
	}
	return nil
}

func checkReplicaDiverged(f *facts) *Finding {
	if !f.hasDiverged() {
		return nil
	}

	finding := describeFaults(f.faultsWhere(isDiverged))
	finding.Summary = countOf(len(f.divergence.partitions), "has", "have") + " a diverged replica"
	if f.divergence.mayBeRoutine {
		finding.explain("These may be unacknowledged writes from a change of leader, which the replica discards when it " +
			"fetches again. First wait for any restart to finish, and remove any replication throttle.")
	}
	// Advise restarts only after a recovery has begun. Before that, exporting the diverged records is more urgent.
	if f.Recovery != nil && f.Recovery.Began.Known {
		finding.Advice = f.restartSteps(salvageBlockers(f), advice.IfStillStalled)
	}
	// Salvage refuses to truncate an observer that holds the only copy of a log, so do not advise it in that case.
	switch {
	case f.minimal && f.divergence.mayBeRoutine:
	case f.minimal:
		finding.Advice = append(finding.Advice, chooseLog)
	case f.Recovery.IsBlocked(): // only the other work of the recovery is possible
		finding.Advice = append(finding.Advice, f.Recovery.Steps(f.snapshot)...)
	case len(f.divergence.soleCopies) == 0:
		finding.Advice = append(finding.Advice, f.Recovery.DivergenceStep(f.snapshot))
	}
	return finding
}

// salvageBlockers returns the brokers that must be restarted before the salvage command can finish. That command
// exports diverged records and then lets the replicas truncate them, which a replica does only when it fetches.
func salvageBlockers(f *facts) []int32 {
	brokers := f.stalledBrokers(f.faults)
	for _, d := range f.divergence.replicas {
		id := d.Observer.Broker
		p, _ := health.Find(f.snapshot, d.PartitionID)
		stopped, hasNoticed := p.Stopped(id)
		// A replica detects its divergence when it fetches, and its broker then reports it as stopped. If an earlier salvage
		// waited for the broker and there is still no such report, the replica is not fetching.
		isStuck := !hasNoticed && slices.Contains(f.Recovery.Stalled, id)
		// A replica that failed to save its diverged records to a file cannot truncate, and must be copied again. That
		// requires the other full replicas to be in sync, so two full replicas in this state block each other. After a
		// restart, they try again to save the records.
		isUnsaved := stopped.Tail == kafka.TailUnsaved && !p.IsObserver(id)
		if isStuck || isUnsaved && len(triage.BlockingBrokers(f.snapshot, []triage.DivergedReplica{d})) > 0 {
			brokers = insert(brokers, id)
		}
	}
	return brokers
}
