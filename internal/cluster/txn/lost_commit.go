package txn

import (
	"context"
	"fmt"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

// findLostCommit looks for a commit that has survived only as a marker:
//
//  1. The coordinator decides to commit, tells the producer, and writes the markers.
//  2. The observers replicate the marker of one partition, but neither the other marker nor the decision.
//  3. The new coordinator takes the transaction for ongoing. Its abort would leave only a part of it visible.
//
// It marks the open parts of such a transaction as committed. They must all belong to the given history.
func (s Search) findLostCommit(ctx context.Context, h *history, open []*Open) error {
	a := h.active
	if a == nil || h.lostNothing || !a.ongoingAtLoss || a.outcome != Unknown {
		return nil
	}

	var parts []*Open
	for _, o := range open {
		if o.IsEmpty() || !a.matches(o.Transaction) {
			continue
		}
		if err := s.readBeginning(ctx, h, &o.Transaction); err != nil {
			return err
		}
		if slices.Equal(h.identify(o.Transaction), []*attempt{a}) {
			parts = append(parts, o)
		}
	}

	for id := range a.partitions {
		isOpen := slices.ContainsFunc(parts, func(o *Open) bool { return o.PartitionID == id })
		if len(parts) == 0 || isOpen || s.Snapshot.Partition(id.Topic, id.Partition) == nil || s.Source(id) == kafka.None {
			continue
		}
		committed, err := s.hasCommitMarker(ctx, h, id, parts[0].ProducerID)
		if err != nil {
			return fmt.Errorf("read the markers of producer %d in %s: %w", parts[0].ProducerID, id, err)
		}
		if committed {
			for _, o := range parts {
				o.Outcome, o.Hanging = Committed, true
			}
			break
		}
	}
	return nil
}

// hasCommitMarker reports whether the producer's active attempt has written a commit marker to a partition.
func (s Search) hasCommitMarker(ctx context.Context, h *history, id kafka.PartitionID, producer int64) (bool, error) {
	known, err := describe(ctx, s.Client, s.Source(id), []kafka.PartitionID{id})
	if err != nil || !slices.ContainsFunc(known, func(o Open) bool { return o.ProducerID == producer }) {
		return false, err
	}
	log, err := s.openLog(ctx, id)
	if err != nil {
		return false, err
	}

	a := h.active
	t, err := s.readTrail(ctx, log, producer, log.End, func(t trail) bool {
		if a.ownsEpoch {
			return t.markers[len(t.markers)-1].ProducerEpoch <= a.epoch+1
		}
		return t.hasWholeSeries() || t.hasLongSeries() && len(h.writers(t, h.attemptsOn(id, a.epoch))) <= 1
	})
	return err == nil && h.hasCommitted(a, id, t), err
}

// hasCommitted reports whether a partition's newest markers include a commit by the producer's last known attempt.
func (h *history) hasCommitted(a *attempt, id kafka.PartitionID, t trail) bool {
	isCommit := func(m Marker) bool { return m.Committed && m.CoordinatorEpoch <= a.first.leaderEpoch }
	if a.ownsEpoch {
		return slices.ContainsFunc(t.markers, func(m Marker) bool { return m.ProducerEpoch == a.epoch+1 && isCommit(m) })
	}
	if len(t.markers) == 0 || t.markers[0].ProducerEpoch != a.epoch {
		return false
	}

	// Every possible pairing must give the attempt a commit marker.
	attempts, series := h.attemptsOn(id, a.epoch), t.series()
	writers := h.writers(t, attempts)
	for _, writer := range writers {
		later := writer - slices.Index(attempts, a) // the number of markers after the attempt's own
		if later < 0 || later >= len(series) || !isCommit(series[later]) {
			return false
		}
	}
	return len(writers) > 0
}
