package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/textutil"
)

// checkElectionSuspect finds offline replicas that may have the only copy of acknowledged records:
//
//  1. All in-sync replicas fail while an observer is behind.
//  2. The observer is promoted, and wins an unclean election.
//  3. The old replicas return, and truncate the records that the new leader lacks.
//
// After a failover by this tool, the brokers save those records instead.
func checkElectionSuspect(f *Facts) *Finding {
	if f.Extension.HasBegun {
		return nil
	}
	offline, awaited := f.offline(), elect.Awaited(f.Snapshot, f.election)
	isElected := elect.Elected(f.Snapshot, f.election)
	brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		missedElection := p.HasLeader() && slices.Contains(awaited, id) && isElected(p)
		return slices.Contains(offline, id) && (missedElection || mayHaveUncleanLeader(p))
	})
	if len(brokers) == 0 {
		return nil
	}
	return (&Finding{Nodes: brokers, Partitions: names}).Explain("An unclean election may have left out records of %s. "+
		"Copy the log directories of %s first: a broker that starts deletes the records that its leaders lack.",
		textutil.JoinFirst(names), textutil.Brokers(brokers))
}

// mayHaveUncleanLeader reports whether the leader is alone in the ISR of a topic that allows unclean elections. Kafka
// does not tell clients how a leader was elected, but only a clean election can choose an observer.
func mayHaveUncleanLeader(p health.Partition) bool {
	return p.Topic.UncleanElection && p.HasLeader() && len(p.ISR) == 1 && !p.Lists(p.Leader)
}

// copyLogsFirst adds a condition to the steps that start a broker which may then delete the last copy of records. That
// is a broker of [checkElectionSuspect] or, while a leader has lost records, any broker if some are not guarded.
func copyLogsFirst(f *Facts, findings Findings, steps []advice.Step) {
	suspect, _ := lo.Find(findings, func(finding Finding) bool { return finding.ID == ElectionSuspect })
	for i, step := range steps {
		switch {
		case step.Kind != advice.StartBrokers || step.Forecast.Condition != "":
		case len(f.advisor.Restore) > 0 && !f.Snapshot.GuardsAllReplicas() && steps[0].Kind != advice.StopBrokers:
			steps[i].Forecast.Condition = advice.AfterCopyingAllLogs
		case lo.Some(step.Targets.Brokers, suspect.Nodes):
			steps[i].Forecast.Condition = advice.AfterCopyingOwnLogs
		}
	}
}
