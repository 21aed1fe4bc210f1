package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// withCurrentLeaders returns the planning snapshot with the present leaders and leader epochs. It fails if a partition
// that the plan elects has changed in any other way.
func withCurrentLeaders(ctx context.Context, client *kafka.Client, plan *plan) (*kafka.Snapshot, error) {
	now, err := client.Snapshot(ctx)
	if err != nil {
		return nil, err
	}

	s := plan.before.Clone()
	for t, planned := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: planned.ID}
		p := now.Partition(id.Topic, id.Partition)
		isSame := p != nil && slices.Equal(p.Replicas, planned.Replicas) && !p.HadLeaderSince(planned.LeaderEpoch)
		if plan.elects(id) && !isSame {
			return nil, fmt.Errorf("the interrupted run was rolled back, but %s has changed since the plan was made; "+
				"run the command again", id)
		}
		if p != nil {
			planned.Leader, planned.LeaderEpoch = p.Leader, p.LeaderEpoch
		}
	}
	return s, nil
}

// exportedRecords are the segments in the export directory. inWinners are those whose records a winner has.
type exportedRecords struct{ all, inWinners export.Export }

func openExport(plan *plan, dir string) (exportedRecords, error) {
	all, err := export.OpenIfAny(dir)
	inWinners := all.Where(func(s export.Segment) bool {
		return !s.OneTransaction && !s.Salvaged() && plan.winnerLog(s.Origin).Holds(s.From, s.Until, s.LastEpoch)
	})
	return exportedRecords{all: all, inWinners: inWinners}, err
}

// exportEndangered exports the records that live replicas could lose in the elections, and returns all that dir
// contains afterwards.
func exportEndangered(
	ctx context.Context, client *kafka.Client, operator recovery.Operator, plan *plan, dir string,
) (exportedRecords, error) {
	byDir := map[string][]export.Range{}
	for _, loss := range plan.losses {
		into := dir
		if loss.Effect == safety.Unguarded {
			into = filepath.Join(dir, export.PrecautionDir)
		}
		if loss.Exportable() && !plan.options.SkipExport {
			byDir[into] = append(byDir[into],
				export.Range{PartitionID: loss.PartitionID, Broker: loss.Broker, From: loss.From, Until: loss.Until})
		}
	}

	for _, into := range slices.Sorted(maps.Keys(byDir)) {
		if _, err := export.FromBrokers(ctx, client, plan.before, byDir[into], into); err != nil {
			return exportedRecords{}, fmt.Errorf("no leader was elected: %w", err)
		}
		operator.Notify(recovery.Exported{Dir: into})
	}
	return openExport(plan, dir)
}

// configure applies everything but the elections. s holds the leader epochs that were stored with the plan.
func configure(ctx context.Context, client *kafka.Client, plan *plan, s *kafka.Snapshot) error {
	changes := plan.changes
	changes.Deferred, changes.Unclean = changes.Unclean, nil
	if err := safety.ApplyIf(ctx, client, changes, plan.losses, hasSameLeaders(s, changes.Deferred)); err != nil {
		return err
	}
	if _, err := safety.AwaitConfig(ctx, client, changes.Config); err != nil {
		return err
	}

	former := map[kafka.PartitionID][]int32{}
	for _, a := range changes.Assignments {
		former[a.PartitionID] = s.Partition(a.Topic, a.Partition).Replicas
	}
	if err := operate.AwaitReplaced(ctx, client, former); err != nil {
		return err
	}
	return operate.LowerMinISR(ctx, client, lo.Reject(plan.site.MinISR, isOfTopics(changes.Deferred)))
}

// elect elects the planned leaders of either the transaction coordinators or all other partitions, and waits until they
// lead. s holds the leader epochs that were stored with the plan.
//
// It lowers min.insync.replicas of these topics only afterwards, to prevent this:
//
//  1. A change of min.insync.replicas makes the controller forget the topic's eligible leader replicas (KIP-966).
//  2. The old site returns before the election.
//  3. The controller finds no eligible replica, so the partition has no leader although all brokers run.
func elect(ctx context.Context, client *kafka.Client, plan *plan, s *kafka.Snapshot, coordinators bool) error {
	elections := safety.Plan{Unclean: lo.Filter(plan.changes.Unclean, func(e safety.Election, _ int) bool {
		return (e.Topic == txn.StateTopic) == coordinators
	})}
	if len(elections.Unclean) == 0 {
		return nil
	}

	err := safety.ApplyIf(ctx, client, elections, plan.losses, hasSameLeaders(s, elections.Unclean))
	if errkind.Of(err) == errkind.Refused {
		return errors.New(err.Error()) // drop errkind.Refused, which implies that nothing has changed
	}
	if err != nil {
		return err
	}
	if err := triage.AwaitLeaders(ctx, client, elections); err != nil {
		return err
	}
	return operate.LowerMinISR(ctx, client, lo.Filter(plan.site.MinISR, isOfTopics(elections.Unclean)))
}

func isOfTopics(elections []safety.Election) func(operate.MinISR, int) bool {
	topics := lo.KeyBy(elections, func(e safety.Election) string { return e.Topic })
	return func(m operate.MinISR, _ int) bool { return lo.HasKey(topics, m.Topic) }
}

// hasSameLeaders refuses an election if its partition has had another leader since the snapshot. Only the leaders that
// were known then have been fenced, so the other one may still accept writes.
func hasSameLeaders(s *kafka.Snapshot, elections []safety.Election) safety.Precondition {
	if len(elections) == 0 {
		return nil
	}
	return func(now *kafka.Snapshot) error {
		for _, e := range elections {
			epoch := s.Partition(e.Topic, e.Partition).LeaderEpoch
			if p := now.Partition(e.Topic, e.Partition); p != nil && p.HadLeaderSince(epoch) {
				return errkind.Refused.Errorf("%s may have had another leader since the plan was made "+
					"(leader epoch %d, now %d); run the command again", e, epoch, p.LeaderEpoch)
			}
		}
		return nil
	}
}

// heartbeatWait is how long reads stay held at most after members were removed. A member learns of that from its next
// heartbeat, which by default is due within 3 s, or 5 s with the consumer protocol. Until then it would read new
// records, and it would read them again after it has rejoined.
const heartbeatWait = 6 * time.Second

// admitReads lets consumers fetch again, once the members of the awaited groups have rejoined or heartbeatWait has
// passed. It returns the groups that were not seen to rejoin.
func admitReads(
	ctx context.Context, st *store.Store, c group.Coordinators, awaited []group.Group, s *kafka.Snapshot,
) (absent []string, err error) {
	absent = c.AwaitMembers(ctx, awaited, heartbeatWait)
	if err := ctx.Err(); err != nil {
		return absent, err
	}
	awaited = lo.Reject(awaited, func(g group.Group, _ int) bool { return g.RejoinsInBackground() }) // keep their guard
	st.Admission.AdmitReads(s, lo.Without(group.Names(awaited), absent...))
	return absent, st.SaveHold(ctx)
}

// resumeOffsets returns the offset to which consumers must seek back in each partition that has got a new leader,
// except in Kafka's internal topics. A consumer may have read any of the partition's former logs, so that is the lowest
// offset at which one of them differs from the new leader's.
func resumeOffsets(s *kafka.Snapshot, plan *plan, stored *state.State, settled state.Settled) (resume state.Offsets) {
	firstLost := state.FirstLostOffsets(plan.before, settled)
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		winnerEnd, isTruncated := stored.TruncationOffsets.Get(id)
		// stored.Brokers were offline when the interrupted run planned the election, so any other leader is new.
		electedEarlier := plan.resuming && isTruncated && !slices.Contains(stored.Brokers, p.Leader)
		hasNewLeader := plan.elects(id) || electedEarlier
		if !hasNewLeader || textutil.IsInternal(t.Name) {
			continue
		}

		// 1. The old leader's log continues where the winner's ended.
		resume.Set(id, winnerEnd)

		// 2. The leader of an earlier failover, which the winner never followed, differs from that failover's offset on.
		epoch, _ := stored.Epochs.Get(id)
		resume.Lower(id, stored.Failovers.LostFrom(t, p.ID, int32(epoch)))

		// 3. This recovery may have found a lower offset before.
		if offset, found := stored.Resume.Get(id); found {
			resume.Lower(id, offset)
		}

		// 4. Since the interrupted run, Kafka may have elected a shorter log than the planned one. The records that are
		// missing from it are in a diverged replica, or in a saved file.
		if offset, found := firstLost.Get(id); found && !plan.elects(id) {
			resume.Lower(id, offset)
		}
	}
	return resume
}

// countWritable counts the selected partitions that accept writes.
func countWritable(s *kafka.Snapshot, plan *plan) Done {
	done := Done{Leaders: len(plan.possible)}
	for p := range health.Partitions(s) {
		// If the lost site returned while the failover was interrupted, no topic has moved. Count the operator's
		// selection instead, because "0 of 0 partitions" would look like success.
		selectedButUnmoved := len(plan.site.Topics) == 0 && plan.options.Selection.Selects(p)
		if plan.selects(p) || selectedButUnmoved {
			done.Partitions++
			if !p.WritesFail() && !p.WritesUnknown() {
				done.Writable++
			}
		}
	}
	return done
}
