package operate

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// ElectionNote is the name of the note [Election].
const ElectionNote = "election"

// Election records that an operator has promoted the observer of a leaderless partition, which prepares an unclean
// election. Kafka does not tell clients how a leader was elected.
type Election struct {
	// Offline lists the brokers that had the offline replicas of such partitions.
	Offline []int32 `json:"offline"`
}

// LoadElection returns the note, which is empty if there is none. It fails if the note is damaged.
func LoadElection(s *kafka.Snapshot) (e Election, err error) {
	_, err = s.Observers.ReadNote(ElectionNote, &e)
	return e, err
}

// Awaited returns the brokers of the note that are offline now.
func (e Election) Awaited(s *kafka.Snapshot) []int32 {
	return s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(e.Offline, b.ID) })
}

// NoteElection adds the note to updates that change roles, and removes the brokers that have returned from it.
func NoteElection(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	e, _ := LoadElection(s) // a damaged note must not prevent a promotion, and is replaced
	after := s.Observers.With(updates)
	for p := range health.Partitions(s) {
		isPromoted := func(id int32) bool { return p.IsObserver(id) && !p.Under(after).IsObserver(id) }
		if !p.HasLeader() && slices.ContainsFunc(p.Replicas, isPromoted) {
			e.Offline = lo.Union(e.Offline, p.Replicas)
		}
	}

	var content any
	e.Offline = e.Awaited(s)
	if len(e.Offline) > 0 {
		content = e
	}
	addNote(s, updates, ElectionNote, content)
}

// addNote adds a note to the updates. It omits a note that does not fit, because the change of roles matters more.
func addNote(s *kafka.Snapshot, updates kafka.ConfigUpdates, name string, content any) {
	note, err := s.Observers.NoteUpdates(name, content)
	if err == nil && !s.Observers.Reflects(note) && s.Observers.CheckCapacity(lo.Assign(updates, note)) == nil {
		maps.Copy(updates, note)
	}
}
