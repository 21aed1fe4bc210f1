package kafka

import (
	"cmp"
	"slices"
	"time"
)

// NoEpoch is the leader epoch of a log that has none.
const NoEpoch int32 = -1

// Log is one replica's log, as that replica's broker reports it.
type Log struct {
	Broker int32
	// Diverged reports that the log holds records that the leader does not.
	Diverged bool
	// MayBeUncommitted reports that all diverged records are above the replica's own high watermark. That is normal after
	// a change of leader, until the replica fetches again. It is not proof that the records were never acknowledged.
	MayBeUncommitted bool
	// Stalled reports that the log differs from the leader's, and did not change during [CatchUpWindow].
	Stalled bool
	// Detached reports that an observer is not fetching, although its log ends where the leader's does. The observer has
	// either stopped, or received no response for replica.lag.time.max.ms.
	Detached bool
	// StartsLate reports that the log lacks some of the leader's first records, although the leader's current retention
	// would keep them. Fetching never restores these records. Without a leader, the log is compared with the other logs.
	StartsLate bool
	// Incomplete reports that the log starts late, and that a loss of records is the likely cause. It is never set
	// for an in-sync full replica.
	Incomplete bool
	// trusted caches [Snapshot.trusted].
	trusted bool
	// Watermark is the last sample of the replica's high watermark. It is read whenever Epochs is.
	Watermark int64
	// Start is the log start offset, including records in tiered storage.
	Start Value[int64]
	// LocalStart is the offset below which a diverged replica of a tiered topic has its records only in remote storage.
	// It is zero for all other logs.
	LocalStart int64
	// End is the log end offset. For a fetching follower it is capped at the leader's End, so that the two are
	// comparable under concurrent writes.
	End Value[int64]
	// Common is the end offset of the prefix that this log shares with the leader's log. It can be below Start. It is not
	// set for in-sync full replicas.
	Common Value[int64]
	// Trail is an upper bound on the number of offsets that a follower lacked when the leader was sampled.
	Trail int64
	Delay Delay

	// Epochs is the leader epoch history, oldest first (KIP-101). Like LastEpoch and LastTime, it is read for all live
	// logs of a partition that is leaderless or has a diverged replica.
	Epochs []EpochEnd
	// LastEpoch is the leader epoch of the last record, even an expired one. Rank logs by the pair (LastEpoch, End),
	// never by End alone.
	LastEpoch Value[int32]
	// LastTime is the largest timestamp in the local log, or zero; CreateTime unless the topic uses LogAppendTime.
	LastTime time.Time

	// Problem explains why the log could not be read completely. It is empty on success.
	Problem string
	// NeedsRead is set if the Problem is that the principal lacks READ on the topic.
	NeedsRead bool

	// candidate is the leader's epoch that [inspection.confirmPrefixes] compares next.
	candidate EpochEnd
}

// Delay is the age of the oldest record that a follower lacks. The bounds are measured on this host's monotonic clock.
type Delay struct {
	// Min is how long the follower was seen to lack a record.
	Min time.Duration
	// Max is known only if the follower has caught up with a sample of the leader's log end offset.
	Max Value[time.Duration]
	// Estimate is set only if Max is unknown. It relies on record timestamps, which producers can choose freely.
	Estimate Value[time.Duration]
}

// EpochEnd is the exclusive end offset of a leader epoch in one log.
type EpochEnd struct {
	Epoch int32 `json:"epoch"`
	End   int64 `json:"end"`
}

// Log returns the log of the broker's replica. If it was not read, all its values are unknown.
func (p *Partition) Log(broker int32) Log {
	for i := range p.Logs {
		if p.Logs[i].Broker == broker {
			return p.Logs[i]
		}
	}
	return Log{Broker: broker, Problem: "not read"}
}

// Empty reports whether the log is known to hold no records.
func (l Log) Empty() bool { return l.End.Known && l.End.Value <= l.Start.Value }

// CommonEnd returns the offset from which two logs differ, or the end of the shorter one if it is a prefix of the other
// (KIP-279). Offsets that one log has expired count as common, unless the remaining epochs rule that out. The result
// is symmetric, and unknown unless both epoch histories were read.
func (l Log) CommonEnd(other Log) Value[int64] {
	if !l.LastEpoch.Known || !other.LastEpoch.Known {
		return Value[int64]{}
	}
	if len(l.Epochs) == 0 || len(other.Epochs) == 0 {
		return Known(min(l.End.Value, other.End.Value))
	}

	for _, e := range slices.Backward(l.Epochs) {
		if i, shared := other.findEpoch(e.Epoch); shared {
			return Known(min(e.End, other.Epochs[i].End))
		}
	}

	first := max(l.Epochs[0].Epoch, other.Epochs[0].Epoch)
	return Known(min(l.endBefore(first), other.endBefore(first)))
}

// Holds reports whether l contains the records [from, until) of another log. lastEpoch is the leader epoch of the last
// of these records. Checking that epoch is enough, because logs with the same epoch at an offset are identical up to
// that offset (KIP-101). Holds returns false unless Epochs was read.
func (l Log) Holds(from, until int64, lastEpoch int32) bool {
	i, found := l.findEpoch(lastEpoch)
	return found && l.Start.Value <= from && until <= l.Epochs[i].End
}

func (l Log) findEpoch(epoch int32) (int, bool) {
	return slices.BinarySearchFunc(l.Epochs, epoch, func(e EpochEnd, epoch int32) int {
		return cmp.Compare(e.Epoch, epoch)
	})
}

// EndOf returns the end offset of the given leader epoch and all earlier ones. It needs [Log.Epochs].
func (l Log) EndOf(epoch int32) int64 { return l.endBefore(epoch + 1) }

// endBefore returns the end offset of the epochs that precede the given one.
func (l Log) endBefore(epoch int32) int64 {
	if i, _ := l.findEpoch(epoch); i > 0 {
		return l.Epochs[i-1].End
	}
	return l.Start.Value
}

// OffsetRange is the offsets [From, Until) of a log.
type OffsetRange struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
}
