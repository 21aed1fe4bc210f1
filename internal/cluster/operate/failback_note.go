package operate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// FailbackNote is the name of the note that stores a [Failback].
const FailbackNote = "failback"

// Failback records the observer lists that failovers have replaced, so that a failback can restore them. It is
// stored as a note, in the same request that replaces the lists. After the failback, the note is empty. Promotions and
// demotions keep it current, in either profile.
type Failback struct {
	// Before maps the keys of all observer lists to their values before the first failover.
	Before map[string]string `json:"before,omitempty"`
	// After maps them to the values that this tool stored last. An operator has made any later change.
	After map[string]string `json:"after,omitempty"`
	// Racks maps each broker of that time to its rack, which is empty if it was unknown.
	Racks map[int32]string `json:"racks,omitempty"`
	// Absent lists the brokers that were offline while a failover moved partitions that still had a leader.
	Absent []int32 `json:"absent,omitempty"`
	// Begun is set from the first step of the failback until its end.
	Begun bool `json:"begun,omitempty"`
}

// Validate is called by [kafka.Observers.ReadNote]. Other clients can write the note, and a plan prints its lists.
func (f *Failback) Validate() error {
	if f.Begun && len(f.Racks) == 0 {
		return errors.New("a failback has begun, but no brokers are recorded")
	}
	invalid := kafka.ParseObservers(f.Before, false).Invalid
	for key, value := range f.Before {
		if !isListKey(key) || invalid[key] != "" || strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("%q is not an observer list", key+"="+value)
		}
	}
	return nil
}

func isListKey(key string) bool {
	return kafka.SettingOf(key) == kafka.SettingIDs || kafka.SettingOf(key) == kafka.SettingRacks
}

// ListsOf returns the keys and values that store the observer lists.
func ListsOf(o kafka.Observers) map[string]string {
	return lo.PickBy(o.Configs, func(key, _ string) bool { return isListKey(key) && o.Invalid[key] == "" })
}

// ListChanges returns the updates that replace the observer lists of one configuration with the lists of another.
func ListChanges(from, to kafka.Observers) kafka.ConfigUpdates {
	updates := kafka.ConfigUpdates{}
	old, wanted := ListsOf(from), ListsOf(to)
	for _, key := range lo.Without(lo.Keys(old), lo.Keys(wanted)...) {
		updates[key] = nil
	}
	for key, value := range wanted {
		if current, stored := old[key]; !stored || current != value {
			updates[key] = &value
		}
	}
	return updates
}

// LoadFailback returns the note, which is empty if there is none or if it is damaged.
func LoadFailback(s *kafka.Snapshot) (*Failback, error) {
	f := &Failback{}
	if _, err := s.Observers.ReadNote(FailbackNote, f); err != nil {
		return &Failback{}, err
	}
	return f, nil
}

// Updates returns the updates that store the note.
func (f *Failback) Updates(s *kafka.Snapshot) (kafka.ConfigUpdates, error) {
	return s.Observers.NoteUpdates(FailbackNote, f)
}

// NeedsFailback reports whether a failover has replaced observer lists that have not been restored. It fails if the
// note is damaged.
func NeedsFailback(s *kafka.Snapshot) (bool, error) {
	f, err := LoadFailback(s)
	return len(f.Racks) > 0 && len(ListChanges(s.Observers, f.Restored(s))) > 0, err
}

// ForgetIfRestored adds the deletion of the note to updates that restore the lists by other means than a failback.
// The note would otherwise make a later change of roles look like the effect of the failover.
func ForgetIfRestored(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	after := *s
	after.Observers = s.Observers.With(updates)
	f, _ := LoadFailback(&after)
	if len(updates) == 0 || len(f.Racks) == 0 {
		return
	}
	restored := f.Restored(&after)
	if lo.EveryBy(append(after.Observers.Overrides(), kafka.ClusterDefault), func(scope string) bool {
		now, original := after.Observers.Own(scope).List, restored.Own(scope).List
		return now.Stored == original.Stored && now.Value.Equal(original.Value)
	}) {
		maps.Copy(updates, ListChanges(after.Observers, restored)) // deletes keys that are empty now
		DeleteNoteKeys(updates, after.Observers, FailbackNote)
	}
}

// Restored returns the configuration after the failback. Unless brokers or roles have changed since the failover, its
// lists are exactly the recorded ones.
func (f *Failback) Restored(s *kafka.Snapshot) kafka.Observers {
	if len(f.Racks) == 0 {
		return s.Observers
	}
	before := kafka.ParseObservers(f.Before, s.Observers.ZooKeeper)
	after := kafka.ParseObservers(f.After, s.Observers.ZooKeeper)
	predecessors, _ := f.Predecessors(s)

	updates := kafka.ConfigUpdates{}
	defaults := s.Observers.Of(kafka.ClusterDefault).List.Value
	for _, scope := range append([]string{kafka.ClusterDefault}, s.Observers.Overrides()...) {
		original, now := before.Of(scope).List, s.Observers.Own(scope).List
		hadOwnList := before.Own(scope).List.Stored
		isUntouched := reflect.DeepEqual(before.StoredList(scope), after.StoredList(scope)) &&
			original.Value.Equal(after.Of(scope).List.Value)
		if isUntouched || !now.Stored {
			continue
		}

		maps.Copy(updates, before.StoredList(scope))
		if !original.Stored { // the observer.ids file applies again
			continue
		}
		merged := f.merge(s, predecessors, original.Value, after.Of(scope).List.Value, now.Value)
		if scope == kafka.ClusterDefault {
			defaults = merged
		}
		if hadOwnList || !merged.Equal(defaults) {
			maps.Copy(updates, before.ListUpdates(scope, merged))
		}
	}
	return s.Observers.With(updates)
}

// merge applies to the original list what has happened since the failover. A broker keeps a role that an operator has
// given it, and a new broker gets the original role of its predecessor.
func (f *Failback) merge(
	s *kafka.Snapshot, predecessors map[int32]kafka.Broker, original, failedOver, now kafka.ObserverList,
) kafka.ObserverList {
	isObserver := func(b kafka.Broker) bool {
		b.Rack = cmp.Or(b.Rack, f.Racks[b.ID])
		predecessor, succeeds := predecessors[b.ID]
		isRoleKnown := now.Contains(b) == now.MayContain(b)
		wasListedByDrain := succeeds && !hasReplicas(s, predecessor.ID, nil)
		if isRoleKnown && now.Contains(b) != failedOver.Contains(b) && !wasListedByDrain {
			return now.Contains(b)
		}
		return original.Contains(b) || succeeds && original.Contains(predecessor)
	}

	merged := kafka.ObserverList{Racks: lo.Filter(original.Racks, func(rack string, _ int) bool {
		return lo.EveryBy(s.Brokers, func(b kafka.Broker) bool { return b.Rack != rack || isObserver(b) })
	})}
	byID := s.BrokersWhere(func(b kafka.Broker) bool {
		isListedByRack := slices.Contains(merged.Racks, cmp.Or(b.Rack, f.Racks[b.ID]))
		return isObserver(b) && (!isListedByRack || slices.Contains(original.IDs, b.ID))
	})
	neverSeen := lo.Without(original.IDs, lo.Keys(f.Racks)...)
	return kafka.NewObserverList(append(byID, neverSeen...), merged.Racks)
}

// Predecessors maps the new brokers that have received replicas to the recorded brokers whose roles they take. That
// is a retired broker of the same rack, or else another broker of that rack, or else any retired broker. A broker
// is retired if it is offline and has no replicas. The second result lists the retired brokers among which the choice
// was arbitrary.
func (f *Failback) Predecessors(s *kafka.Snapshot) (found map[int32]kafka.Broker, guessed []kafka.Broker) {
	recorded := lo.Map(slices.Sorted(maps.Keys(f.Racks)), func(id int32, _ int) kafka.Broker {
		return kafka.Broker{ID: id, Rack: cmp.Or(f.Racks[id], s.Broker(id).Rack)}
	})
	joined := lo.Filter(s.Brokers, func(b kafka.Broker, _ int) bool {
		return !lo.HasKey(f.Racks, b.ID) && hasReplicas(s, b.ID, nil)
	})
	retired := lo.Filter(recorded, func(b kafka.Broker, _ int) bool {
		return len(joined) > 0 && !s.Broker(b.ID).Alive && !hasReplicas(s, b.ID, nil)
	})

	found = map[int32]kafka.Broker{}
	for _, b := range joined {
		isNeighbor := func(other kafka.Broker) bool { return other.Rack == b.Rack }
		if predecessor, exists := lo.Find(slices.Concat(retired, recorded), isNeighbor); exists {
			found[b.ID] = predecessor
			retired = lo.Without(retired, predecessor)
		}
	}
	if len(found) < len(joined) {
		guessed = retired
	}
	for _, b := range joined {
		if !lo.HasKey(found, b.ID) && len(retired) > 0 {
			found[b.ID], retired = retired[0], retired[1:]
		}
	}
	return found, guessed
}

// DeleteNoteKeys adds the deletion of a stored note to the updates.
func DeleteNoteKeys(updates kafka.ConfigUpdates, stored kafka.Observers, name string) {
	for key := range stored.NoteConfigs(name) {
		updates[key] = nil
	}
}
