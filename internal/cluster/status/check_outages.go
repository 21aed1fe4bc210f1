package status

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// failingWrites returns a finding about partitions that reject writes. The last three arguments complete its summary: a
// singular verb, its plural, and the rest of the clause, as in "has", "have", "no leader".
func failingWrites(f *Facts, names []string, one, more, problem string) *Finding {
	summary := fmt.Sprintf("%s %s %s", fraction(len(names), f.Partitions), plural(len(names), one, more), problem)
	return &Finding{Title: writesFailing, Partitions: names, Summary: summary}
}

func checkBelowMinISR(f *Facts) *Finding {
	if f.BelowMinISR == 0 {
		return nil
	}

	finding := failingWrites(f, f.PartitionsWhere(isBelowMinISR), "is", "are", "below min.insync.replicas")
	if forecast, happens := f.outage().AutomaticPromotion(); happens && f.patchErr == nil {
		finding.Explain("Observers join automatically: %s. Run this command again in a few seconds.", forecast.WritesText())
	}
	finding.Advice = f.outage().PromotionSteps()
	if len(finding.Advice) > 0 {
		finding.Explain("If watch --promote runs, it turns the policy on within seconds, and later off again.")
	}

	// Kafka 3.6 enforces a min.insync.replicas that exceeds the replication factor.
	if topics := f.topicsWhere(func(p health.Partition) bool { return p.MinISR() > len(p.Replicas) }); len(topics) > 0 {
		finding.Advise(advice.AddReplicas, advice.Targets{Topics: topics}, advice.Forecast{Effect: advice.ReachesMinISR})
	}
	return finding
}

func checkNoLeader(f *Facts) *Finding {
	if f.Leaderless == 0 {
		return nil
	}

	finding := failingWrites(f, f.PartitionsWhere(isLeaderless), "has", "have", "no leader")
	ineligible, _ := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		return !p.HasLeader() && slices.Contains(p.LastInSync(), id) && !p.IsOffline(id)
	})
	if len(ineligible) > 0 {
		finding.Explain("%s running, but Kafka elects no leader there: records may have been lost in a crash.",
			Subject("Broker", ineligible, "is", "are"))
	}
	keepers, _ := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		return !p.HasLeader() && p.KeepsLostRecords(id)
	})
	if len(keepers) > 0 {
		finding.Explain("%s records that the last leader had lost.", Subject("Broker", keepers, "keeps", "keep"))
	}
	return finding
}

func checkMaxLagExceeded(f *Facts) *Finding {
	if f.Refused.MaxLag == 0 {
		return nil
	}
	names := f.PartitionsWhere(refusedBy(kafka.SettingMaxLag))
	finding := failingWrites(f, names, "has", "have", "no remote copy within observer.max.lag.ms")
	finding.Advice = f.outage().DisableSteps(kafka.SettingMaxLag, advice.DisableMaxLag, advice.RemovesLagLimit)
	return finding.Explain("acks=all is rejected on %s: no remote copy has caught up within observer.max.lag.ms.",
		textutil.JoinFirst(names))
}

func checkLeaseExpired(f *Facts) *Finding {
	if f.Refused.Lease == 0 {
		return nil
	}

	leaders, names := f.leadersWhere(refusedBy(kafka.SettingLease))
	finding := failingWrites(f, names, "has", "have", "a leader whose observer.lease.ms has expired")
	finding.Nodes = leaders
	finding.Explain("Client requests to %s are rejected: %s lost contact with the controllers and with a replica for "+
		"longer than observer.lease.ms.", textutil.JoinFirst(names), Subject("broker", leaders, "has", "have"))

	effect := advice.ExplainsLostLease
	if lo.Every(health.ClocksOf(f.Snapshot).Behind.Brokers, leaders) {
		effect = advice.ExplainsLateMetadata
	}
	finding.Advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: effect})
	disable := f.outage().DisableSteps(kafka.SettingLease, advice.DisableLease, advice.UnfencesLeaders)
	finding.Advice = append(finding.Advice, disable...)
	return finding
}

func refusedBy(setting kafka.Setting) func(health.Partition) bool {
	return func(p health.Partition) bool { return p.State() == health.Refused && p.RefusedBy == setting }
}

func checkWritesHanging(f *Facts) *Finding {
	if f.Hanging == 0 {
		return nil
	}
	names := f.PartitionsWhere(health.Partition.Hangs)
	finding := failingWrites(f, names, "waits", "wait", "for in-sync replicas that do not fetch")
	finding.Title = writesHanging
	finding.Nodes, _ = f.ReplicasWhere(func(p health.Partition, id int32) bool {
		isSuspect := p.Replica(id).Condition == health.Stalled || hangsWithEqualLogs(p)
		return p.InISR(id) && isSuspect && !slices.Contains(f.unfetched, p.Leader)
	})
	return finding
}

func checkRecordsLost(f *Facts) *Finding {
	d := f.Divergence
	switch n := len(d.partitions); {
	case len(d.SoleCopies) > 0:
		summary := "only followers have the records of " + partitions(len(d.SoleCopies))
		return &Finding{Title: logsLost, Partitions: d.partitions, Summary: summary, Advice: f.advisor.Rescue.Steps}
	case n > 0 && !d.Expected && !d.mayBeRoutine:
		summary := fmt.Sprintf("the %s of %s lost records that another replica still has",
			plural(n, "leader", "leaders"), countOf(n, "has", "have"))
		return &Finding{Title: recordsLost, Partitions: d.partitions, Summary: summary}
	}
	return nil
}

func checkReplicaDiverged(f *Facts) *Finding {
	if !f.HasDiverged() {
		return nil
	}

	finding := describeFaults(f.faultsWhere(isDiverged))
	finding.Summary = countOf(len(f.Divergence.partitions), "has", "have") + " a diverged replica"
	if f.Divergence.mayBeRoutine {
		finding.Explain("These may be unacknowledged writes from a change of leader, which the replica discards when it " +
			"fetches again. First wait for any restart to finish, and remove any replication throttle.")
	}
	return finding
}
