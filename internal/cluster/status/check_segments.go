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
func checkLeaderStartsLate(f *Facts) *Finding {
	var gaps []string
	brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		from, isLost := f.Snapshot.States[id].LostStart[p.PartitionID()]
		if start := p.Log(id).Start; isLost && start.Known {
			gaps = append(gaps, fmt.Sprintf("%s (offsets %d to %d)", p.Name(), from, start.Value-1))
			return true
		}
		return false
	})
	if len(brokers) == 0 {
		return nil
	}
	finding := &Finding{Summary: Subject("broker", brokers, "has", "have") + " lost old records", Nodes: brokers}
	finding.Partitions = names
	return finding.Explain("The first segments of %s are missing on the leader, so consumers cannot read them. The "+
		"other replicas keep theirs, and one that is behind cannot catch up. One that has begun to copy a compacted log "+
		"again keeps them in the subdirectory observer-old-copy-*.", textutil.JoinFirst(gaps)).
		Advise(advice.HelpRunbook, advice.Targets{}, chooseLog.Forecast)
}

// checkOldCopyKept finds the segments that a replica has set aside, and whose records its leader may lack.
func checkOldCopyKept(f *Facts) *Finding {
	finding, copies := findOldCopies(f, func(id int32) map[kafka.PartitionID]string {
		return f.Snapshot.States[id].OldCopy
	})
	if finding == nil {
		return nil
	}
	finding.Summary = Subject("broker", finding.Nodes, "keeps", "keep") + " records that a leader may lack"
	return finding.Explain("The leader of %s may lack records that were set aside, because a replica was removed or "+
		"copied its log again. They are in %s.", textutil.JoinFirst(finding.Partitions), copies).
		Advise(advice.HelpRunbook, advice.Targets{}, advice.Forecast{Effect: advice.ComparesOldCopy})
}

// checkOldKeysKept finds the keys that have disappeared from a compacted log while a replica was away.
func checkOldKeysKept(f *Facts) *Finding {
	finding, copies := findOldCopies(f, func(id int32) map[kafka.PartitionID]string {
		return f.Snapshot.States[id].OldKeys
	})
	if finding == nil {
		return nil
	}
	finding.Summary = Subject("broker", finding.Nodes, "keeps", "keep") + " keys that were deleted or lost"
	return finding.Explain("Keys have disappeared from %s while a replica was away for longer than "+
		"delete.retention.ms. Either applications have deleted them, or a leader has lost them. They are in %s.",
		textutil.JoinFirst(finding.Partitions), copies).
		Advise(advice.HelpRunbook, advice.Targets{}, advice.Forecast{Effect: advice.ComparesOldCopy})
}

// findOldCopies returns the brokers and partitions that have a directory, and a list of the directories for people.
func findOldCopies(f *Facts, directories func(broker int32) map[kafka.PartitionID]string) (*Finding, string) {
	var copies, names []string
	var brokers []int32
	keepers := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return len(directories(b.ID)) > 0 })
	for p := range health.Partitions(f.Snapshot) {
		for _, id := range keepers {
			if directory, isKept := directories(id)[p.PartitionID()]; isKept {
				copies = append(copies, fmt.Sprintf("%s on broker %d", textutil.Sanitize(directory), id))
				brokers, names = insert(brokers, id), append(names, p.Name())
			}
		}
	}
	if len(brokers) == 0 {
		return nil, ""
	}
	return &Finding{Nodes: brokers, Partitions: slices.Compact(names)}, textutil.JoinFirst(copies)
}
