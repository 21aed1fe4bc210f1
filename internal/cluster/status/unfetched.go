package status

import (
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// A route is the connection on which a follower fetches all partitions of one leader.
type route struct{ follower, leader int32 }

// blameLeaders sets f.unfetched, and removes the faults that these leaders explain. It judges all partitions of a
// leader together, because each of them may reveal another stalled follower.
func (f *Facts) blameLeaders() {
	stalled := map[route]bool{}
	for _, r := range f.faultsWhere(isUnexplainedStall) {
		stalled[route{follower: r.broker, leader: r.partition.Leader}] = true
	}
	if len(stalled) == 0 {
		return
	}

	f.unfetched, f.unfetchedPartitions = f.leadersWhere(func(p health.Partition) bool { return nobodyFetches(p, stalled) })
	f.faults = slices.DeleteFunc(f.faults, func(r fault) bool {
		return (isUnexplainedStall(r) || r.Condition == health.CaughtUp) && slices.Contains(f.unfetched, r.partition.Leader)
	})
}

// nobodyFetches reports whether the leader is the likely cause of stalled followers. That is the case if no follower
// appears to fetch, at least two evidently do not, and one of those is needed in the ISR.
func nobodyFetches(p health.Partition, stalled map[route]bool) bool {
	var silent []int32
	hasStall := false
	for _, id := range p.Replicas {
		r := p.Replica(id)
		// The offset of such a follower would not advance even if it were fetching.
		atLogEnd := r.Condition.Healthy() && r.Lag == kafka.Known[int64](0)
		switch {
		case id == p.Leader || r.Condition == health.Offline:
		case stalled[route{follower: id, leader: p.Leader}] && (atLogEnd || r.Condition == health.Stalled):
			silent = append(silent, id)
			hasStall = true
		case atLogEnd && (missingFromISR(p, id) || p.InISR(id) && hangsWithEqualLogs(p)):
			silent = append(silent, id) // its fetch would have let it join the ISR, or moved the high watermark
		case !atLogEnd || !p.Uncommitted:
			return false
		}
	}

	isNeeded := func(id int32) bool { return !p.IsObserver(id) || p.InISR(id) && p.Uncommitted }
	return hasStall && len(silent) > 1 && slices.ContainsFunc(silent, isNeeded)
}

func isUnexplainedStall(r fault) bool { return isStalled(r) && r.Cause == "" }

// hangsWithEqualLogs reports whether writes hang although no member of the ISR is seen to be behind.
func hangsWithEqualLogs(p health.Partition) bool { return p.Hangs() && !p.HasStalledISRMember() }
