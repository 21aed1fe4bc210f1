package state

import (
	"encoding/json"
	"maps"
	"strings"

	"observer-patch/internal/cluster/kafka"
)

// The state of a recovery is stored in the cluster's dynamic configuration, whose size is limited. A salvage must check
// that its state will fit before it exports the lost records, but the exact size is known only afterwards. The check
// therefore uses these estimates.
const (
	// TailBytes is the stored size for each partition with exported records.
	TailBytes = 60
	// ApprovalBytes is the stored size of one [kafka.TruncationApproval].
	ApprovalBytes = 40
)

// MaxApprovals returns how many truncation approvals may be stored at a time. An approval permits one diverged replica
// to truncate its log.
func (st *Store) MaxApprovals() int {
	if st.zooKeeper {
		return 2000
	}
	return 20_000
}

// Check returns a [kafka.CapacityError] if the cluster cannot hold what a run is about to store. It sends no request.
//
// Check calls the given function on a copy of the state, to apply the run's changes. To the size of the result, it adds
// the given configuration updates, and the given number of bytes as an estimate of further growth.
func (st *Store) Check(s *kafka.Snapshot, record func(*State), config kafka.ConfigUpdates, bytes int) error {
	state, err := st.State.Clone()
	if err != nil {
		return err
	}
	state.Failovers = s.Observers.Failovers()
	record(state)

	updates, err := st.updates(s.Observers, state)
	if err != nil {
		return err
	}
	maps.Copy(updates, config)
	updates[kafka.NotePrefix+"estimate"] = new(strings.Repeat("x", bytes))
	return s.Observers.CheckCapacity(updates)
}

// Clone returns a deep copy of the state, without its failovers.
func (state *State) Clone() (*State, error) {
	document, err := json.Marshal(state)
	if err != nil {
		return nil, err
	}

	copied := &State{Failovers: kafka.Failovers{}}
	return copied, json.Unmarshal(document, copied)
}
