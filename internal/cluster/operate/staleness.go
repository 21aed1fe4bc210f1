package operate

import (
	"fmt"
	"slices"
	"time"

	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// Staleness is how old the winning logs of application topics are. The records that an election gives up are on
// offline brokers and cannot be counted, so this is the only measure of them.
type Staleness struct {
	// Newest and Oldest bound the timestamps of the logs' last records. They are zero if no log has one. An idle
	// partition looks like one that was behind.
	Newest time.Time `json:"newest,omitzero"`
	Oldest time.Time `json:"oldest,omitzero"`
	// Empty names the partitions whose winner has never had a record.
	Empty []string `json:"empty,omitempty"`
	// Reverted names the partitions whose winner was offline in an earlier election, and has no record from after it.
	Reverted []string `json:"reverted,omitempty"`
}

// StalenessOf measures the elections that may lose records. Each must have a winner.
func StalenessOf(elections []Election, open *state.State) Staleness {
	var st Staleness
	for _, e := range elections {
		if e.Safe || textutil.IsInternal(e.Topic) {
			continue
		}

		winner := e.Logs[0]
		epoch, elected := open.Epochs.Get(e.PartitionID)
		if elected && int64(winner.LastEpoch.Value) <= epoch && slices.Contains(open.Brokers, winner.Broker) {
			st.Reverted = append(st.Reverted, e.String())
		}
		if winner.End.Value == 0 {
			st.Empty = append(st.Empty, e.String())
		}

		last := winner.LastTime.UTC()
		if last.After(st.Newest) {
			st.Newest = last
		}
		isOlder := !last.IsZero() && last.Before(st.Oldest)
		if st.Oldest.IsZero() || isOlder {
			st.Oldest = last
		}
	}
	return st
}

// Clause continues a question about the new leaders, as in ", whose last records are dated 3 hours ago". It may be
// empty.
func (st Staleness) Clause() string {
	if st.Newest.IsZero() {
		return ""
	}
	return ", whose last records are dated " + st.Dates()
}

// Risks returns the sentences for [Plan.Risks], which a dry run and --yes print too.
func (st Staleness) Risks() []string {
	var risks []string
	if len(st.Reverted) > 0 {
		risks = append(risks, "This gives up EVERYTHING that was written to "+textutil.JoinFirst(st.Reverted)+
			" since the previous failover: the new leaders have none of it.")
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
