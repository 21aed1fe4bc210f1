package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/state"
)

// approvalRound is the result of one poll of the diverged replicas that a salvage truncates. Such a replica keeps the
// records that its leader lacks until it receives a [kafka.TruncationApproval].
type approvalRound struct {
	// following lists the replicas that have truncated, and follow their leaders again.
	following []triage.DivergedReplica
	// approvals contains an entry for each replica that can truncate now.
	approvals []kafka.TruncationApproval
	// awaited describes one of the replicas that have yet to truncate, or is empty.
	awaited string
	// silent lists the replicas whose logs have diverged, but whose brokers have not noticed. A broker that notices a
	// divergence stops fetching the partition, and reports the replica as "stopped".
	silent []state.Replica
	// refusal explains why a replica cannot be truncated in this run. If there are several, it describes the last.
	refusal error
}

// truncateInPlace truncates the given diverged replicas, and returns the replicas that follow their leaders again. The
// given replicas must come from the snapshot that was used for the export, because their offset ranges define which
// records may be removed.
//
// An approval is valid for only one leader epoch, so it may have to be renewed. Each round compares the logs again, and
// approves a truncation only if every record that it removes was exported or written off.
func (s *salvageRun) truncateInPlace(
	ctx context.Context, replicas []triage.DivergedReplica,
) (following []triage.DivergedReplica, problems []Problem, err error) {
	if len(replicas) == 0 {
		return nil, nil, nil
	}

	topics := lo.Uniq(lo.Map(replicas, func(d triage.DivergedReplica, _ int) string { return d.Topic }))
	var round approvalRound
	err = safety.Await(ctx, func() (string, error) {
		s.awaitApprovedTruncations(ctx)
		current, err := s.Client.Inspect(ctx, topics...)
		if err != nil {
			return "", err
		}

		round = approvalRound{}
		for _, exported := range replicas {
			s.examine(&round, current, exported)
		}
		batch := round.approvals[:min(len(round.approvals), s.Store.MaxApprovals())]
		return round.awaited, s.storeApprovals(ctx, batch)
	})

	s.State.Stalled = nil

	// A replica whose fetcher thread has died never learns that it has diverged, so the wait times out. Report such
	// replicas as problems, and continue with the other partitions.
	if errors.Is(err, safety.ErrTimeout) && len(round.silent) > 0 {
		for _, r := range round.silent {
			reason := advice.Errorf("broker %d is not fetching this partition: %w; %s shows the next steps",
				r.Broker, err, advice.Step{Kind: advice.Status})
			s.State.Stalled = lo.Union(s.State.Stalled, []int32{r.Broker})
			problems = append(problems, newProblem(r.PartitionID, reason))
		}
		err = nil
	}

	if err := errors.Join(err, s.storeApprovals(context.WithoutCancel(ctx), nil)); err != nil {
		return nil, nil, fmt.Errorf("truncate the diverged replicas: %w; run the same command again to finish", err)
	}

	if len(round.following) > 0 {
		s.Operator.Notify(Truncated{Replicas: len(round.following)})
	}
	if round.refusal != nil {
		s.Operator.Notify(RebuildDeferred{Reason: round.refusal})
	}
	return round.following, problems, nil
}

// examine compares a replica's current state with its state at the time of the export, and adds the result to the given
// round.
func (s *salvageRun) examine(round *approvalRound, current *kafka.Snapshot, exported triage.DivergedReplica) {
	broker := exported.Observer.Broker
	p, exists := health.Find(current, exported.PartitionID)
	if !exists || p.Topic.ID != s.Snapshot.Topic(exported.Topic).ID || !slices.Contains(p.Replicas, broker) {
		return
	}

	name := fmt.Sprintf("%s on broker %d", exported, broker)
	replica := p.Replica(broker)
	stopped, isStopped := p.Stopped(broker)
	now, covered := reexamine(exported, p)

	switch {
	case replica.Condition == health.Offline || !p.HasLeader():
		round.refusal = fmt.Errorf("%s is not truncated yet: %s", name, replica.Cause)
	case !now.Observer.Common.Known && replica.Condition != health.InSync:
		round.awaited = fmt.Sprintf("a comparison of %s with its leader (%s)", name, replica.Cause)
	case replica.Condition != health.Diverged && !isStopped:
		round.following = append(round.following, exported)
	case replica.Condition != health.Diverged:
		round.awaited = name + " to fetch again"
	case !isStopped || stopped.Tail == kafka.TailSaving:
		if !isStopped {
			round.silent = append(round.silent, replicaOf(exported))
		}

		hint := cmp.Or(current.States[broker].Problem, "see its server log")
		round.awaited = fmt.Sprintf("%s to reach its leader and save its records (%s)", name, hint)
	case !covered || ReasonToCopy(now, current, s.State.Began) != "":
		round.refusal = fmt.Errorf("%s or its leader has changed since the plan was made; run the command again", name)
	default:
		round.awaited = name + " to truncate its log"
		round.approvals = append(round.approvals, kafka.TruncationApproval{
			Broker:      broker,
			TopicID:     p.Topic.ID,
			Partition:   p.ID,
			LeaderEpoch: p.LeaderEpoch,
		})
	}
}

// awaitApprovedTruncations waits up to ten seconds for the brokers to truncate the approved replicas. Polling the
// brokers' state takes fewer requests than comparing their logs repeatedly. A timeout is not an error, because the
// caller compares the logs afterwards.
func (s *salvageRun) awaitApprovedTruncations(ctx context.Context) {
	deadline := time.Now().Add(10 * time.Second)
	_ = safety.Poll(ctx, func() (bool, error) { return time.Now().After(deadline) || !s.hasUnusedApproval(ctx), nil })
}

// hasUnusedApproval reports whether a replica is still stopped in the leader epoch for which it has an approval.
func (s *salvageRun) hasUnusedApproval(ctx context.Context) bool {
	brokerOf := func(a kafka.TruncationApproval) int32 { return a.Broker }
	for _, approvals := range lo.PartitionBy(s.Store.Approvals, brokerOf) {
		broker := approvals[0].Broker
		for id, stopped := range s.Client.State(ctx, broker).Stopped {
			needed := kafka.TruncationApproval{
				Broker:      broker,
				TopicID:     lo.FromPtr(s.Snapshot.Topic(id.Topic)).ID,
				Partition:   id.Partition,
				LeaderEpoch: stopped.LeaderEpoch,
			}
			if slices.Contains(approvals, needed) {
				return true
			}
		}
	}
	return false
}

func (s *salvageRun) storeApprovals(ctx context.Context, approvals []kafka.TruncationApproval) error {
	if slices.Equal(approvals, s.Store.Approvals) {
		return nil
	}

	s.Store.Approvals = approvals
	return s.Store.Save(ctx)
}
