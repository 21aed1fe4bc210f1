package roles

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

const switchoverNote = "switchover"

// SwitchoverRequest contains the arguments of a [Switchover]. Between the two steps, it is stored as a note, which is
// state that this tool keeps in the cluster's dynamic configuration. Without the note, an interrupted switchover would
// look like a cluster that has no observers.
type SwitchoverRequest struct {
	Racks         []string `json:"racks"`
	Topics        []string `json:"topics,omitempty"`
	IgnoredTopics []string `json:"ignoredTopics,omitempty"`
	// Before holds the observer lists from before the first step, in case a failover interrupts the switchover.
	Before map[string]string `json:"before,omitempty"`
	// Failback is set instead of the other fields for a failback, which has its own note.
	Failback bool `json:"-"`
}

// Validate is called by [kafka.Observers.ReadNote]. Other clients can write the note, and its values end up in a
// suggested command line, so they must be checked.
func (n *SwitchoverRequest) Validate() error {
	for _, topic := range slices.Concat(n.Topics, n.IgnoredTopics) {
		if !kafka.IsTopicName(topic) || strings.HasPrefix(topic, "--") {
			return fmt.Errorf("%q cannot be passed as a topic", topic)
		}
	}
	if strings.ContainsFunc(strings.Join(n.Racks, ""), unicode.IsControl) {
		return fmt.Errorf("the racks %q have a control character", n.Racks)
	}
	return (&operate.Failback{Before: n.Before}).Validate()
}

// LoadSwitchover returns the unfinished switchover. It returns nil if there is none, or if another command has since
// put all full replicas on one site. It fails if the note is damaged.
func LoadSwitchover(s *kafka.Snapshot) (*SwitchoverRequest, error) {
	if back, _ := operate.LoadFailback(s); back.Begun { // NeedsFailback reports errors
		return &SwitchoverRequest{Failback: true}, nil
	}

	n := &SwitchoverRequest{}
	if stored, err := s.Observers.ReadNote(switchoverNote, n); err != nil || !stored {
		return nil, err
	}

	for p := range health.Partitions(s) {
		isSelected := operate.Selector(n.Topics).HasTopic(p.Topic.Name) && !slices.Contains(n.IgnoredTopics, p.Topic.Name)
		if isSelected && n.isHalfway(p) {
			return n, nil
		}
	}
	return nil, nil
}

// isHalfway reports whether the partition has full replicas both inside and outside the target racks.
func (n *SwitchoverRequest) isHalfway(p health.Partition) bool {
	var inside, outside bool
	for _, broker := range p.Replicas {
		switch {
		case p.Lists(broker):
		case slices.Contains(n.Racks, p.Snapshot.Broker(broker).Rack):
			inside = true
		default:
			outside = true
		}
	}
	return inside && outside
}

// Plan calls [PlanFailback] or [PlanSwitchover].
func (n *SwitchoverRequest) Plan(s *kafka.Snapshot) (Switchover, error) {
	if n.Failback {
		return PlanFailback(s)
	}
	return PlanSwitchover(s, n.Racks, operate.TopicSelection{Named: n.Topics, Ignored: n.IgnoredTopics})
}

// Step returns the command that finishes the switchover.
func (n *SwitchoverRequest) Step() advice.Step {
	return advice.Step{
		Kind:     advice.Switchover,
		Targets:  advice.Targets{Racks: n.Racks, Topics: n.Topics, IgnoredTopics: n.IgnoredTopics, Failback: n.Failback},
		Forecast: advice.Forecast{Effect: advice.ResumesRecovery},
	}
}

// planNotes adds the changes of notes to the two steps. A note changes in the same request as the observer lists, so
// that the two agree wherever the command is interrupted.
func (sw *Switchover) planNotes(s *kafka.Snapshot, n *SwitchoverRequest) error {
	// The note of the switchover exists between the steps. A run that resumes after the first step keeps that note.
	if hasFirstStep := len(sw.Promote.Config) > 0; hasFirstStep {
		n.Before = operate.ListsOf(s.Observers)
		updates, err := s.Observers.NoteUpdates(switchoverNote, n)
		if err != nil {
			return err
		}
		maps.Copy(sw.Promote.Config, updates)
	}
	afterFirstStep := s.Observers.With(sw.Promote.Config)
	operate.DeleteNoteKeys(sw.Demote.Config, afterFirstStep, switchoverNote)

	sw.planFailbackNote(s, len(n.Topics) == 0)
	return nil
}

// planFailbackNote makes the first step delete the observer lists that a failover has stored for a failback, if they
// are of no further use.
func (sw *Switchover) planFailbackNote(s *kafka.Snapshot, movesAllTopics bool) {
	needsFailback, err := operate.NeedsFailback(s)
	switch {
	case err != nil: // keep a damaged note, which 'status' reports
	case !needsFailback: // the lists have been restored already
		operate.DeleteNoteKeys(sw.Promote.Config, s.Observers, operate.FailbackNote)
	case movesAllTopics: // the operator has chosen new roles instead of the old ones
		operate.DeleteNoteKeys(sw.Promote.Config, s.Observers, operate.FailbackNote)
		sw.Change.Note("These are not the roles from before the last failover, which --failback would restore. " +
			"Those roles will be forgotten.")
	default: // the other topics still need the failback
	}
}
