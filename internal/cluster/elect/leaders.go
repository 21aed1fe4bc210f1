package elect

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// This file carries out a part of the planned elections.

// awaitOrder waits for the new order of the replicas. With ZooKeeper, the brokers may learn of it late.
func (r *run) awaitOrder(ctx context.Context) error {
	if len(r.reorder) == 0 {
		return nil
	}
	return safety.Await(ctx, func() (string, error) {
		s, err := r.client.Snapshot(ctx)
		isLate := func(a kafka.Assignment) bool {
			p := s.Partition(a.Topic, a.Partition)
			return p != nil && !slices.Equal(p.Replicas, a.Replicas)
		}
		if err != nil || !slices.ContainsFunc(r.reorder, isLate) {
			return "", err
		}
		return "the new order of the replicas", nil
	})
}

// restoreWrites carries out the plan for some topics. It lowers min.insync.replicas first, because a leader below that
// does not commit its last records.
func (r *run) restoreWrites(ctx context.Context, isDue func(topic string) bool) error {
	if err := r.lower(ctx, isDue); err != nil {
		return err
	}
	if err := r.elect(ctx, func(id kafka.PartitionID) bool { return isDue(id.Topic) }); err != nil {
		return err
	}
	return r.awaitWrites(ctx, isDue)
}

func (r *run) lower(ctx context.Context, isDue func(topic string) bool) error {
	due, later := lo.FilterReject(r.unlowered, func(m operate.MinISR, _ int) bool { return isDue(m.Topic) })
	r.unlowered = later
	return operate.LowerMinISR(ctx, r.client, due)
}

// elect elects some of the waiting partitions. The first call also changes the observer list.
func (r *run) elect(ctx context.Context, isDue func(kafka.PartitionID) bool) error {
	due, later := lo.FilterReject(r.waiting, func(e triage.Election, _ int) bool { return isDue(e.PartitionID) })
	if len(due) == 0 {
		return nil
	}
	change := safety.Plan{Unclean: winners(due)}
	isFirst := len(r.waiting) == len(r.Elections)
	if isFirst {
		change.Config, change.Deferred = r.list, winners(later)
	}

	err := safety.ApplyIf(ctx, r.client, change, r.losses, r.checkUnchanged)
	if errkind.Of(err) == errkind.Refused {
		r.withdrawWaiting()
		_ = r.journal.store(ctx, r.client, &r.note, r.ends) // the refusal is the more useful error
		if !isFirst {
			return errors.New(err.Error()) // drop errkind.Refused, which implies that no leader was elected
		}
	}
	if err != nil {
		return err
	}
	if err := triage.AwaitLeaders(ctx, r.client, change); err != nil {
		return err
	}

	r.waiting, r.note.Elected = later, true
	for _, e := range due {
		r.ends.confirm(r.s, r.logEnd(e))
	}
	return r.journal.store(ctx, r.client, &r.note, r.ends)
}

func winners(elections []triage.Election) []safety.Election {
	return lo.Map(elections, func(e triage.Election, _ int) safety.Election { return e.Election })
}

// checkUnchanged refuses to continue if the planned winners may no longer have the best logs, or if another run
// has changed the note.
func (r *run) checkUnchanged(now *kafka.Snapshot) error {
	if err := r.journal.checkUnchanged(now); err != nil {
		return err
	}
	for _, e := range r.waiting {
		// The snapshot has only the topics that the step changes. And Kafka elects by itself if a topic allows that.
		p, exists := health.Find(now, e.PartitionID)
		if !exists || p.Topic.UncleanElection && p.Leader == e.Leader {
			continue
		}
		if returned := lo.Reject(e.Offline, func(id int32, _ int) bool { return p.IsOffline(id) }); len(returned) > 0 {
			return advice.Refusef("%s returned since the logs were compared, so %s was not elected; %s shows the next steps",
				textutil.Brokers(returned), e, advice.Step{Kind: advice.Status})
		}
		if p.Log(e.Leader).End != e.Logs[0].End {
			return errkind.Refused.Errorf("the log of %s on broker %d has changed since it was compared, so it was not "+
				"elected; run the command again", e, e.Leader)
		}
	}
	return nil
}

// awaitWrites waits for the partitions of some topics that should accept writes by now, and updates the snapshot.
func (r *run) awaitWrites(ctx context.Context, isDue func(topic string) bool) (err error) {
	waiting := lo.KeyBy(r.waiting, func(e triage.Election) kafka.PartitionID { return e.PartitionID })
	due := lo.Filter(r.expectWrites(), func(id kafka.PartitionID, _ int) bool {
		return isDue(id.Topic) && !lo.HasKey(waiting, id)
	})
	if slices.ContainsFunc(r.stranded, func(id kafka.PartitionID) bool { return isDue(id.Topic) }) {
		r.now, _, err = safety.AwaitWrites(ctx, r.client, due)
	}
	return err
}
