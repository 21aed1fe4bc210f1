package triage

import (
	"fmt"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Staleness describes the age of the last records on the replicas that win unclean elections. It ignores internal
// topics. The records that the elections lose are on offline brokers and cannot be counted, so this age is the only
// indication of how much is lost.
type Staleness struct {
	// Newest and Oldest are the latest and earliest timestamps among the logs' last records, or zero if there are no
	// timestamps. An old timestamp can mean that the replica was behind, or only that the partition was idle.
	Newest time.Time `json:"newest,omitzero"`
	Oldest time.Time `json:"oldest,omitzero"`
	// Empty lists the partitions whose new leader has never had a record.
	Empty []string `json:"empty,omitempty"`
	// Reverted lists the partitions whose new leader was offline during an earlier failover, and may lack everything that
	// was written since.
	Reverted []string `json:"reverted,omitempty"`
	// BeyondMaxLag lists the partitions that can lose more than their observer.max.lag.ms.
	BeyondMaxLag []string `json:"beyondMaxLag,omitempty"`
}

// StalenessOf returns the staleness of the elections that may lose records. Each election must have a winner.
func StalenessOf(s *kafka.Snapshot, elections []Election, history History) Staleness {
	var st Staleness
	for _, e := range elections {
		if e.Safe || textutil.IsInternal(e.Topic) {
			continue
		}

		winner := e.Logs[0]
		p, _ := health.Find(s, e.PartitionID)
		if p.MayLoseMoreThanMaxLag() {
			st.BeyondMaxLag = append(st.BeyondMaxLag, e.String())
		}
		if history.reverts(p, winner) {
			st.Reverted = append(st.Reverted, e.String())
		}
		if winner.End.Value == 0 {
			st.Empty = append(st.Empty, e.String())
		}
		st.Include(winner.LastTime.UTC())
	}
	return st
}

// Include extends the range of timestamps. It ignores the zero time.
func (st *Staleness) Include(last time.Time) {
	if last.After(st.Newest) {
		st.Newest = last
	}
	if !last.IsZero() && (st.Oldest.IsZero() || last.Before(st.Oldest)) {
		st.Oldest = last
	}
}

// Clause returns text to append to the confirmation prompt, such as ", whose last records are dated 3 hours ago". It
// returns "" if there are no timestamps.
func (st Staleness) Clause() string {
	if st.Newest.IsZero() {
		return ""
	}
	return ", whose last records are dated " + st.Dates()
}

// Risks returns warnings for [Plan.Risks]. Unlike the prompt, they are also printed with --dry-run and --yes.
func (st Staleness) Risks() []string {
	var risks []string
	if len(st.Reverted) > 0 {
		risks = append(risks, "This may discard EVERYTHING that was written to "+textutil.JoinFirst(st.Reverted)+
			" since the previous failover, during which the new leaders were offline (--revert-failover).")
	}
	if len(st.BeyondMaxLag) > 0 {
		risks = append(risks, "The lag limit (observer.max.lag.ms) may not hold for "+textutil.JoinFirst(st.BeyondMaxLag)+
			". It covers only the most up-to-date remote copy, which may be lost, so any amount of records can be missing.")
	}
	return risks
}

// Dates formats the timestamps of the last records, as in "3 s to 2 hours ago". Newest must not be zero. Producers
// choose timestamps, so they are only an estimate of the records' age.
func (st Staleness) Dates() string {
	least := formatAge(time.Since(st.Newest))
	most := formatAge(time.Since(st.Oldest))
	switch {
	case time.Until(st.Oldest) > time.Second:
		return "in the future"
	case time.Until(st.Newest) > time.Second:
		return "from " + most + " ago into the future"
	case least == most:
		return least + " ago"
	}
	return least + " to " + most + " ago"
}

func formatAge(age time.Duration) string {
	switch {
	case age < 5*time.Minute:
		return fmt.Sprintf("%.0f s", max(0, age.Seconds()))
	case age < 2*time.Hour:
		return fmt.Sprintf("%.0f minutes", age.Minutes())
	}
	return fmt.Sprintf("%.0f hours", age.Hours())
}
