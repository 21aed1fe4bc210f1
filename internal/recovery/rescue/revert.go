package rescue

import (
	"cmp"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// HistoryOf returns what a recovery, which may be nil, and the failovers before it mean for an election.
func HistoryOf(s *kafka.Snapshot, open *state.State) triage.History {
	return triage.History{Reverts: revertCheck(s, open), QuorumRecovered: open != nil && open.QuorumRecovered}
}

// revertCheck returns a function that reports whether electing a log may revert an earlier failover or election:
//
//  1. A failover moves a partition to west while a broker in east is offline.
//  2. West is lost too. The broker in east returns, but has no leader to fetch from.
//  3. Electing that broker discards everything that was written since the failover.
//
// open may be nil.
func revertCheck(s *kafka.Snapshot, open *state.State) func(health.Partition, kafka.Log) bool {
	open = cmp.Or(open, &state.State{})
	failback, _ := operate.LoadFailback(s) // 'status' reports a damaged note
	return func(p health.Partition, winner kafka.Log) bool {
		// A failover stores the leader epoch and its winner's log end offset before each election.
		epoch, planned := open.Epochs.Get(p.PartitionID())
		end, _ := open.TruncationOffsets.Get(p.PartitionID())
		wasElected := planned && (p.HasLeader() || p.HadLeaderSince(int32(epoch)))
		isPlannedWinner := planned && open.Running != nil && winner.End.Value == end

		switch {
		case textutil.IsInternal(p.Topic.Name):
			return false
		case wasElected:
			wasOffline := slices.Contains(open.Brokers, winner.Broker) || open.HasWrittenOff(winner.Broker)
			hasFetchedSince := int64(winner.LastEpoch.Value) > epoch
			return wasOffline && !hasFetchedSince
		case isPlannedWinner && !open.Running.Revert: // an interrupted failover has accepted it without --revert-failover
			return false
		default: // without an election, no leader epoch shows whether the replica has fetched since the failover
			return slices.Contains(failback.Absent, winner.Broker)
		}
	}
}
