package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// DivergedReplica is an observer with records that its leader has lost. The truncation guard has stopped its fetcher.
type DivergedReplica struct {
	kafka.PartitionID
	// The logs differ from Observer.Common on, which is unknown without READ on the topic.
	Observer, Leader kafka.Log
}

// DivergedReplicas returns the diverged replicas of the selected partitions. If some online replicas could not be
// compared with their leaders, it also returns an error that names them.
func DivergedReplicas(s *kafka.Snapshot, sel Selector) (diverged []DivergedReplica, incomplete error) {
	var unknown []string
	var cause string
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		if p.Leader == kafka.None || !sel.Matches(t.Name, id.String()) {
			continue
		}
		for _, b := range p.Replicas {
			switch r := health.Of(s, t, p, b); {
			case r.Condition == health.Diverged:
				diverged = append(diverged, DivergedReplica{id, p.Log(b), p.Log(p.Leader)})
			case r.Condition == health.Unknown && !slices.Contains(p.ISR, b):
				unknown = append(unknown, fmt.Sprintf("%s on broker %d", id, b))
				cause = r.Cause
			}
		}
	}
	if len(unknown) > 0 {
		incomplete = fmt.Errorf("cannot compare %s with the leader: %s", textutil.JoinFirst(unknown), cause)
	}
	return diverged, incomplete
}

// WithIncomplete adds the selected replicas that only a rebuild can complete, and groups the result by partition.
func WithIncomplete(s *kafka.Snapshot, sel Selector, replicas []DivergedReplica) []DivergedReplica {
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		for _, l := range p.Logs {
			if health.Of(s, t, p, l.Broker).Cause == health.CauseIncomplete && sel.Matches(t.Name, id.String()) {
				replicas = append(replicas, DivergedReplica{id, l, p.Log(p.Leader)})
			}
		}
	}
	slices.SortStableFunc(replicas, func(a, b DivergedReplica) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return replicas
}

// removals returns the assignments without the diverged replicas, which must be grouped by partition.
func removals(s *kafka.Snapshot, diverged []DivergedReplica) []kafka.Assignment {
	var out []kafka.Assignment
	for i, d := range diverged {
		if i == 0 || diverged[i-1].PartitionID != d.PartitionID {
			out = append(out, kafka.Assignment{PartitionID: d.PartitionID, Replicas: s.Partition(d.Topic, d.Partition).Replicas})
		}
		last := &out[len(out)-1]
		last.Replicas = without(last.Replicas, []int32{d.Observer.Broker})
	}
	return out
}

// remainingWhere returns the sorted brokers of the other replicas of the diverged partitions that satisfy f.
func remainingWhere(
	s *kafka.Snapshot, diverged []DivergedReplica, f func(*kafka.Topic, *kafka.Partition, int32) bool,
) []int32 {
	var out []int32
	for _, a := range removals(s, diverged) {
		t := s.Topic(a.Topic)
		p := s.Partition(a.Topic, a.Partition)
		out = append(out, filter(a.Replicas, func(b int32) bool { return f(t, p, b) })...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// CompetingBrokers returns the brokers that must stop before the diverged replicas can be elected.
func CompetingBrokers(s *kafka.Snapshot, diverged []DivergedReplica) []int32 {
	return remainingWhere(s, diverged, func(_ *kafka.Topic, _ *kafka.Partition, b int32) bool { return s.Broker(b).Alive })
}

// BlockingBrokers returns the brokers that must join the ISRs before Kafka completes the removal of diverged replicas.
func BlockingBrokers(s *kafka.Snapshot, diverged []DivergedReplica) []int32 {
	return remainingWhere(s, diverged, func(t *kafka.Topic, p *kafka.Partition, b int32) bool {
		return !slices.Contains(p.ISR, b) && (!s.Observer(t, p, b) || health.AlwaysJoin(s, t, p))
	})
}

// PlanDiscard plans to delete diverged replicas by removing them from the assignments. A [Rollback] adds them again.
// It returns an [errkind.Refused] error if Kafka would leave the removal pending.
func PlanDiscard(s *kafka.Snapshot, diverged []DivergedReplica) (safety.Plan, error) {
	const meanwhile = "Meanwhile, 'observer-patch salvage export' and 'salvage replay' recover the records"
	for _, d := range diverged {
		if isReassigning(s.Partition(d.Topic, d.Partition)) {
			return safety.Plan{}, refuse("%s is being reassigned; wait for that, or cancel it. %s", d, meanwhile)
		}
	}
	if blocking := BlockingBrokers(s, diverged); len(blocking) > 0 {
		return safety.Plan{}, refuse("Kafka rebuilds a replica only while the full replicas are in sync; "+
			"start or replace %s, and wait for the ISRs. %s", textutil.Brokers(blocking), meanwhile)
	}
	return safety.Plan{Assignments: removals(s, diverged)}, nil
}

// PlanRebuild returns the moves with which a [Rollback] of [PlanDiscard] adds the replicas again.
func PlanRebuild(s *kafka.Snapshot, diverged []DivergedReplica) Reassignment {
	var r Reassignment
	for _, a := range removals(s, diverged) {
		to := s.Partition(a.Topic, a.Partition).Replicas
		r.Topics = append(r.Topics, a.Topic)
		r.Moves = append(r.Moves, Move{PartitionID: a.PartitionID, From: a.Replicas, To: to, Copies: without(to, a.Replicas)})
	}
	r.Topics = slices.Compact(r.Topics)
	return r
}

// AwaitDeleted waits until the brokers no longer host the replicas. A broker that sees a replica removed and added in
// one metadata update would keep its log.
func AwaitDeleted(ctx context.Context, client *kafka.Client, diverged []DivergedReplica) error {
	return safety.Await(ctx, func() (string, error) {
		for ; len(diverged) > 0; diverged = diverged[1:] {
			d := diverged[0]
			_, _, err := client.LogRange(ctx, d.Observer.Broker, d.PartitionID)
			if !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return fmt.Sprintf("broker %d to delete its log of %s", d.Observer.Broker, d), err
			}
		}
		return "", nil
	})
}
