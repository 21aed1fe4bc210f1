package elect

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// Restore undoes the changes that an [operate.Election] records. It skips values that somebody has changed since.
type Restore struct {
	// List puts the observers back on the list.
	List   operate.Change
	Orders []kafka.Assignment
	// MinISR maps topics to their original min.insync.replicas; see [operate.SetMinISR].
	MinISR map[string]kafka.Value[int32]
	// ReturnsToFiles is set if the stored list is deleted afterwards, so that the observer.ids files apply again.
	ReturnsToFiles bool

	risks   []string
	journal *journal
}

// PlanRestore returns an [errkind.Refused] error unless writes would keep working with the original settings.
func PlanRestore(s *kafka.Snapshot, note *operate.Election) (r Restore, err error) {
	if err := operate.CheckTopics(s, nil); err != nil {
		return r, err
	}
	if len(note.Hanging) > 0 {
		return r, advice.Refusef("transactions hang in %s, and block its read_committed consumers; %s ends them",
			textutil.Sanitize(textutil.JoinFirst(note.Hanging)), advice.Step{Kind: advice.Elect})
	}
	if !note.Checked || note.HasTransactionsLeft(s) {
		return r, advice.Refusef("the election is unfinished, so groups may skip records and transactions may hang; "+
			"first run %s", advice.Step{Kind: advice.Elect})
	}
	r.journal = newJournal(s)
	after := *s
	observers := s.BrokersWhere(func(b kafka.Broker) bool { return slices.Contains(note.Unlisted, b.ID) })
	if len(observers) > 0 {
		if r.List, err = operate.PlanDemotion(s, operate.Request{Brokers: observers}); err != nil {
			return r, fmt.Errorf("the observers cannot be listed again yet (%s shows the next steps): %w",
				advice.Step{Kind: advice.Status}, err)
		}
		operate.KeepRequestedReplicas(s, r.List.Updates)
		after.Observers = r.List.After
	}

	if note.UsedFiles {
		list := after.Observers.ListOf(kafka.ClusterDefault).Value
		r.ReturnsToFiles = lo.EveryBy(lo.Values(s.Observers.Files), list.Equal) && len(s.Observers.Files) > 0
		if !r.ReturnsToFiles {
			r.risks = append(r.risks, "The list stays stored in the cluster, because the observer.ids files differ from it. "+
				"Editing them has no effect.")
		}
	}

	r.MinISR = map[string]kafka.Value[int32]{}
	var changed []string
	for _, m := range note.MinISR {
		if t := s.Topic(m.Topic); !m.IsInEffect(t) {
			if t != nil && t.MinISR != kafka.Known(m.Original) {
				changed = append(changed, m.Topic)
			}
			continue
		}
		if !m.Restorable(&after) {
			return r, advice.Refusef("too few replicas of %s are in sync for min.insync.replicas=%d; %s shows the next steps",
				m.Topic, m.Original, advice.Step{Kind: advice.Status})
		}
		r.MinISR[m.Topic] = m.Restored(s)
	}
	if len(changed) > 0 {
		r.risks = append(r.risks, fmt.Sprintf("min.insync.replicas of %s has been changed since the election, and is not "+
			"restored.", textutil.JoinFirst(changed)))
	}

	for _, o := range note.Orders {
		p, exists := health.Find(s, o.PartitionID)
		if !exists {
			continue
		}
		if p.IsReassigning() {
			return r, advice.Refusef("%s is being reassigned; wait for that, or cancel it", o.PartitionID)
		}
		if order := inOrder(p.Replicas, o.Replicas); !slices.Equal(order, p.Replicas) {
			r.Orders = append(r.Orders, kafka.Assignment{PartitionID: o.PartitionID, Replicas: order})
		}
	}
	slices.SortFunc(r.Orders, func(a, b kafka.Assignment) int { return a.Compare(b.PartitionID) })

	if offline := Awaited(s, note); len(offline) > 0 {
		r.risks = append(r.risks, fmt.Sprintf("Replicas on %s that return with records that the new leaders lack will "+
			"stop, and you have to choose between the logs again.", textutil.Brokers(offline)))
	}
	if len(note.Groups) > 0 {
		r.risks = append(r.risks, "Groups that were not rewound can no longer be, and may skip records.")
	}
	return r, nil
}

// Awaited returns the offline brokers that will delete the records which their new leaders lack. note may be nil.
func Awaited(s *kafka.Snapshot, note *operate.Election) []int32 {
	return s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(lo.FromPtr(note).Offline, b.ID) })
}

// inOrder sorts replicas as in the original assignment. New brokers take the places of those that they have replaced.
func inOrder(replicas, original []int32) (sorted []int32) {
	added := lo.Without(replicas, original...)
	for _, id := range lo.Uniq(original) {
		if slices.Contains(replicas, id) {
			sorted = append(sorted, id)
		} else if len(added) > 0 {
			sorted, added = append(sorted, added[0]), added[1:]
		}
	}
	return append(sorted, added...)
}

// Steps returns the plan for an [operate.Runner].
func (r Restore) Steps(client *kafka.Client, wait operate.ISRWait) *operate.Plan {
	// The order changes first, because it decides to whom a leading observer hands over.
	steps := &operate.Plan{Question: "Restore the settings from before the election?", Risks: r.risks}
	steps.Add("restore the order of the replicas", func(ctx context.Context) error {
		return safety.ApplyIf(ctx, client, safety.Plan{Assignments: r.Orders}, nil, r.journal.checkUnchanged)
	})
	steps.Add("restore min.insync.replicas", func(ctx context.Context) error {
		return operate.SetMinISR(ctx, client, r.MinISR)
	})
	list := r.List.Plan(client, client, nil, wait)
	steps.Steps = append(steps.Steps, list.Steps...)
	if r.ReturnsToFiles {
		steps.Add("delete the stored list", func(ctx context.Context) error {
			return client.UpdateObservers(ctx, kafka.ConfigUpdates{kafka.SettingIDs.Key(kafka.ClusterDefault): nil})
		})
	}
	steps.Add("delete the note", func(ctx context.Context) error { return r.journal.store(ctx, client, nil, nil) })
	steps.Needs = slices.Concat(list.Needs, kafka.OnCluster(kafka.OpAlter),
		kafka.OnTopics(lo.Keys(r.MinISR), kafka.OpAlterConfigs))
	return steps
}
