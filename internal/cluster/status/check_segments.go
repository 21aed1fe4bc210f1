package status

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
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
		"other replicas keep theirs, and one that is behind cannot catch up. One that has begun to copy a compacted log "+
		"again keeps them in the subdirectory observer-old-copy-*.", textutil.JoinFirst(gaps)).
		advise(advice.HelpRunbook, advice.Targets{}, chooseLog.Forecast)
}

// checkOldCopyKept finds the segments that a replica has set aside, and whose records its leader may lack.
func checkOldCopyKept(f *facts) *Finding {
	var copies, names []string
	var brokers []int32
	keepers := f.snapshot.BrokersWhere(func(b kafka.Broker) bool { return len(f.snapshot.States[b.ID].OldCopy) > 0 })
	for p := range health.Partitions(f.snapshot) {
		for _, id := range keepers {
			if directory, isKept := f.snapshot.States[id].OldCopy[p.PartitionID()]; isKept {
				copies = append(copies, fmt.Sprintf("%s on broker %d", textutil.Sanitize(directory), id))
				brokers, names = insert(brokers, id), append(names, p.Name())
			}
		}
	}
	names = slices.Compact(names)
	if len(brokers) == 0 {
		return nil
	}
	finding := &Finding{Nodes: brokers, Partitions: names}
	finding.Summary = subject("broker", brokers, "keeps", "keep") + " records that a leader may lack"
	return finding.explain("The leader of %s may lack records that were set aside, because a replica was removed or "+
		"copied its log again. They are in %s.", textutil.JoinFirst(names), textutil.JoinFirst(copies)).
		advise(advice.HelpRunbook, advice.Targets{}, chooseLog.Forecast)
}
