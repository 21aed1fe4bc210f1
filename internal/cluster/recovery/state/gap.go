package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// GapRequest maps topics, or [kafka.ClusterDefault], to the size of the offset gap that the operator requested. A gap
// is a range of offsets that a new leader skips, so that it does not reuse the offsets of lost records. A size is a
// number of offsets, [kafka.NoGap] or [EstimatedGap].
type GapRequest map[string]int64

// EstimatedGap asks for a size that is derived from the topic's log.
const EstimatedGap int64 = 0

// OffsetCheck compares the offsets of lost records with the gaps in the leaders' logs. It leaves out Kafka's internal
// topics, which never get a gap.
type OffsetCheck struct {
	// Covered counts the partitions whose lost offsets are all within gaps.
	Covered int `json:"covered"`
	// Reused are the lost offsets that other records have taken, or will take.
	Reused []ReusedOffsets `json:"reused,omitempty"`
	// Unchecked are the partitions without a leader, or whose leader's log cannot be read at the lost offsets.
	Unchecked []kafka.PartitionID `json:"unchecked,omitempty"`
}

// ReusedOffsets are offsets of one partition that have different records before and after a loss.
type ReusedOffsets struct {
	kafka.PartitionID
	kafka.OffsetRange
}

// checkOffsets determines whether the leaders' gaps cover the offsets of the lost records. It finds those records in
// diverged replicas, and in the files to which brokers copy records before truncating them. It skips files that are
// already exported (see [Settled]). It does not use the stored state, so it also works after unclean elections that
// Kafka has made by itself.
func checkOffsets(s *kafka.Snapshot, settled Settled) OffsetCheck {
	tails := s.LostTails(settled.Lacks)

	var check OffsetCheck
	for _, id := range slices.SortedFunc(maps.Keys(tails), kafka.PartitionID.Compare) {
		if p := s.Partition(id.Topic, id.Partition); p != nil && kafka.TakesGap(id.Topic) {
			check.add(id, p.Log(p.Leader), tails[id])
		}
	}
	return check
}

func (c *OffsetCheck) add(id kafka.PartitionID, leader kafka.Log, tails []kafka.LostTail) {
	var reused []kafka.OffsetRange
	for _, tail := range tails {
		if !leader.GapsFrom.Known || tail.From < leader.GapsFrom.Value {
			c.Unchecked = append(c.Unchecked, id)
			return
		}
		reused = append(reused, tail.Without(slices.Concat(leader.Gaps, tail.Gaps))...)
	}

	if len(reused) == 0 {
		c.Covered++
	}
	for _, offsets := range merge(reused) {
		c.Reused = append(c.Reused, ReusedOffsets{PartitionID: id, OffsetRange: offsets})
	}
}

// merge sorts ranges, and joins the ones that overlap or touch.
func merge(ranges []kafka.OffsetRange) []kafka.OffsetRange {
	slices.SortFunc(ranges, func(a, b kafka.OffsetRange) int { return cmp.Compare(a.From, b.From) })

	var merged []kafka.OffsetRange
	for _, r := range ranges {
		if last := len(merged) - 1; last >= 0 && r.From <= merged[last].Until {
			merged[last].Until = max(merged[last].Until, r.Until)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// Findings describes the result in sentences.
func (c OffsetCheck) Findings() []string {
	var lines []string
	if len(c.Reused) > 0 {
		names := lo.Uniq(lo.Map(c.Reused, func(r ReusedOffsets, _ int) string { return r.PartitionID.String() }))
		lines = append(lines, "New records reuse lost offsets of "+textutil.JoinFirst(names)+
			". 'salvage report' shows where consumers that store their own offsets must resume.")
	}

	if len(c.Unchecked) > 0 {
		names := lo.Map(c.Unchecked, func(id kafka.PartitionID, _ int) string { return id.String() })
		lines = append(lines,
			"Whether new records reuse lost offsets of "+textutil.JoinFirst(names)+" is unknown.")
	}

	if c.Covered > 0 {
		lines = append(lines, "On "+textutil.Count(c.Covered, "partition")+", the offset gap covers all lost offsets so far.")
	}
	return lines
}
