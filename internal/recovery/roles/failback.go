package roles

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// PlanFailback plans the switchover that restores the observer lists from before the first failover; see [Failback].
// It refuses if there was no failover, and under the same conditions as [PlanSwitchover]. However, it accepts a topic
// that was placed while the restored brokers were away. Its observers stay in the ISRs until it has more replicas.
//
// The result is zero if the failback is already finished.
func PlanFailback(s *kafka.Snapshot) (Switchover, error) {
	sw, err := checkedFailback(s)
	if err != nil || !sw.Failback {
		return sw, err
	}
	sw.planLeaders(s)
	if err := sw.forgetTemporaryShapes(s); err != nil {
		return sw, err
	}
	if sw.finish, err = new(operate.Failback).Updates(s); err != nil {
		return sw, err
	}
	operate.DeleteNoteKeys(sw.finish, s.Observers, switchoverNote)
	return sw, recordFailback(&operate.Failback{Begun: true}, s, sw.Promote.Config)
}

// CheckFailback returns the error with which [PlanFailback] would refuse, without planning the leaders.
func CheckFailback(s *kafka.Snapshot) error {
	_, refusal := checkedFailback(s)
	return refusal
}

// checkedFailback plans the lists of a failback, and checks them. The result is zero if the failback is finished.
func checkedFailback(s *kafka.Snapshot) (Switchover, error) {
	f, err := operate.LoadFailback(s)
	switch err = cmp.Or(operate.CheckTopics(s, nil), operate.CheckComplete(s), err); {
	case err != nil:
		return Switchover{}, err
	case len(s.Observers.NoteConfigs(operate.FailbackNote)) == 0:
		return Switchover{}, advice.Refusef("there is no failover to undo; specify the racks with --to")
	case len(f.Racks) == 0:
		return Switchover{}, nil
	}

	restored := f.Restored(s)
	if restored.FilesDiffer() {
		return Switchover{}, advice.Refusef("the observer.ids files would apply again, but they differ; " +
			"write the same list on all nodes")
	}
	sw := newSwitchover(s, restored)
	sw.Failback = true
	for _, t := range s.Topics {
		now, list := s.Observers.Of(t.Name).List, restored.Of(t.Name).List
		changesSource := now.Stored != list.Stored || operate.Inherits(s, t.Name) != operate.Inherits(sw.after, t.Name)
		if f.Begun || changesSource || !now.Value.Equal(list.Value) {
			sw.topics = append(sw.topics, t.Name)
		}
	}
	if err := cmp.Or(sw.check(s), checkReplacements(f, &sw)); err != nil {
		return Switchover{}, err
	}
	return sw, nil
}

// checkReplacements refuses if too few brokers are left for the full replicas, or if it is unknown which of the new
// brokers have replaced observers.
func checkReplacements(f *operate.Failback, sw *Switchover) error {
	before := kafka.ParseObservers(f.Before, sw.after.Observers.ZooKeeper).WithFiles(sw.after.Observers.Files)
	_, guessed := f.Predecessors(sw.after)
	stored, _ := layout.Load(sw.after) // 'status' reports a damaged note
	for _, topic := range sw.topics {
		if n := lo.CountBy(guessed, before.ListOf(topic).Value.Contains); 0 < n && n < len(guessed) {
			return advice.Refusef("the observers of %s were %s, and the racks do not show which new brokers have replaced "+
				"them; set the roles with promote and demote, and then run %s",
				topic, before.ListOf(topic).Value, advice.ForgetStep(operate.FailbackNote))
		}
		had := lo.CountBy(lo.Keys(f.Racks), func(id int32) bool {
			return !before.ListOf(topic).Value.Contains(kafka.Broker{ID: id, Rack: f.Racks[id]})
		})
		left := sw.after.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !sw.after.Listed(topic, b.ID) })
		left = lo.Without(left, lo.FromPtr(stored).Drained...)
		if needed := min(had, int(sw.after.Topic(topic).MinISR.Value)); len(left) < needed {
			return advice.Refusef("%s needs %s for its full replicas, and would have %d; first replace the lost brokers",
				topic, textutil.Count(needed, "broker"), len(left))
		}
	}
	return nil
}

// forgetTemporaryShapes removes from the layout what was derived from the roles during the failover.
func (sw *Switchover) forgetTemporaryShapes(s *kafka.Snapshot) error {
	planner, err := layout.NewPlanner(sw.after)
	if err != nil {
		return err
	}
	for _, topic := range sw.topics {
		planner.ForgetIfForeign(s.Topic(topic))
	}
	for _, topic := range sw.Short {
		planner.Forget(s.Topic(topic))
	}
	updates, err := planner.Updates(s)
	maps.Copy(sw.Demote.Config, updates)
	return err
}

// isFailback reports whether a failback would give every replica the same role as the switchover does.
func (sw *Switchover) isFailback(s *kafka.Snapshot) bool {
	back, err := checkedFailback(s)
	if err != nil || !back.Failback {
		return false
	}
	for p := range health.Partitions(s) {
		if !slices.Equal(sw.fullReplicas(p), back.fullReplicas(p)) {
			return false
		}
	}
	return true
}

// TemporaryObservers returns the observers that the failback will make full replicas again.
func TemporaryObservers(s *kafka.Snapshot) []int32 {
	f, _ := operate.LoadFailback(s) // NeedsFailback reports errors
	after := *s
	after.Observers = f.Restored(s)
	return s.BrokersWhere(func(b kafka.Broker) bool {
		return slices.ContainsFunc(s.Topics, func(t kafka.Topic) bool {
			return s.Listed(t.Name, b.ID) && !after.Listed(t.Name, b.ID)
		})
	})
}

// recordFailback completes f, and adds it to updates that change observer lists. If an earlier failover has not been
// undone, the note keeps the lists from before that one.
func recordFailback(f *operate.Failback, s *kafka.Snapshot, updates kafka.ConfigUpdates) error {
	earlier, err := operate.LoadFailback(s)
	if err != nil {
		return err
	}

	f.Before, f.After = operate.ListsOf(earlier.Restored(s)), operate.ListsOf(s.Observers.With(updates))
	if halfway, _ := LoadSwitchover(s); halfway != nil && halfway.Before != nil && len(earlier.Racks) == 0 {
		f.Before = halfway.Before
	}
	f.Absent = lo.Reject(lo.Union(earlier.Absent, f.Absent), func(id int32, _ int) bool { return s.Broker(id).Alive })
	f.Racks = map[int32]string{}
	for _, b := range s.Brokers {
		f.Racks[b.ID] = cmp.Or(b.Rack, earlier.Racks[b.ID])
	}
	note, err := f.Updates(s)
	maps.Copy(updates, note)
	return err
}
