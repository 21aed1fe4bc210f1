package operate

import (
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// CopyReason says why a replica cannot be truncated in place, so that it has to be deleted and copied again.
type CopyReason string

// The reasons for a full copy.
const (
	// CopyIncomplete replicas lack the leader's first records, which no truncation brings back.
	CopyIncomplete CopyReason = "incomplete"
	// CopyNoTopicID means that a release cannot name the topic.
	CopyNoTopicID CopyReason = "no-topic-id"
	// CopyUnsaved stands for [kafka.TailUnsaved].
	CopyUnsaved CopyReason = "unsaved"
	// CopyCompacted stands for [kafka.TailCompacted].
	CopyCompacted CopyReason = "compacted"
	// CopyMissedTombstones replicas would keep keys whose tombstones the leader may already have removed.
	CopyMissedTombstones CopyReason = "missed-tombstones"
	// CopyOffloaded replicas have diverged before their first local segment. A truncation would move their log start
	// offset there, and as leaders they would then delete the older segments from tiered storage.
	CopyOffloaded CopyReason = "offloaded"
	// CopyOtherOffset means that the broker would not truncate exactly where the export begins.
	CopyOtherOffset CopyReason = "other-offset"
)

// CopyReason returns why the replica cannot be truncated in place, or "" if there is no known obstacle. s is the
// snapshot that d comes from, and recoveryBegan is the start of the open recovery.
func (d DivergedReplica) CopyReason(s *kafka.Snapshot, recoveryBegan time.Time) CopyReason {
	p, _ := health.Find(s, d.PartitionID)
	stopped, isStopped := p.Stopped(d.Observer.Broker)

	switch {
	case d.Observer.Incomplete:
		return CopyIncomplete
	case p.Topic.ID == [16]byte{}:
		return CopyNoTopicID
	case stopped.Tail == kafka.TailUnsaved:
		return CopyUnsaved
	case stopped.Tail == kafka.TailCompacted:
		return CopyCompacted
	case p.Topic.Compacted && !d.awayLessThan(p.Topic.DeleteRetention, recoveryBegan):
		return CopyMissedTombstones
	case d.Observer.LocalStart > max(d.Observer.Common.Value, d.Observer.Start.Value):
		return CopyOffloaded
	case isStopped && max(stopped.From, d.Observer.Start.Value) != d.Unshared(d.Observer).From:
		return CopyOtherOffset
	}
	return ""
}

// awayLessThan reports whether the replica is known to have followed its leader within the given time. Its newest
// record alone does not show that, because a site that is cut off can go on writing after a failover.
func (d DivergedReplica) awayLessThan(limit time.Duration, recoveryBegan time.Time) bool {
	age := time.Since(d.Observer.LastTime)
	if age < -kafka.ClockSkew {
		return false // Producers choose timestamps, and one in the future proves nothing.
	}
	return max(age, time.Since(recoveryBegan)) < limit
}

// In returns the same replica as the later view p shows it. covered reports whether all records that are diverged in p
// were already diverged in d, so that an export of d has them.
func (d DivergedReplica) In(p health.Partition) (later DivergedReplica, covered bool) {
	later = NewDivergedReplica(p, d.Observer.Broker)
	before := d.Unshared(d.Observer)
	after := later.Unshared(later.Observer)

	// Under another epoch, the same offsets can hold other records.
	sameLog := later.Observer.Common.Known && later.Observer.LastEpoch == d.Observer.LastEpoch
	return later, sameLog && before.From <= after.From && after.Until <= before.Until
}
