package operate

import (
	"maps"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// PlanReset plans the deletion of the topics' overrides of the given settings. If the last argument is true, it also
// deletes the observer settings that brokers ignore, because they are invalid or need the full profile, and the notes
// that are of no use.
func PlanReset(s *kafka.Snapshot, topics []string, settings []kafka.Setting, invalid bool) (Change, error) {
	if err := CheckTopics(s, topics); err != nil {
		return Change{}, err
	}

	c := NewChange()
	for _, topic := range topics {
		for _, setting := range settings {
			if _, stored := s.Observers.Configs[setting.Key(topic)]; stored {
				c.Updates[setting.Key(topic)] = nil
			}
		}
	}

	if invalid {
		for key := range s.Observers.Invalid {
			c.Updates[key] = nil
		}
		for _, name := range uselessNotes(s) {
			for key := range s.Observers.NoteConfigs(name) {
				c.Updates[key] = nil
			}
		}
	}

	for _, key := range slices.Sorted(maps.Keys(c.Updates)) {
		c.Note("delete %q", key+"="+s.Observers.Configs[key])
	}

	if invalid {
		for _, key := range s.IgnoredSettings {
			c.Updates[key] = nil
			c.Note("delete %q", key)
		}
	}

	if len(c.Updates) == 0 {
		c.Note("nothing to delete")
	}

	c.resolve(s, nil, Request{})
	for _, topic := range topics {
		before := s.Observers.Of(topic).List
		after := c.After.Of(topic).List
		c.Edits = append(c.Edits, Edit{Topic: topic, Before: before.Value, After: after.Value})
		if before.Stored && !after.Stored && s.Observers.UsesFile() {
			c.Note("No default list is stored, so the observer.ids files apply.")
		}
	}
	err := c.checkDemotionUnlessRepair(s)
	return c, err
}
