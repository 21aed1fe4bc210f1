package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Diverged returns the names of the partitions on which the broker's log has diverged from the leader's.
func Diverged(s *kafka.Snapshot, broker int32) []string {
	var out []string
	for t, p := range s.Partitions() {
		if p.Log(broker).Diverged {
			out = append(out, health.Name(t, p))
		}
	}
	return out
}

// DivergedReplica is an observer with records that its leader has lost. The truncation guard has stopped its fetcher.
type DivergedReplica struct {
	Topic     string
	Partition int32
	Observer  int32
	Leader    int32
	// OnlyObserver counts the records that only the observer has, OnlyLeader those that only the leader has. Both are
	// unknown without READ on the topic.
	OnlyObserver, OnlyLeader kafka.Value[int64]
}

// String returns the partition name, such as "orders-0".
func (d DivergedReplica) String() string { return fmt.Sprintf("%s-%d", d.Topic, d.Partition) }

// DivergedReplicas returns the diverged replicas in s. Call [ReadObservers] first.
func DivergedReplicas(s *kafka.Snapshot) []DivergedReplica {
	var out []DivergedReplica
	for t, p := range s.Partitions() {
		for _, l := range p.Logs {
			if !l.Diverged {
				continue
			}
			d := DivergedReplica{Topic: t.Name, Partition: p.ID, Observer: l.Broker, Leader: p.Leader}
			if l.Common.Known {
				d.OnlyObserver = kafka.Known(l.End.V - l.Common.V)
				d.OnlyLeader = kafka.Known(p.Log(p.Leader).End.V - l.Common.V)
			}
			out = append(out, d)
		}
	}
	return out
}

// DiscardDiverged permanently deletes the logs of diverged observers, which then replicate from scratch. It removes the
// replicas from the assignment, waits up to 15 s for the deletion, and restores the assignment even on failure. It
// ignores cancellation.
func DiscardDiverged(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, diverged []DivergedReplica) error {
	ctx = context.WithoutCancel(ctx)
	var out, back kadm.AlterPartitionAssignmentsReq
	for _, l := range diverged {
		replicas := s.Partition(l.Topic, l.Partition).Replicas
		out.Assign(l.Topic, l.Partition,
			slices.DeleteFunc(slices.Clone(replicas), func(b int32) bool { return b == l.Observer }))
		back.Assign(l.Topic, l.Partition, replicas)
	}
	if err := setAssignments(ctx, client, out); err != nil {
		return errors.Join(err, setAssignments(ctx, client, back)) // other partitions may have changed
	}
	failed := awaitDeleted(ctx, client, s, diverged)
	if err := setAssignments(ctx, client, back); err != nil {
		return errors.Join(failed, fmt.Errorf("%w; %s has lost a replica: add it again with 'observer-patch reassign'",
			err, diverged[0]))
	}
	return failed
}

// awaitDeleted polls until the observers no longer host the partitions.
func awaitDeleted(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, diverged []DivergedReplica) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		err := client.ReadLogs(ctx, s, false, func(t *kafka.Topic, p *kafka.Partition, b int32) bool {
			return slices.ContainsFunc(diverged, func(l DivergedReplica) bool {
				return l.Topic == t.Name && l.Partition == p.ID && l.Observer == b
			})
		})
		var left []string
		for _, l := range diverged {
			problem := s.Partition(l.Topic, l.Partition).Log(l.Observer).Problem
			if problem != kerr.NotLeaderForPartition.Message && problem != kerr.UnknownTopicOrPartition.Message {
				left = append(left, l.String())
			}
		}
		if len(left) == 0 {
			return nil
		}
		if err != nil {
			return fmt.Errorf("observer %d has not deleted its log of %s within %s; run the command again",
				diverged[0].Observer, textutil.JoinFirst(left), changeTimeout)
		}
		time.Sleep(pollInterval)
	}
}

// CompetingBrokers returns the sorted IDs of the brokers that must stop before the diverged observers can be elected.
func CompetingBrokers(s *kafka.Snapshot, diverged []DivergedReplica) []int32 {
	var stop []int32
	for _, l := range diverged {
		for _, b := range s.Partition(l.Topic, l.Partition).Replicas {
			if b != l.Observer && s.Broker(b).Alive {
				stop = append(stop, b)
			}
		}
	}
	slices.Sort(stop)
	return slices.Compact(stop)
}
