package recovery

import (
	"context"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// AwaitWritable waits until the selected partitions have min.insync.replicas in sync, and returns a snapshot of all
// topics. It does not wait for partitions that have too few live replicas to get there; see [Follows].
func AwaitWritable(
	ctx context.Context, client *kafka.Client, operator Operator, inspected *kafka.Snapshot,
	selected func(health.Partition) bool,
) (s *kafka.Snapshot, err error) {
	err = safety.Await(ctx, func() (_ string, err error) {
		if s, err = client.Snapshot(ctx); err != nil {
			return "", err
		}

		waiting := 0
		for p := range health.Partitions(s) {
			if selected(p) && p.State() == health.BelowMinISR && ExpectedISR(inspected, p) >= p.MinISR() {
				waiting++
			}
		}
		if waiting == 0 {
			return "", nil
		}

		operator.Notify(AwaitingISRs{Partitions: waiting})
		return "the remaining replicas to join the ISRs", nil
	})
	return s, err
}

// ExpectedISR counts the replicas that can be expected in the ISR once they have caught up.
func ExpectedISR(inspected *kafka.Snapshot, p health.Partition) int {
	return lo.CountBy(p.Replicas, func(broker int32) bool {
		return Follows(inspected, p, broker) && (p.InISR(broker) || !p.TreatsAsObserver(broker) || p.AutoPromotes())
	})
}

// Follows reports whether a replica can be expected to fetch from its leader: its broker is online and responds, and
// its log had not diverged in the given snapshot from [kafka.Client.Inspect].
func Follows(inspected *kafka.Snapshot, p health.Partition, broker int32) bool {
	before := inspected.Partition(p.Topic.Name, p.ID)
	diverged := before != nil && before.Log(broker).Diverged
	return !p.IsOffline(broker) && !p.Snapshot.Broker(broker).Unresponsive && !diverged
}
