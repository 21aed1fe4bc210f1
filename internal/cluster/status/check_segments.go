package status

import (
	"fmt"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/textutil"
)

// This file contains the checks for segments that a leader may lack, although no replica has stopped.

// checkLeaderStartsLate finds the leaders that lack records which neither retention nor DeleteRecords has removed.
func checkLeaderStartsLate(f *facts) *Finding {
	var gaps []string
	brokers, names := f.replicasWhere(func(p health.Partition, id int32) bool {
		from, isLost := f.snapshot.States[id].LostStart[p.PartitionID()]
		if start := p.Log(id).Start; isLost && start.Known {
			gaps = append(gaps, fmt.Sprintf("%s (offsets %d to %d)", p.Name(), from, start.Value-1))
			return true
		}
		return false
	})
	if len(brokers) == 0 {
		return nil
	}
	finding := &Finding{Summary: subject("broker", brokers, "has", "have") + " lost old records", Nodes: brokers}
	finding.Partitions = names
	return finding.explain("The first segments of %s are missing on the leader, so consumers cannot read them. The "+
		"other replicas keep theirs, and one that is behind cannot catch up.", textutil.JoinFirst(gaps)).
		advise(advice.HelpRunbook, advice.Targets{}, chooseLog.Forecast)
}

// checkOldCopyKept finds the compacted logs whose leader has changed while they were copied again.
func checkOldCopyKept(f *facts) *Finding {
	var copies []string
	brokers, names := f.replicasWhere(func(p health.Partition, id int32) bool {
		directory, isKept := f.snapshot.States[id].OldCopy[p.PartitionID()]
		if isKept {
			copies = append(copies, fmt.Sprintf("%s on broker %d", textutil.Sanitize(directory), id))
		}
		return isKept
	})
	if len(brokers) == 0 {
		return nil
	}
	finding := &Finding{Nodes: brokers, Partitions: names}
	finding.Summary = subject("broker", brokers, "keeps", "keep") + " records that a leader may lack"
	return finding.explain("The leader of %s has changed while a replica was copying the log again. The old segments "+
		"are in %s.", textutil.JoinFirst(names), textutil.JoinFirst(copies)).
		advise(advice.HelpRunbook, advice.Targets{}, chooseLog.Forecast)
}
