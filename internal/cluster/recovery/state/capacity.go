package state

import (
	"encoding/json"
	"maps"
	"strings"

	"observer-patch/internal/cluster/kafka"
)

// What a salvage adds to the notes is known only after its export. These are estimates, in stored bytes.
const (
	// TailBytes is for a partition with exported records.
	TailBytes = 60
	// ApprovalBytes is for each of at most [Store.MaxApprovals] replicas.
	ApprovalBytes = 40
)

// MaxApprovals returns how many approvals may be stored at a time.
func (st *Store) MaxApprovals() int {
	if st.zooKeeper {
		return 2000
	}
	return 20_000
}

// Check returns a [kafka.CapacityError] if the cluster cannot hold what a run is about to store. It sends no request.
// record changes a copy of the state as the run will, config has the run's other changes to the cluster defaults, and
// bytes is an estimate of what record cannot foresee.
func (st *Store) Check(s *kafka.Snapshot, record func(*State), config kafka.ConfigUpdates, bytes int) error {
	state, err := clone(st.State)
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

func clone[T any](original *T) (*T, error) {
	document, err := json.Marshal(original)
	if err != nil {
		return nil, err
	}

	copied := new(T)
	return copied, json.Unmarshal(document, copied)
}
