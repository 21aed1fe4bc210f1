package operate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

const switchoverNote = "switchover"

// PendingSwitchover contains the arguments of a [Switchover] that has completed only its first step. It is stored as a
// note, which is state that this tool keeps in the cluster's dynamic configuration. Without the note, an interrupted
// switchover would look like a cluster that has no observers.
type PendingSwitchover struct {
	Racks         []string `json:"racks"`
	Topics        []string `json:"topics,omitempty"`
	IgnoredTopics []string `json:"ignoredTopics,omitempty"`
}

// Validate is called by [kafka.Observers.ReadNote]. Other clients can write the note, and its values end up in a
// suggested command line, so they must be checked.
func (n *PendingSwitchover) Validate() error {
	for _, topic := range slices.Concat(n.Topics, n.IgnoredTopics) {
		if !kafka.IsTopicName(topic) || strings.HasPrefix(topic, "--") {
			return fmt.Errorf("%q cannot be passed as a topic", topic)
		}
	}
	if strings.ContainsFunc(strings.Join(n.Racks, ""), unicode.IsControl) {
		return fmt.Errorf("the racks %q have a control character", n.Racks)
	}
	return nil
}

// LoadSwitchover returns the unfinished switchover. It returns nil if there is none, or if another command has since
// put all full replicas on one site. It fails if the note is damaged.
func LoadSwitchover(s *kafka.Snapshot) (*PendingSwitchover, error) {
	n := &PendingSwitchover{}
	if stored, err := s.Observers.ReadNote(switchoverNote, n); err != nil || !stored {
		return nil, err
	}

	for p := range health.Partitions(s) {
		isSelected := Selector(n.Topics).HasTopic(p.Topic.Name) && !slices.Contains(n.IgnoredTopics, p.Topic.Name)
		if isSelected && n.isHalfway(p) {
			return n, nil
		}
	}
	return nil, nil
}

// isHalfway reports whether the partition has full replicas both inside and outside the target racks.
func (n *PendingSwitchover) isHalfway(p health.Partition) bool {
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

// Step returns the command that finishes the switchover. The error is set if that command would currently be refused.
func (n *PendingSwitchover) Step(s *kafka.Snapshot) (advice.Step, error) {
	_, refusal := PlanSwitchover(s, n.Racks, TopicSelection{Named: n.Topics, Ignored: n.IgnoredTopics})
	return advice.Step{
		Kind:     advice.Switchover,
		Targets:  advice.Targets{Racks: n.Racks, Topics: n.Topics, IgnoredTopics: n.IgnoredTopics},
		Forecast: advice.Forecast{Effect: advice.ResumesRecovery},
	}, refusal
}

// planNote makes the first step store the note, and the second step delete it. Each does so in the same request that
// changes the observer lists.
func (sw *Switchover) planNote(s *kafka.Snapshot, n *PendingSwitchover) error {
	if len(sw.Promote.Config) > 0 {
		updates, err := s.Observers.NoteUpdates(switchoverNote, n)
		if err != nil {
			return err
		}
		maps.Copy(sw.Promote.Config, updates)
	}

	between := s.Observers.With(sw.Promote.Config)
	for key := range between.NoteConfigs(switchoverNote) {
		sw.Demote.Config[key] = nil
	}
	return nil
}
