package operate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Move is the planned reassignment of one partition.
type Move struct {
	kafka.PartitionID
	// From and To are the brokers before and after, the preferred leader first.
	From []int32 `json:"from"`
	To   []int32 `json:"to"`
	// Copies are the members of To that are not caught up.
	Copies []int32 `json:"copies"`
}

// Reassignment is a planned set of moves.
type Reassignment struct {
	// Topics lists all topics that the command applies to, including those without moves.
	Topics []string
	// Config is applied before the moves.
	Config kafka.ConfigUpdates
	Moves  []Move
	// Preparation is the part of the moves that must be complete before Config changes the observer list.
	Preparation []Move
	// Notes describe side effects and limits, one line each.
	Notes []string
	// Undo lists the steps that revert the role changes in Config.
	Undo []advice.Step
	// Warnings are set by [PlanReassignment].
	Warnings Warnings
	// cancel is set if the moves revert ongoing reassignments.
	cancel bool
	// vacates is set if the moves only prepare a drain; see vacate.go.
	vacates bool
}

// Warnings lists the partitions for which a reassignment file is probably a mistake.
type Warnings struct {
	// LoseObservers lists the partitions that end up with fewer observers.
	LoseObservers []kafka.PartitionID `json:"loseObservers,omitempty"`
	// Drift lists the partitions that end up with different replica counts than the stored layout, or with a replica on a
	// drained broker.
	Drift []kafka.PartitionID `json:"drift,omitempty"`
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

// Removals counts the replicas that the moves delete.
func (r *Reassignment) Removals() int {
	return lo.SumBy(r.Moves, func(m Move) int { return len(lo.Without(m.From, m.To...)) })
}

// store adds the updates that store a layout.
func (r *Reassignment) store(s *kafka.Snapshot, l *layout.Layout) error {
	updates, err := l.Updates(s)
	maps.Copy(r.Config, updates)
	return err
}

// PlanReassignment plans the file's assignments, or applies its placement constraints to all topics in s. Constraints
// are stored in the layout, and applying them replaces offline replicas. It refuses if too few brokers match, or if
// [Moves] refuses.
func PlanReassignment(s *kafka.Snapshot, f *layout.File) (Reassignment, error) {
	r := newReassignment(s)
	planner, err := layout.NewPlanner(s)
	if err = cmp.Or(CheckComplete(s), err, r.setPolicy(s, f.ObserverPromotionPolicy)); err != nil {
		return r, err
	}

	assignments := slices.Clone(f.Partitions)
	if len(assignments) == 0 {
		if assignments, err = r.place(s, planner, f.Shape()); err != nil {
			return r, err
		}
	}

	var reordered []string
	for i, a := range assignments {
		pool := planner.Pool(a.Topic)
		to := pool.ObserversLast(a.Replicas)
		listed := to[pool.Count(to).Full:]
		if a.Observers != nil && !(lo.Every(listed, a.Observers) && lo.Every(a.Observers, listed)) {
			return r, errkind.Invalid.Errorf(`%s: "observers" is %v, but the observer list makes it %v; correct the file, `+
				"or change the list with 'observerctl demote' or 'observerctl promote'", a, a.Observers, listed)
		}
		if !slices.Equal(to, a.Replicas) {
			assignments[i].Replicas = to
			reordered = append(reordered, a.String())
		}
	}
	if len(reordered) > 0 {
		r.Notes = append(r.Notes, "Observers were moved to the end of the assignment of "+textutil.JoinFirst(reordered)+".")
	}
	if r.Moves, err = Moves(s, assignments); err != nil {
		return r, err
	}

	r.reviewMoves(s, planner)
	return r, nil
}

// place stores the shape for all topics in s, and returns their assignments.
func (r *Reassignment) place(
	s *kafka.Snapshot, planner *layout.Planner, shape layout.Shape,
) (assignments []layout.Assignment, err error) {
	planner.Adjust = func(b *layout.Broker) { b.Leaving = b.Leaving || b.Closed == layout.Offline }
	for i := range s.Topics {
		t := &s.Topics[i]
		shape.Home = planner.ShapeOf(t).Home
		planner.Set(t, shape)
		for _, p := range health.PartitionsOf(s, t) {
			to, err := planner.Pool(t.Name).Assign(p.Target(), shape)
			if err != nil {
				return nil, advice.Refusef("topic %s: %w", t.Name, err)
			}
			assignments = append(assignments, layout.Assignment{Topic: t.Name, Partition: p.ID, Replicas: to})
		}
	}
	return assignments, r.store(s, planner.Layout)
}

// reviewMoves fills in r.Warnings. They are needed because the reassignment file may come from another tool, which
// knows nothing of observers or of the stored layout.
func (r *Reassignment) reviewMoves(s *kafka.Snapshot, planner *layout.Planner) {
	shapes := map[string]layout.Counts{}
	for _, m := range r.Moves {
		t := s.Topic(m.Topic)
		pool := planner.Pool(m.Topic)
		after := pool.Count(m.To)
		if after.Observers < pool.Count(m.From).Observers {
			r.Warnings.LoseObservers = append(r.Warnings.LoseObservers, m.PartitionID)
		}
		if !lo.HasKey(shapes, m.Topic) {
			shapes[m.Topic] = planner.ShapeOf(t).Counts()
		}

		differsFromLayout := planner.Governs(s, t) && after != shapes[m.Topic]
		if differsFromLayout || lo.Some(m.To, planner.Drained) {
			r.Warnings.Drift = append(r.Warnings.Drift, m.PartitionID)
		}
	}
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

	topics := lo.Filter(r.Topics, func(topic string, _ int) bool { return s.Observers.Of(topic).Promotion != policy })
	argument := cmp.Or(map[kafka.Policy]string{kafka.UnderMinISR: "on", kafka.Manual: "off"}[policy], string(policy))
	setDefault := advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: argument}}
	switch {
	case len(topics) == 0:
	case !s.Features().Settings && policy == kafka.UnderReplicated:
		return CheckFullPatch(s)
	case !s.Features().Settings:
		return advice.Refusef("observerPromotionPolicy %s differs from the policy of the cluster, which all topics share "+
			"with the minimal profile; run %s first, or remove the field", name, setDefault)
	case s.Observers.ZooKeeper:
		r.Notes = append(r.Notes, fmt.Sprintf("observerPromotionPolicy is not applied: with ZooKeeper, all topics share "+
			"one policy. Set it with %s.", setDefault))
	default:
		for _, topic := range topics {
			r.Config[kafka.SettingPromotion.Key(topic)] = new(string(policy))
		}
		r.Notes = append(r.Notes, fmt.Sprintf("promotion policy of %s: %s", textutil.JoinFirst(topics), policy))
	}
	return nil
}

// PlanCancel plans to revert the reassignments that Kafka reports as ongoing. It refuses if only the new replicas of a
// partition are in sync. Adding an observer completes immediately and cannot be canceled, so the result's Notes list
// the observers that will keep catching up.
func PlanCancel(s *kafka.Snapshot) (Reassignment, error) {
	r := newReassignment(s)
	r.cancel = true

	var added []string
	for p := range health.Partitions(s) {
		for _, broker := range p.Replicas {
			if p.TreatsAsObserver(broker) && p.IsCatchingUp(broker) {
				added = append(added, fmt.Sprintf("%s on broker %d", p.Name(), broker))
			}
		}

		if !p.IsReassigning() {
			continue
		}
		switch keepsISR := !lo.Every(p.Adding, p.ISR); {
		case !keepsISR && !p.HasLeader():
			return r, advice.Refusef("%s has no leader, and none of its original replicas is known to be in sync; "+
				"leave its topic out, or see %s", p.Name(), advice.Step{Kind: advice.Status})
		case !keepsISR:
			return r, advice.Refusef("%s: only its new replicas %v are in sync; let the move continue", p.Name(), p.ISR)
		}

		r.Moves = append(r.Moves, Move{
			PartitionID: p.PartitionID(),
			From:        p.Replicas,
			To:          lo.Without(p.Replicas, p.Adding...),
		})
	}

	if len(added) > 0 {
		r.Notes = append(r.Notes,
			"Kafka adds observers immediately, so these stay and continue to catch up: "+textutil.JoinFirst(added)+".",
			fmt.Sprintf("Remove them with %s. Meanwhile they keep this tool's throttle, unless you pass --throttle 0.",
				advice.Step{Kind: advice.Reassign}))
	}

	foreign := lo.Filter(r.Topics, func(topic string, _ int) bool { return s.Topic(topic).HasForeignThrottle() })
	if len(foreign) > 0 {
		r.Notes = append(r.Notes, "Another tool's throttle stays on "+textutil.JoinFirst(foreign)+
			". If it is a leftover, remove it with kafka-reassign-partitions.sh --verify.")
	}
	return r, CheckComplete(s)
}

// CheckComplete returns an error if part of the snapshot could not be read, or if topics may be hidden.
func CheckComplete(s *kafka.Snapshot) error { return cmp.Or(checkRead(s), s.CheckAllVisible()) }

func checkRead(s *kafka.Snapshot) error {
	if len(s.Missing) > 0 {
		return fmt.Errorf("the change depends on information that cannot be read: %s", strings.Join(s.Missing, "; "))
	}
	return nil
}

// PausedWrites returns the names of the writable partitions that will reject writes during their move. Kafka caps
// min.insync.replicas at the number of replicas, including replicas being added. Adding a replica can therefore raise
// the effective minimum before that replica is in sync.
func PausedWrites(s *kafka.Snapshot, moves []Move) []string {
	var paused []string
	for _, m := range moves {
		p, _ := health.Find(s, m.PartitionID)
		during := p.AssignedTo(lo.Union(p.Replicas, m.To))
		if p.State() == health.Writable && during.State() != health.Writable {
			paused = append(paused, m.String())
		}
	}
	return paused
}

// Moves returns the moves that reach the assignments. It refuses any that would lose records, stop writes or never
// complete, and any that adds a replica with a shorter retention.
func Moves(s *kafka.Snapshot, assignments []layout.Assignment) ([]Move, error) {
	moves, err := possibleMoves(s, assignments)
	for _, m := range moves {
		p, _ := health.Find(s, m.PartitionID)
		if err := checkRetention(p, lo.Without(m.To, p.Replicas...)); err != nil {
			return nil, err
		}
	}
	return moves, err
}

// possibleMoves is like [Moves], but does not compare the brokers' retention.
func possibleMoves(s *kafka.Snapshot, assignments []layout.Assignment) ([]Move, error) {
	var moves []Move
	var refusals []error
	for _, a := range assignments {
		p, exists := health.Find(s, kafka.PartitionID{Topic: a.Topic, Partition: a.Partition})
		if !exists {
			return nil, advice.Refusef("there is no partition %s", a)
		}

		m := Move{
			PartitionID: p.PartitionID(),
			From:        p.Target(),
			To:          a.Replicas,
			Copies:      lagging(p, a.Replicas),
		}

		// Skip a partition that already has the target assignment, unless a replica is still catching up, as after an
		// interrupted command. Offline and diverged replicas do not count, because they would never catch up.
		catchingUp := func(broker int32) bool { return p.Replica(broker).Condition.Redundant() }
		if hasAssignment(p, m.To) && !slices.ContainsFunc(m.Copies, catchingUp) {
			continue
		}

		moves = append(moves, m)
		if err := moveBlocker(p, m); err != nil {
			refusals = append(refusals, fmt.Errorf("cannot move %s to %v: %w", a, a.Replicas, err))
		}
	}

	if len(refusals) > 0 {
		return nil, errkind.Refused.Wrap(summaryError(refusals))
	}
	return moves, nil
}

// summaryError wraps several errors. Its message includes only the first.
type summaryError []error

func (s summaryError) Unwrap() []error { return s }

func (s summaryError) Error() string {
	if len(s) == 1 {
		return s[0].Error()
	}
	return fmt.Sprintf("%s. %s cannot be moved either", s[0], textutil.Count(len(s)-1, "more partition"))
}

// moveBlocker returns the reason why the partition must not begin or continue a move, or nil.
func moveBlocker(p health.Partition, m Move) error {
	to := m.To
	if !p.HasLeader() {
		return advice.Errorf("it has no leader to replicate from; leave its topic out, or see %s",
			advice.Step{Kind: advice.Status})
	}

	// Kafka 3.6, 3.7 and 4.3 never complete a reassignment that is changed so that it no longer adds a broker.
	if !lo.Every(to, p.Adding) {
		cancel := advice.Step{Kind: advice.CancelReassignment, Targets: advice.Targets{Topics: []string{p.Topic.Name}}}
		return advice.Errorf("it is being reassigned to %v; wait, or cancel that with %s", p.Target(), cancel)
	}

	for _, broker := range to {
		if !p.Snapshot.Broker(broker).Alive {
			return advice.Errorf("broker %d is not running, and the move could wait for it; start it, or pass all lost "+
				"brokers to one %s", broker, advice.Step{Kind: advice.Drain})
		}
		if p.Snapshot.States[broker].Cordoned && !slices.Contains(p.Replicas, broker) {
			return fmt.Errorf("broker %d accepts no new replicas; clear its %s", broker, kafka.CordonedKey)
		}
		if r := p.Replica(broker); r.Condition == health.Offline {
			return fmt.Errorf("the move would wait for the replica on broker %d: %s", broker, r.Cause)
		}
	}

	after := p.AssignedTo(to)
	isFull := func(broker int32) bool { return !after.IsObserver(broker) }
	allJoin := after.HasTooFewFullReplicas()

	// A diverged replica normally blocks a move. The exception is a move that replaces a lost broker, because the diverged
	// replica cannot be rebuilt until that broker is replaced. The diverged replica must remain an observer, so that Kafka
	// completes the move without waiting for it. An earlier step of the move may already have removed the lost replica.
	isLost := func(broker int32) bool { return p.IsOffline(broker) || !slices.Contains(p.Replicas, broker) }
	replacesLost := !allJoin && slices.ContainsFunc(lo.Without(m.From, to...), isLost)
	for _, broker := range p.Replicas {
		staysObserver := !isFull(broker) && slices.Contains(to, broker)
		if p.Log(broker).Diverged && !(replacesLost && staysObserver) {
			recovery := advice.Step{Kind: advice.Salvage}
			if p.Snapshot.Broker(broker).Minimal {
				recovery = runbook
			}
			return advice.Errorf("broker %d has records that the leader has lost; run %s to recover them first",
				broker, recovery)
		}
	}

	if full := lo.CountBy(to, isFull); full < after.MinISR() && !p.HasTooFewFullReplicas() {
		return fmt.Errorf("only %d of its replicas would be full replicas, and min.insync.replicas is %d, "+
			"so acks=all would always wait for the observers", full, p.Topic.MinISR.Value)
	}

	// Predict the size of the ISR after the move. Kafka waits for added replicas to join the ISR, unless they are
	// observers that the ISR does not need. It does not wait for existing replicas that are out of sync.
	inSync := lo.CountBy(to, func(broker int32) bool {
		added := !slices.Contains(p.Replicas, broker) || p.IsAdding(broker)
		return p.InISR(broker) || added && (isFull(broker) || allJoin)
	})
	if inSync < min(len(p.ISR), after.MinISR()) {
		return fmt.Errorf("only %d of these replicas would be in sync (now: %v); wait until the others have caught up",
			inSync, p.ISR)
	}
	return nil
}

func caughtUp(p health.Partition, b int32) bool {
	return slices.Contains(p.Replicas, b) && p.Replica(b).Condition.Healthy()
}

// lagging returns the replicas that still have to catch up. It omits diverged replicas, which never catch up.
func lagging(p health.Partition, replicas []int32) []int32 {
	return lo.Filter(replicas, func(b int32, _ int) bool { return !caughtUp(p, b) && !p.Log(b).Diverged })
}

// nextAssignment returns the next assignment to submit on the way to the given target. Kafka completes a reassignment
// without waiting for observers, so it would delete an old replica before a new observer has the data. The result
// therefore retains the old replicas while a new observer lags.
func nextAssignment(p health.Partition, to []int32) []int32 {
	after := p.AssignedTo(to)
	if !slices.ContainsFunc(lagging(p, to), after.IsObserver) {
		return to
	}

	// If the target has too few full replicas, writes depend on the observers being in the ISR. Do not retain an old full
	// replica in that case, because the leader would then remove the observers from the ISR during the move.
	retainFull := !after.HasTooFewFullReplicas()
	next := slices.Clone(to)
	for _, broker := range lo.Without(p.Target(), to...) {
		useful := p.IsObserver(broker) || retainFull && caughtUp(p, broker)
		// Retaining an offline replica would block the reassignment, unless it is an observer whose broker is still
		// registered. If the cluster does not report the broker's rack, the broker may no longer be registered.
		host := p.Snapshot.Broker(broker)
		blocksNothing := host.Alive || retainFull && !host.RackUnknown()
		if useful && blocksNothing {
			next = append(next, broker)
		}
	}

	if lo.Every(next, p.Replicas) || !retainFull {
		return next
	}

	// If one reassignment both adds an observer and removes a replica, writes wait for the observer. Remove first, and add
	// the observer in a later step. The exception is a partition that would have no observer in between, if it sets
	// observer.max.lag.ms: that limit is not enforced without an observer.
	removal := slices.DeleteFunc(slices.Clone(next), func(broker int32) bool {
		return after.IsObserver(broker) && !slices.Contains(p.Replicas, broker)
	})

	bypassesMaxLag := p.Settings().MaxLag.Value > 0 && !p.AssignedTo(removal).HasObserver()
	if bypassesMaxLag {
		return next
	}
	return removal
}

// hasAssignment reports whether the partition has exactly these replicas and no ongoing reassignment.
func hasAssignment(p health.Partition, to []int32) bool {
	return slices.Equal(p.Replicas, to) && !p.IsReassigning()
}

// RollbackPlan returns the assignments that undo the moves, in the format of kafka-reassign-partitions.
func RollbackPlan(moves []Move) layout.File {
	before := layout.File{Version: 1}
	for _, m := range moves {
		before.Partitions = append(before.Partitions, layout.Assignment{
			Topic:     m.Topic,
			Partition: m.Partition,
			Replicas:  m.From,
		})
	}
	return before
}
