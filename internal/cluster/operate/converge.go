package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// propagationTimeout is how long SnapshotAfterChange waits for the brokers to agree.
const propagationTimeout = 5 * time.Second

// SnapshotAfterChange returns a snapshot for reporting the result of a change that one broker has confirmed. Other
// brokers may still serve the old metadata. If some partitions appear to reject writes, it therefore waits up to
// propagationTimeout for all responsive brokers to agree, and reads the metadata again. The snapshot includes the
// brokers' states, which show where a lag limit or lease blocks writes.
func SnapshotAfterChange(ctx context.Context, client *kafka.Client) (*kafka.Snapshot, error) {
	s, err := agreedSnapshot(ctx, client)
	if err != nil {
		return nil, err
	}
	client.ReadStates(ctx, s)
	return s, ctx.Err()
}

func agreedSnapshot(ctx context.Context, client *kafka.Client) (*kafka.Snapshot, error) {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return nil, err
	}

	var topics []string
	for p := range health.Partitions(s) {
		if p.State() != health.Writable {
			topics = append(topics, p.Topic.Name)
		}
	}

	topics = slices.Compact(topics)
	if len(topics) == 0 {
		return s, nil
	}

	wait, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	_ = safety.Poll(wait, func() (bool, error) { return brokersAgree(wait, client, s.Brokers, topics), nil })
	return client.Snapshot(ctx)
}

// AvailabilityAfterChange counts the writable partitions in a [SnapshotAfterChange]. It returns an error if the result
// is inconclusive: no partition is known to fail, but the state of some partitions could not be read.
func AvailabilityAfterChange(ctx context.Context, client *kafka.Client) (health.Availability, error) {
	s, err := SnapshotAfterChange(ctx, client)
	if err != nil {
		return health.Availability{}, err
	}

	a := health.AvailabilityOf(s)
	if a.Failing == 0 && a.Unknown > 0 {
		return a, fmt.Errorf("it is not known whether writes work on %s: %s",
			textutil.Count(a.Unknown, "partition"), cmp.Or(strings.Join(s.Missing, "; "), "a leader could not be queried"))
	}
	return a, nil
}

// brokersAgree reports whether all responsive brokers report the same leaders and ISRs for the topics.
func brokersAgree(ctx context.Context, client *kafka.Client, brokers []kafka.Broker, topics []string) bool {
	var first *kafka.Snapshot
	for _, b := range brokers {
		if !b.Alive || b.Unresponsive {
			continue
		}

		view, err := client.Metadata(ctx, b.ID, topics...)
		if err != nil {
			return false
		}
		if first == nil {
			first = view
		}

		for p := range health.Partitions(view) {
			other := first.Partition(p.Topic.Name, p.ID)
			if other == nil || other.Leader != p.Leader || !slices.Equal(other.ISR, p.ISR) {
				return false
			}
		}
	}
	return true
}

// AwaitAgreement waits until all partitions of the topics satisfy the given condition in the metadata of every
// responsive broker, so that the next command cannot plan from stale metadata.
func AwaitAgreement(
	ctx context.Context, client *kafka.Client, topics []string, done func(health.Partition) bool,
) error {
	return safety.Await(ctx, func() (string, error) {
		s, err := client.Snapshot(ctx, topics...)
		if err != nil {
			return "", err
		}

		for _, b := range s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !b.Unresponsive }) {
			view, err := client.Metadata(ctx, b, topics...)
			if err != nil {
				return fmt.Sprintf("broker %d: %s", b, err), nil
			}
			for p := range health.Partitions(view) {
				if !done(p) {
					return fmt.Sprintf("broker %d to report the change to %s", b, p.Name()), nil
				}
			}
		}
		return "", nil
	})
}

// AwaitReplaced waits until every responsive broker has stopped reporting the former assignments. A snapshot can come
// from any broker, so without this wait, the next snapshot could miss a reassignment that the controller has accepted.
func AwaitReplaced(ctx context.Context, client *kafka.Client, former map[kafka.PartitionID][]int32) error {
	if len(former) == 0 {
		return nil
	}

	return AwaitAgreement(ctx, client, nil, func(p health.Partition) bool {
		replicas, reassigned := former[p.PartitionID()]
		return !reassigned || !slices.Equal(p.Replicas, replicas)
	})
}
