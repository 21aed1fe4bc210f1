package operate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// propagationTimeout is how long SnapshotAfterChange waits for the brokers to agree.
const propagationTimeout = 5 * time.Second

// SnapshotAfterChange returns a snapshot for reporting the result of a change that one broker has confirmed. Other
// brokers may still serve the old metadata, so partitions that appear to reject writes are read again once all
// responsive brokers agree on them, or after 5 s.
func SnapshotAfterChange(ctx context.Context, client *kafka.Client) (*kafka.Snapshot, error) {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	var topics []string
	for t, p := range s.Partitions() {
		if health.StateNow(t, p) != health.Writable {
			topics = append(topics, t.Name)
		}
	}
	topics = slices.Compact(topics)
	if len(topics) == 0 {
		return s, nil
	}
	wait, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	for wait.Err() == nil && !brokersAgree(wait, client, s.Brokers, topics) {
		time.Sleep(pollInterval)
	}
	return client.Snapshot(ctx)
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
		for t, p := range view.Partitions() {
			if q := first.Partition(t.Name, p.ID); q == nil || q.Leader != p.Leader || !slices.Equal(q.ISR, p.ISR) {
				return false
			}
		}
	}
	return true
}

// awaitAgreement waits until every responsive broker reports all partitions of the topics as done, so that the next
// command cannot plan from stale metadata.
func awaitAgreement(
	ctx context.Context, client *kafka.Client, topics []string, done func(kafka.PartitionID, *kafka.Partition) bool,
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
			for t, p := range view.Partitions() {
				if id := (kafka.PartitionID{Topic: t.Name, Partition: p.ID}); !done(id, p) {
					return fmt.Sprintf("broker %d to report the change to %s", b, id), nil
				}
			}
		}
		return "", nil
	})
}
