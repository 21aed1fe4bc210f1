package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/placement"
	"observer-patch/internal/textutil"
)

// Move is the planned reassignment of one partition.
type Move struct {
	Topic     string
	Partition int32
	// From and To are the brokers before and after, the preferred leader first.
	From, To []int32
	// Copies are the members of To that are not caught up.
	Copies []int32
}

// String returns the partition name, such as "orders-0".
func (m Move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

// Place computes assignments that satisfy the file's constraints for all partitions in s. It refuses if too few
// matching brokers are online.
func Place(s *kafka.Snapshot, f *placement.File) ([]placement.Assignment, error) {
	held := map[int32]int{}
	for _, p := range s.Partitions() {
		for _, b := range target(p) {
			held[b]++
		}
	}
	var out []placement.Assignment
	for i := range s.Topics {
		t := &s.Topics[i]
		var brokers []placement.Broker
		for _, b := range s.Brokers {
			if b.Alive {
				listed := s.Listed(t.Name, b.ID)
				brokers = append(brokers, placement.Broker{ID: b.ID, Rack: b.Rack, Observer: listed, Replicas: held[b.ID]})
			}
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			to, err := f.Assign(target(p), brokers)
			if err != nil {
				return nil, refuse("topic %s: %s", t.Name, err)
			}
			out = append(out, placement.Assignment{Topic: t.Name, Partition: p.ID, Replicas: to})
		}
		for _, b := range brokers {
			held[b.ID] = b.Replicas
		}
	}
	return out, nil
}

// Moves returns the moves that reach the assignments. It refuses any that would lose records, stop writes or never
// complete. Call [ReadAll] first.
func Moves(s *kafka.Snapshot, assignments []placement.Assignment) ([]Move, error) {
	var out []Move
	var refused []string
	for _, a := range assignments {
		t, p := s.Topic(a.Topic), s.Partition(a.Topic, a.Partition)
		if p == nil {
			return nil, refuse("there is no partition %s", a)
		}
		m := Move{Topic: a.Topic, Partition: a.Partition, From: target(p), To: a.Replicas, Copies: lagging(p, a.Replicas)}
		// Resume replicas that an interrupted command left catching up, but not offline or diverged ones.
		if hasAssignment(p, m.To) && !slices.ContainsFunc(m.Copies, func(b int32) bool {
			return s.Broker(b).Alive && !p.Log(b).Diverged
		}) {
			continue
		}
		out = append(out, m)
		if problem := moveBlocker(s, t, p, m.To); problem != "" {
			refused = append(refused, fmt.Sprintf("%s to %v: %s", a, a.Replicas, problem))
		}
	}
	if len(refused) > 0 {
		return nil, refuse("%s", textutil.JoinFirst(refused))
	}
	return out, nil
}

// target returns the partition's replicas once its ongoing reassignment completes.
func target(p *kafka.Partition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(b int32) bool { return slices.Contains(p.Removing, b) })
}

// moveBlocker returns the reason why the partition must not move to the given replicas, or "".
func moveBlocker(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, to []int32) string {
	if p.Leader == kafka.None {
		return "it has no leader to replicate from; see 'observer-patch elect'"
	}
	// Kafka 3.6, 3.7 and 4.3 never complete a reassignment that is changed so that it no longer adds a broker.
	if slices.ContainsFunc(p.Adding, func(b int32) bool { return !slices.Contains(to, b) }) {
		return fmt.Sprintf("it is being reassigned to %v; wait, or cancel that with 'observer-patch reassign --cancel %s'",
			target(p), t.Name)
	}
	for _, b := range to {
		if !s.Broker(b).Alive {
			return fmt.Sprintf("broker %d is not running, and the move would wait for it", b)
		}
	}
	for _, b := range p.Replicas {
		if p.Log(b).Diverged {
			return fmt.Sprintf(
				"broker %d has records that the leader has lost; run 'observer-patch elect' to decide which records to keep", b)
		}
	}
	after := *p
	after.Replicas, after.Adding, after.Removing = to, nil, nil
	full := func(b int32) bool { return !s.Observer(t, &after, b) }
	allJoin := health.AlwaysJoin(s, t, &after)
	if n := count(to, full); n < health.MinISR(t, &after) && !health.AlwaysJoin(s, t, p) {
		return fmt.Sprintf("only %d of its replicas would not be observers, and min.insync.replicas is %d, "+
			"so acks=all would always wait for the observers", n, t.MinISR.V)
	}
	// Kafka waits until new replicas are in sync, but not for those that the partition already has.
	inSync := count(to, func(b int32) bool {
		added := !slices.Contains(p.Replicas, b) || slices.Contains(p.Adding, b)
		return slices.Contains(p.ISR, b) || added && (full(b) || allJoin)
	})
	if inSync < min(len(p.ISR), health.MinISR(t, &after)) {
		return fmt.Sprintf("only %d of these replicas would be in sync (now: %v); wait until the others have caught up",
			inSync, p.ISR)
	}
	return ""
}

// caughtUp reports whether the replica is in the ISR or has reached the leader's sampled log end offset.
func caughtUp(p *kafka.Partition, b int32) bool {
	l, leader := p.Log(b), p.Log(p.Leader)
	return slices.Contains(p.ISR, b) || l.End.Known && !l.Diverged && leader.End.Known && l.End.V >= leader.End.V
}

func lagging(p *kafka.Partition, replicas []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(replicas), func(b int32) bool { return caughtUp(p, b) })
}

// nextAssignment returns the next step toward the assignment to. Kafka completes a reassignment without waiting for
// observers, so the old replicas are retained while a new observer lags. If the topic has no list, any broker
// may be an observer.
func nextAssignment(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, to []int32) []int32 {
	after := *p
	after.Replicas, after.Adding, after.Removing = to, nil, nil
	fromFile := !s.Observers.Of(t.Name).List.Known
	if !slices.ContainsFunc(lagging(p, to), func(b int32) bool { return fromFile || s.Observer(t, &after, b) }) {
		return to
	}
	// If writes will depend on the observers, an extra full replica would push them out of the ISR in the meantime.
	out, retainFull := slices.Clone(to), !health.AlwaysJoin(s, t, &after)
	for _, b := range target(p) {
		// An offline replica would block the reassignment.
		if !slices.Contains(to, b) && s.Broker(b).Alive && (retainFull && caughtUp(p, b) || s.Observer(t, p, b)) {
			out = append(out, b)
		}
	}
	return out
}

// hasAssignment reports whether the partition has exactly these replicas and no ongoing reassignment.
func hasAssignment(p *kafka.Partition, to []int32) bool {
	return slices.Equal(p.Replicas, to) && len(p.Adding)+len(p.Removing) == 0
}

// PlanCancel returns the moves that revert ongoing reassignments, including new observers that [MoveAll] throttled and
// that still lag. It refuses if only new replicas are in sync. Call [ReadAll] first.
func PlanCancel(s *kafka.Snapshot) ([]Move, error) {
	var out []Move
	for t, p := range s.Partitions() {
		throttled := strings.Split(t.Throttled, ",")
		to := slices.DeleteFunc(slices.Clone(p.Replicas), func(b int32) bool {
			return slices.Contains(p.Adding, b) || !caughtUp(p, b) && slices.Contains(throttled, throttledReplica(p.ID, b))
		})
		if len(to) == len(p.Replicas) && len(p.Removing) == 0 {
			continue
		}
		if !slices.ContainsFunc(to, func(b int32) bool { return slices.Contains(p.ISR, b) }) {
			return nil, refuse("%s: only its new replicas %v are in sync; let the move continue", health.Name(t, p), p.ISR)
		}
		out = append(out, Move{Topic: t.Name, Partition: p.ID, From: p.Replicas, To: to})
	}
	return out, nil
}

// Cancel carries out the moves of [PlanCancel] and removes the replication throttle.
func Cancel(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, moves []Move) error {
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range moves {
		if p := s.Partition(m.Topic, m.Partition); len(p.Adding)+len(p.Removing) > 0 {
			req.CancelAssign(m.Topic, m.Partition)
		} else {
			req.Assign(m.Topic, m.Partition, m.To)
		}
	}
	if err := setAssignments(ctx, client, req); err != nil {
		return err
	}
	return unthrottle(ctx, client, s)
}

// Progress is the state of ongoing moves.
type Progress struct {
	// Left is the number of unfinished partitions.
	Left int
	// Copied and Total are bytes.
	Copied, Total int64
	// Waiting is the reason why one of the moves is blocked, or empty.
	Waiting string
}

// MoveAll carries out the moves, removes their throttle and returns how many completed, excluding deleted topics. The
// rate is in bytes per second per receiving broker; 0 is unlimited. If ctx ends first, the reassignment continues in
// Kafka, and a later call resumes it.
func MoveAll(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, moves []Move, rate int64, progress func(Progress),
) (moved int, err error) {
	if err := throttle(ctx, client, moves, rate); err != nil {
		return 0, err
	}
	topics := make([]string, len(s.Topics))
	for i, t := range s.Topics {
		topics[i] = t.Name
	}
	for first := true; ; first = false {
		start := time.Now()
		now, left, err := advance(ctx, client, topics, moves)
		var gone *kafka.NoTopicError
		switch {
		case errors.As(err, &gone) && len(topics) == 1:
			return 0, nil
		case errors.As(err, &gone):
			topics = slices.DeleteFunc(topics, func(name string) bool { return name == gone.Topic })
			moves = slices.DeleteFunc(slices.Clone(moves), func(m Move) bool { return m.Topic == gone.Topic })
			continue
		case err == nil && left.Left == 0:
			return len(moves), unthrottle(ctx, client, now)
		case err != nil && (first || ctx.Err() != nil):
			return 0, cmp.Or(ctx.Err(), err)
		case err != nil: // a move takes hours, and survives the failure of a controller
			left.Waiting = err.Error()
		}
		progress(left)
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(max(time.Second, pollBackoff*time.Since(start))):
		}
	}
}

// advance submits the next assignment of each partition that is ready, and measures progress.
func advance(
	ctx context.Context, client *kafka.Client, topics []string, moves []Move,
) (*kafka.Snapshot, Progress, error) {
	s, err := client.Snapshot(ctx, topics...)
	if err == nil {
		err = ReadAll(ctx, client, s)
	}
	if err != nil {
		return nil, Progress{}, err
	}
	req, left := Next(s, moves)
	if err := setAssignments(ctx, client, req); err != nil {
		return s, left, err
	}
	sizes := Sizes(ctx, client, s)
	for _, m := range moves {
		p := s.Partition(m.Topic, m.Partition)
		for _, b := range m.Copies {
			size := sizes[Replica{m.Topic, m.Partition, p.Leader}]
			left.Total += size
			if !caughtUp(p, b) {
				size = min(size, sizes[Replica{m.Topic, m.Partition, b}])
			}
			left.Copied += size
		}
	}
	return s, left, nil
}

// Next returns the assignments to submit now, and the progress without byte counts. Call [ReadAll] first.
func Next(s *kafka.Snapshot, moves []Move) (kadm.AlterPartitionAssignmentsReq, Progress) {
	var req kadm.AlterPartitionAssignmentsReq
	var left Progress
	for _, m := range moves {
		t, p := s.Topic(m.Topic), s.Partition(m.Topic, m.Partition)
		if hasAssignment(p, m.To) && len(lagging(p, m.To)) == 0 {
			continue
		}
		left.Left++
		if problem := moveBlocker(s, t, p, m.To); problem != "" {
			left.Waiting = fmt.Sprintf("%s: %s", m, problem)
		} else if step := nextAssignment(s, t, p, m.To); !slices.Equal(target(p), step) {
			req.Assign(m.Topic, m.Partition, step)
		}
	}
	return req, left
}

// ReadAll reads the logs of all replicas into s, and detects divergence. It fails if s is incomplete.
func ReadAll(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) error {
	if len(s.Missing) > 0 {
		return fmt.Errorf("a move depends on what cannot be read: %s", strings.Join(s.Missing, "; "))
	}
	if err := client.ReadLogs(ctx, s, false,
		func(*kafka.Topic, *kafka.Partition, int32) bool { return true }); err != nil {
		return err
	}
	return client.FindDiverged(ctx, s)
}

// Replica names a partition's replica on a broker.
type Replica struct {
	Topic     string
	Partition int32
	Broker    int32
}

// Sizes returns the log size in bytes of each replica in s, by DescribeLogDirs. Brokers that fail are omitted.
//
// It needs DESCRIBE on the cluster.
func Sizes(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) map[Replica]int64 {
	set := kadm.TopicsSet{}
	for t, p := range s.Partitions() {
		set.Add(t.Name, p.ID)
	}
	out := map[Replica]int64{}
	dirs, _ := client.Admin().DescribeAllLogDirs(ctx, set) // partial results suffice
	dirs.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if !p.IsFuture {
				out[Replica{p.Topic, p.Partition, p.Broker}] = p.Size
			}
		})
	})
	return out
}

// setAssignments submits assignments and waits up to changeTimeout for them to propagate. The wait ignores
// cancellation, because the next command could otherwise plan from stale metadata.
func setAssignments(ctx context.Context, client *kafka.Client, req kadm.AlterPartitionAssignmentsReq) error {
	if len(req) == 0 {
		return nil
	}
	resps, err := client.Admin().AlterPartitionAssignments(ctx, req)
	if err != nil {
		return fmt.Errorf("change assignments: %s", kafka.Reason(err, "ALTER on the cluster"))
	}
	var errs []error
	for _, a := range resps.Sorted() {
		if a.Err != nil {
			errs = append(errs, fmt.Errorf("change the assignment of %s-%d: %s",
				a.Topic, a.Partition, cmp.Or(a.ErrMessage, a.Err.Error())))
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	for len(errs) == 0 && ctx.Err() == nil && !propagated(ctx, client, req) {
		time.Sleep(pollInterval)
	}
	return errors.Join(errs...)
}

// propagated reports whether all responsive brokers serve the new assignments.
func propagated(ctx context.Context, client *kafka.Client, req kadm.AlterPartitionAssignmentsReq) bool {
	topics := slices.Collect(maps.Keys(req))
	s, err := client.Snapshot(ctx, topics...)
	if err != nil {
		return false
	}
	for _, b := range s.Brokers {
		if !b.Alive || b.Unresponsive {
			continue
		}
		known, err := client.Metadata(ctx, b.ID, topics...)
		if err != nil {
			continue // it just went offline
		}
		for topic, partitions := range req {
			for id, to := range partitions {
				p := s.Partition(topic, id)
				if to != nil && !slices.Equal(target(p), to) || !slices.Equal(known.Partition(topic, id).Replicas, p.Replicas) {
					return false
				}
			}
		}
	}
	return true
}

// PlanReassignment returns the moves that satisfy the file's assignments or constraints. See [Place] and [Moves].
func PlanReassignment(s *kafka.Snapshot, f *placement.File) ([]Move, error) {
	if len(f.Partitions) > 0 {
		return Moves(s, f.Partitions)
	}
	assignments, err := Place(s, f)
	if err != nil {
		return nil, err
	}
	return Moves(s, assignments)
}

// RollbackPlan returns the assignments that undo the moves, in the format of kafka-reassign-partitions.
func RollbackPlan(moves []Move) placement.File {
	before := placement.File{Version: 1}
	for _, m := range moves {
		before.Partitions = append(before.Partitions, placement.Assignment{
			Topic: m.Topic, Partition: m.Partition, Replicas: m.From,
		})
	}
	return before
}
