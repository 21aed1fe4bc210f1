package operate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/placement"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Move is the planned reassignment of one partition.
type Move struct {
	kafka.PartitionID
	// From and To are the brokers before and after, the preferred leader first.
	From, To []int32
	// Copies are the members of To that are not caught up.
	Copies []int32
}

// Reassignment is a planned set of moves.
type Reassignment struct {
	// Topics are those that the command addresses, whether they move or not.
	Topics []string
	// Config is applied before the moves.
	Config kafka.ConfigUpdates
	Moves  []Move
	// Notes describe side effects and limits, one line each.
	Notes []string
	// cancel is set if the moves revert ongoing reassignments.
	cancel bool
}

func newReassignment(s *kafka.Snapshot) Reassignment {
	r := Reassignment{Config: kafka.ConfigUpdates{}}
	for _, t := range s.Topics {
		r.Topics = append(r.Topics, t.Name)
	}
	return r
}

// Plan returns the end result of the reassignment, for the safety check.
func (r *Reassignment) Plan() safety.Plan {
	p := safety.Plan{Config: r.Config}
	for _, m := range r.Moves {
		a := kafka.Assignment{PartitionID: m.PartitionID}
		if !r.cancel {
			a.Replicas = m.To
		}
		p.Assignments = append(p.Assignments, a)
	}
	return p
}

// PlanReassignment plans the file's assignments, or its constraints for all topics in s. See [Place] and [Moves].
func PlanReassignment(s *kafka.Snapshot, f *placement.File) (Reassignment, error) {
	r := newReassignment(s)
	err := cmp.Or(CheckComplete(s), r.setPolicy(s, f.ObserverPromotionPolicy))
	assignments := slices.Clone(f.Partitions)
	if err == nil && len(assignments) == 0 {
		assignments, err = Place(s, f)
	}
	if err != nil {
		return r, err
	}
	var reordered []string
	for i, a := range assignments {
		if to := brokerPool(s, a.Topic, nil).ObserversLast(a.Replicas); !slices.Equal(to, a.Replicas) {
			assignments[i].Replicas = to
			reordered = append(reordered, a.String())
		}
	}
	if len(reordered) > 0 {
		r.Notes = append(r.Notes, "Unlike in the file, observers go last in "+textutil.JoinFirst(reordered)+".")
	}
	r.Moves, err = Moves(s, assignments)
	return r, err
}

// setPolicy gives the topics the observerPromotionPolicy of a placement file, if it has one.
func (r *Reassignment) setPolicy(s *kafka.Snapshot, name string) error {
	policy := kafka.Policy(name)
	switch policy {
	case "":
		return nil
	case "leader-is-observer": // no automatic promotion
		policy = kafka.Manual
	case kafka.Manual, kafka.UnderMinISR, kafka.UnderReplicated:
	default:
		return errkind.Invalid.Errorf(
			"observerPromotionPolicy %q: expected under-min-isr, under-replicated or leader-is-observer", name)
	}
	topics := filter(r.Topics, func(topic string) bool { return s.Observers.Of(topic).Promotion != policy })
	switch {
	case len(topics) == 0:
	case s.Observers.ZooKeeper:
		r.Notes = append(r.Notes, fmt.Sprintf("observerPromotionPolicy is not applied: with ZooKeeper, all topics share "+
			"one policy. Set it with 'observer-patch auto %s'.", policy))
	default:
		for _, topic := range topics {
			r.Config[kafka.SettingPromotion.Key(topic)] = new(string(policy))
		}
		r.Notes = append(r.Notes, fmt.Sprintf("promotion policy of %s: %s", textutil.JoinFirst(topics), policy))
	}
	return nil
}

// PlanCancel reverts the reassignments that Kafka reports as ongoing. It refuses if only new replicas are in sync.
func PlanCancel(s *kafka.Snapshot) (Reassignment, error) {
	r := newReassignment(s)
	r.cancel = true
	for t, p := range s.Partitions() {
		if len(p.Adding)+len(p.Removing) == 0 {
			continue
		}
		if len(without(p.ISR, p.Adding)) == 0 {
			return r, refuse("%s: only its new replicas %v are in sync; let the move continue", health.Name(t, p), p.ISR)
		}
		r.Moves = append(r.Moves, Move{
			PartitionID: kafka.PartitionID{Topic: t.Name, Partition: p.ID}, From: p.Replicas, To: without(p.Replicas, p.Adding),
		})
	}
	foreign := filter(r.Topics, func(topic string) bool { return s.Topic(topic).HasForeignThrottle() })
	if len(foreign) > 0 {
		r.Notes = append(r.Notes, "Another tool's throttle stays on "+textutil.JoinFirst(foreign)+
			". If it is a leftover, remove it with kafka-reassign-partitions.sh --verify.")
	}
	return r, CheckComplete(s)
}

// CheckComplete returns an error if part of the snapshot could not be read.
func CheckComplete(s *kafka.Snapshot) error {
	if len(s.Missing) > 0 {
		return fmt.Errorf("the change depends on what cannot be read: %s", strings.Join(s.Missing, "; "))
	}
	return nil
}

// Place computes assignments that satisfy the file's constraints for all partitions in s. It refuses if too few
// matching brokers are online.
func Place(s *kafka.Snapshot, f *placement.File) ([]placement.Assignment, error) {
	var out []placement.Assignment
	load := replicaCounts(s)
	for t, p := range s.Partitions() {
		to, err := brokerPool(s, t.Name, load).Assign(target(p), f)
		if err != nil {
			return nil, refuse("topic %s: %s", t.Name, err)
		}
		out = append(out, placement.Assignment{Topic: t.Name, Partition: p.ID, Replicas: to})
	}
	return out, nil
}

// replicaCounts returns the number of replicas by broker ID once ongoing reassignments are complete.
func replicaCounts(s *kafka.Snapshot) map[int32]int {
	load := map[int32]int{}
	for _, p := range s.Partitions() {
		for _, b := range target(p) {
			load[b]++
		}
	}
	return load
}

func brokerPool(s *kafka.Snapshot, topic string, load map[int32]int) placement.Pool {
	pool := placement.Pool{Load: load}
	for _, b := range s.Brokers {
		pool.Brokers = append(pool.Brokers,
			placement.Broker{ID: b.ID, Rack: b.Rack, Observer: s.Listed(topic, b.ID), Offline: !b.Alive})
	}
	return pool
}

// PausedWrites names the writable partitions that reject writes while they move. Kafka caps min.insync.replicas at the
// number of replicas, and counts those that are still being added.
func PausedWrites(s *kafka.Snapshot, moves []Move) []string {
	var paused []string
	for _, m := range moves {
		t := s.Topic(m.Topic)
		p := s.Partition(m.Topic, m.Partition)
		during := *p
		during.Replicas = slices.Concat(p.Replicas, without(m.To, p.Replicas))
		if health.StateNow(t, p) == health.Writable && health.StateNow(t, &during) != health.Writable {
			paused = append(paused, m.String())
		}
	}
	return paused
}

// Moves returns the moves that reach the assignments. It refuses any that would lose records, stop writes or never
// complete.
func Moves(s *kafka.Snapshot, assignments []placement.Assignment) ([]Move, error) {
	var out []Move
	var refused []string
	for _, a := range assignments {
		t := s.Topic(a.Topic)
		p := s.Partition(a.Topic, a.Partition)
		if p == nil {
			return nil, refuse("there is no partition %s", a)
		}
		m := Move{
			PartitionID: kafka.PartitionID{Topic: a.Topic, Partition: a.Partition},
			From:        target(p), To: a.Replicas, Copies: lagging(s, t, p, a.Replicas),
		}
		// Resume replicas that an interrupted command left catching up, but not offline or diverged ones.
		if hasAssignment(p, m.To) && !slices.ContainsFunc(m.Copies, func(b int32) bool {
			return health.Of(s, t, p, b).Condition.Redundant()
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
		if r := health.Of(s, t, p, b); r.Condition == health.Offline {
			return fmt.Sprintf("the move would wait for the replica on broker %d: %s", b, r.Cause)
		}
	}
	after := *p
	after.Replicas = to
	after.Adding = nil
	after.Removing = nil
	full := func(b int32) bool { return !s.Observer(t, &after, b) }
	allJoin := health.AlwaysJoin(s, t, &after)
	// A diverged observer can be rebuilt only once lost brokers are replaced. Kafka does not wait for it meanwhile.
	repairs := !allJoin && slices.ContainsFunc(without(p.Replicas, to), func(b int32) bool {
		return health.Of(s, t, p, b).Condition == health.Offline
	})
	for _, b := range p.Replicas {
		if p.Log(b).Diverged && (!repairs || full(b) || !slices.Contains(to, b)) {
			return fmt.Sprintf(
				"broker %d has records that the leader has lost; run 'observer-patch elect' to recover them first", b)
		}
	}
	if n := count(to, full); n < health.MinISR(t, &after) && !health.AlwaysJoin(s, t, p) {
		return fmt.Sprintf("only %d of its replicas would not be observers, and min.insync.replicas is %d, "+
			"so acks=all would always wait for the observers", n, t.MinISR.Value)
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

func caughtUp(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	return slices.Contains(p.Replicas, b) && health.Of(s, t, p, b).Condition.Healthy()
}

// lagging returns the replicas that have yet to catch up. A diverged one never does.
func lagging(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, replicas []int32) []int32 {
	return filter(replicas, func(b int32) bool { return !caughtUp(s, t, p, b) && !p.Log(b).Diverged })
}

// nextAssignment returns the next step toward the assignment to. Kafka completes a reassignment without waiting for
// observers, so the old replicas are retained while a new observer lags. If the topic has no list, any broker
// may be an observer.
func nextAssignment(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, to []int32) []int32 {
	after := *p
	after.Replicas = to
	after.Adding = nil
	after.Removing = nil
	fromFile := !s.Observers.Of(t.Name).List.Known
	if !slices.ContainsFunc(lagging(s, t, p, to), func(b int32) bool { return fromFile || s.Observer(t, &after, b) }) {
		return to
	}
	// If writes will depend on the observers, an extra full replica would push them out of the ISR in the meantime.
	out := slices.Clone(to)
	retainFull := !health.AlwaysJoin(s, t, &after)
	for _, b := range target(p) {
		// An offline replica would block the reassignment.
		if !slices.Contains(to, b) && s.Broker(b).Alive && (retainFull && caughtUp(s, t, p, b) || s.Observer(t, p, b)) {
			out = append(out, b)
		}
	}
	return out
}

// hasAssignment reports whether the partition has exactly these replicas and no ongoing reassignment.
func hasAssignment(p *kafka.Partition, to []int32) bool {
	return slices.Equal(p.Replicas, to) && len(p.Adding)+len(p.Removing) == 0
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
