package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/textutil"
)

// DivergedRanges returns the offsets that only the diverged replicas have and, with bothSides, those that only their
// leaders have, which may be none. An error means that some replicas could not be compared, and are left out.
func DivergedRanges(s *kafka.Snapshot, sel Selector, bothSides bool) ([]salvage.Range, error) {
	ranges := []salvage.Range{}
	diverged, incomplete := DivergedReplicas(s, sel)
	for _, d := range diverged {
		if !d.Observer.Common.Known {
			incomplete = fmt.Errorf("cannot tell where %s has diverged: %s", d, cmp.Or(d.Observer.Problem, d.Leader.Problem))
			continue
		}
		side := func(l kafka.Log) salvage.Range {
			from := max(d.Observer.Common.Value, l.Start.Value)
			return salvage.Range{PartitionID: d.PartitionID, Broker: l.Broker, From: from, Until: l.End.Value}
		}
		ranges = append(ranges, side(d.Observer))
		if bothSides {
			ranges = append(ranges, side(d.Leader))
		}
	}
	return ranges, incomplete
}

// UncomparedObservers names the selected partitions with an observer that is offline or has no leader.
func UncomparedObservers(s *kafka.Snapshot, sel Selector) []string {
	var names []string
	for t, p := range s.Partitions() {
		if slices.ContainsFunc(p.Replicas, func(b int32) bool {
			return s.Observer(t, p, b) && (p.Leader == kafka.None || health.Of(s, t, p, b).Condition == health.Offline)
		}) && sel.Matches(t.Name, health.Name(t, p)) {
			names = append(names, health.Name(t, p))
		}
	}
	return names
}

// CheckIdle returns an [errkind.Refused] error if a log no longer ends where its range does. It ignores internal
// topics, to which brokers write on their own.
func CheckIdle(ctx context.Context, client *kafka.Client, ranges []salvage.Range) error {
	var active []string
	for _, r := range ranges {
		_, end, err := client.LogRange(ctx, r.Broker, r.PartitionID)
		if err != nil {
			return fmt.Errorf("check %s on broker %d for new records: %w", r, r.Broker, err)
		}
		if end != r.Until && !salvage.IsInternal(r.Topic) {
			active = append(active, r.String())
		}
	}
	if len(active) > 0 {
		return refuse("producers still write to %s, so the export is already incomplete; stop them, and run the command "+
			"again before you stop any broker", textutil.JoinFirst(slices.Compact(active)))
	}
	return nil
}
