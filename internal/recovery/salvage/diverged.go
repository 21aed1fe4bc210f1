package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/textutil"
)

// unshared returns the range of offsets that only the given log contains. The argument must be d.Observer or d.Leader.
// The result is meaningful only if d.Observer.Common is known. It excludes offsets that have expired or that exist only
// in tiered storage.
func unshared(d triage.DivergedReplica, log kafka.Log) export.Range {
	return export.Range{
		PartitionID: d.PartitionID,
		Broker:      log.Broker,
		From:        max(d.Observer.Common.Value, log.Start.Value, log.LocalStart),
		Until:       log.End.Value,
	}
}

// withIncomplete adds the selected replicas that lack the leader's first records and must be copied again, and groups
// the result by partition. If retention could explain why a replica's log starts later than the leader's, the replica
// is added only if sel selects it explicitly.
func withIncomplete(
	s *kafka.Snapshot, sel operate.Selector, replicas []triage.DivergedReplica,
) []triage.DivergedReplica {
	for p := range health.Partitions(s) {
		for _, l := range p.Logs {
			r := p.Replica(l.Broker)
			isRequested := len(sel) > 0 && l.StartsLate && r.Condition.Healthy()
			if (r.Cause == health.CauseIncomplete || isRequested) && sel.Selects(p) {
				incomplete := triage.NewDivergedReplica(p, l.Broker)
				incomplete.Observer.Incomplete = true
				replicas = append(replicas, incomplete)
			}
		}
	}
	return byPartition(replicas)
}

func byPartition(replicas []triage.DivergedReplica) []triage.DivergedReplica {
	compare := func(a, b triage.DivergedReplica) int { return a.Compare(b.PartitionID) }
	return slices.SortedStableFunc(slices.Values(replicas), compare)
}

// planDiscard plans to delete diverged replicas by removing them from the assignments. The caller adds them again.
// It returns an [errkind.Refused] error if Kafka would leave the removal pending.
func planDiscard(s *kafka.Snapshot, diverged []triage.DivergedReplica) (safety.Plan, error) {
	for _, d := range diverged {
		if p, _ := health.Find(s, d.PartitionID); p.IsReassigning() {
			return safety.Plan{}, advice.Refusef("%s is being reassigned; wait for that, or cancel it", d)
		}
	}
	if blocking := rescue.BlockingBrokers(s, diverged); len(blocking) > 0 {
		return safety.Plan{}, advice.Refusef("Kafka rebuilds a replica only while the full replicas are in sync; "+
			"start or replace %s, and wait for the ISRs", textutil.Brokers(blocking))
	}
	return safety.Plan{Assignments: rescue.Removals(s, diverged)}, nil
}

// planCatchUp returns moves for replicas that follow their leaders again, so that a [operate.Mover] can throttle them
// and wait for them to catch up. The target of each move is the current assignment. Partitions that are being
// reassigned are skipped, because submitting that target would replace their reassignment.
func planCatchUp(s *kafka.Snapshot, replicas []triage.DivergedReplica) operate.Reassignment {
	var r operate.Reassignment
	for _, a := range rescue.Removals(s, byPartition(replicas)) {
		p, _ := health.Find(s, a.PartitionID)
		if p.IsReassigning() {
			continue
		}

		to := p.Replicas
		r.Topics = append(r.Topics, a.Topic)
		r.Moves = append(r.Moves, operate.Move{
			PartitionID: a.PartitionID,
			From:        a.Replicas,
			To:          to,
			Copies:      lo.Without(to, a.Replicas...),
		})
	}

	r.Topics = slices.Compact(r.Topics)
	return r
}

// awaitDeleted waits until the brokers no longer host the replicas. Call it before adding the replicas again.
// Otherwise, a broker could see the removal and the addition in one metadata update, and would keep the old log.
func awaitDeleted(ctx context.Context, client *kafka.Client, diverged []triage.DivergedReplica) error {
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

// DivergedRanges returns the offset ranges that exist only on diverged replicas. With bothSides, it also returns the
// possibly empty ranges that exist only on their leaders. If some replicas could not be compared, it returns the ranges
// of the other replicas together with an error.
func DivergedRanges(s *kafka.Snapshot, sel operate.Selector, bothSides bool) ([]export.Range, error) {
	ranges := []export.Range{}
	diverged, incomplete := triage.DivergedReplicas(s, sel)
	for _, d := range diverged {
		if !d.Observer.Common.Known {
			incomplete = fmt.Errorf("cannot find where %s has diverged: %s", d, cmp.Or(d.Observer.Problem, d.Leader.Problem))
			continue
		}
		ranges = append(ranges, unshared(d, d.Observer))
		if bothSides {
			ranges = append(ranges, unshared(d, d.Leader))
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
