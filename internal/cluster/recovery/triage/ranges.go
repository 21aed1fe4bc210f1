package triage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// DivergedRanges returns the offset ranges that exist only on diverged replicas. With bothSides, it also returns the
// possibly empty ranges that exist only on their leaders. If some replicas could not be compared, it returns the ranges
// of the other replicas together with an error.
func DivergedRanges(s *kafka.Snapshot, sel operate.Selector, bothSides bool) ([]export.Range, error) {
	ranges := []export.Range{}
	diverged, incomplete := DivergedReplicas(s, sel)
	for _, d := range diverged {
		if !d.Observer.Common.Known {
			incomplete = fmt.Errorf("cannot find where %s has diverged: %s", d, cmp.Or(d.Observer.Problem, d.Leader.Problem))
			continue
		}
		ranges = append(ranges, d.Unshared(d.Observer))
		if bothSides {
			ranges = append(ranges, d.Unshared(d.Leader))
		}
	}
	return ranges, incomplete
}

// UncomparedObservers returns the names of the selected partitions in which an observer cannot be compared with the
// leader, because the observer is offline or there is no leader.
func UncomparedObservers(s *kafka.Snapshot, sel operate.Selector) []string {
	var names []string
	for p := range health.Partitions(s) {
		uncompared := func(broker int32) bool { return p.IsObserver(broker) && (!p.HasLeader() || p.IsOffline(broker)) }
		if slices.ContainsFunc(p.Replicas, uncompared) && sel.Selects(p) {
			names = append(names, p.Name())
		}
	}
	return names
}

// CheckIdle returns an [errkind.Refused] error if a log's end offset has changed since its range was computed, which
// means that producers are still writing. It ignores internal topics, to which the brokers themselves write.
func CheckIdle(ctx context.Context, client *kafka.Client, ranges []export.Range) error {
	var active []string
	for _, r := range ranges {
		_, end, err := client.LogRange(ctx, r.Broker, r.PartitionID)
		if err != nil {
			return fmt.Errorf("check %s on broker %d for new records: %w", r, r.Broker, err)
		}
		if end != r.Until && !textutil.IsInternal(r.Topic) {
			active = append(active, r.String())
		}
	}

	if len(active) > 0 {
		return advice.Refusef("producers still write to %s, so the export is already incomplete; stop them, and "+
			"run the command again before you stop any broker", textutil.JoinFirst(slices.Compact(active)))
	}
	return nil
}

// OpenExport opens the selected partitions of the export in dir. It returns an [errkind.Invalid] error if a selected
// topic or partition is not in the export.
func OpenExport(dir string, sel operate.Selector) (export.Export, error) {
	exported, err := export.Open(dir)
	if err != nil {
		return exported, err
	}

	partitions := lo.Map(exported.Segments, func(s export.Segment, _ int) kafka.PartitionID { return s.PartitionID() })
	if name, hint, found := sel.FindUnknown(partitions); found {
		return exported, errkind.Invalid.Errorf("no topic or partition in %s matches %q%s", dir, name, hint)
	}

	return exported.Where(func(s export.Segment) bool { return sel.HasPartition(s.PartitionID()) }), nil
}
