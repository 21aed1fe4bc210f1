package operate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// TopicSelection selects the topics in Named. If Named is empty, it selects all topics except those in Ignored and
// those that are intentionally unprotected.
type TopicSelection struct {
	Named, Ignored []string
}

// Resolve returns the selected topics of s.
func (sel TopicSelection) Resolve(s *kafka.Snapshot) ([]*kafka.Topic, error) {
	for _, name := range slices.Concat(sel.Named, sel.Ignored) {
		if s.Topic(name) == nil {
			return nil, errkind.Invalid.Wrap(&kafka.NoTopicError{Topic: name})
		}
	}

	var topics []*kafka.Topic
	for i, t := range s.Topics {
		excepted := slices.Contains(sel.Ignored, t.Name) || s.Observers.Exempt(t.Name)
		isAmongAll := len(sel.Named) == 0 && !excepted
		if slices.Contains(sel.Named, t.Name) || isAmongAll {
			topics = append(topics, &s.Topics[i])
		}
	}
	if len(sel.Named) > 0 {
		return topics, cmp.Or(checkRead(s), s.CheckVisible())
	}
	return topics, CheckComplete(s)
}

// ProtectRequest asks to give every partition of some topics its intended number of full replicas and observers, which
// is the topic's [layout.Shape].
type ProtectRequest struct {
	Topics TopicSelection
	// Demote selects the brokers that become observers, if any.
	Demote Request
	// Distributes is set if the operator has a program for the observer.ids files. Without one, the new list is
	// stored in the cluster instead.
	Distributes bool
	// Count is the number of observers per partition, and Replicas the number of full replicas. A value that is given
	// is stored in the layout; a missing value comes from [layout.Planner.ShapeOf]. A Count of 0 marks the named topics
	// as intentionally unprotected.
	Count    kafka.Value[int]
	Replicas int
	// AddOnly removes no replica, so that the plan needs no confirmation.
	AddOnly bool
	// NewOnly skips the partitions to which the shape has been applied before.
	NewOnly bool
	// Unthrottled is set if the copies run without a throttle. A resumed run normally recognizes its unfinished copies by
	// their throttle. Without one, it waits for every observer that is behind.
	Unthrottled bool
}

// Protection is the plan for a [ProtectRequest]. Its Config contains the demotion and the updated layout.
type Protection struct {
	Reassignment
	Change Change
	// Shapes counts the protected topics by their replica counts.
	Shapes map[layout.Counts]int
}

// PlanProtection plans to store the shape of each selected topic, and to give every partition that shape with as few
// moves as possible. It refuses if too few brokers are online, if an observer has a shorter retention than the full
// replicas, or if [Moves] refuses. The snapshot must contain all topics.
//
// The request can change the brokers' roles too, so the plan is made for the cluster as it will be afterwards:
//
//  1. Decide which brokers become observers.
//  2. For each topic, decide its shape, and then assign brokers to the partitions that lack that shape.
//  3. Turn the new assignments into moves.
//  4. Where a full replica is about to become an observer, plan to copy its replacement first.
func PlanProtection(s *kafka.Snapshot, r ProtectRequest) (Protection, error) {
	out := Protection{Shapes: map[layout.Counts]int{}}
	topics, err := r.Topics.Resolve(s)
	if err != nil {
		return out, err
	}

	if out.Change, err = protectionConfig(s, r); err != nil {
		return out, err
	}
	out.Config = maps.Clone(out.Change.Updates)
	out.Undo = out.Change.Undo
	after := *s
	after.Observers = s.Observers.With(out.Config)

	planner, err := r.newPlanner(s, &after)
	if err != nil {
		return out, err
	}
	var assignments []layout.Assignment
	var fragile, tiered []string
	for _, t := range topics {
		counts, changed, err := r.planTopic(planner, s, &after, t)
		if err != nil {
			return out, err
		}
		assignments = append(assignments, changed...)
		out.Topics = append(out.Topics, t.Name)
		if counts.Observers == 0 {
			continue
		}
		out.Shapes[counts]++
		if counts.Full <= int(t.MinISR.Value) {
			fragile = append(fragile, t.Name)
		}
		if t.Tiered {
			tiered = append(tiered, t.Name)
		}
	}
	out.noteSideEffects(fragile, losingReplicas(s, &after, out.Topics), tiered)

	if out.Moves, err = Moves(&after, assignments); err != nil {
		return out, err
	}
	var limits PromotionLimits
	for _, p := range out.result(&after) {
		observers := lo.Filter(p.Replicas, func(b int32, _ int) bool { return p.IsObserver(b) })
		if err := checkRetention(p, observers); err != nil {
			return out, err
		}
		limits.Add(p)
	}
	out.Change.Notes = append(out.Change.Notes, limits.Warnings()...)

	if out.Preparation, err = possibleMoves(s, replacements(s, &after, out.Moves)); err != nil {
		return out, err
	}
	return out, out.store(s, planner.Layout)
}

// newPlanner returns the planner for the cluster after the change of roles.
func (r ProtectRequest) newPlanner(before, after *kafka.Snapshot) (*layout.Planner, error) {
	planner, err := layout.NewPlanner(after)
	if err != nil {
		return nil, err
	}

	planner.Before = before
	planner.Prune(before)
	// A plan that removes no replica must keep those on brokers that are being drained.
	planner.Adjust = func(b *layout.Broker) { b.Leaving = b.Leaving && !r.AddOnly }
	if len(r.Topics.Named) == 0 {
		planner.SetDefault(layout.Counts{Full: r.Replicas, Observers: r.Count.Value})
	}
	return planner, nil
}

// planTopic stores a topic's shape in the planner. It returns the shape's counts, and the assignments that must change.
func (r ProtectRequest) planTopic(
	planner *layout.Planner, before, after *kafka.Snapshot, t *kafka.Topic,
) (layout.Counts, []layout.Assignment, error) {
	isNew := !planner.Has(t)
	partitions := health.PartitionsOf(before, t)
	if r.NewOnly {
		firstNew := planner.Shaped(t)
		partitions = partitions[firstNew:]
	}

	shape := r.updateShape(planner, t)
	counts := shape.Counts()
	changed, assignErr := r.assign(partitions, planner.Pool(t.Name), shape)
	if !isNew && len(changed) == 0 && assignErr == nil {
		return counts, nil, nil // nothing changes, so unknown roles do not matter
	}

	// This comes before assignErr, because an unknown role may be its cause.
	if err := checkRolesKnown(health.PartitionsOf(after, t)); err != nil {
		return counts, nil, err
	}
	if assignErr != nil {
		return counts, nil, advice.Refusef("%s should be %s (full replicas + observers), but %w. "+
			"'protect --replicas N --count N' changes these numbers", t.Name, counts, assignErr)
	}
	return counts, changed, nil
}

// noteSideEffects warns about topics that have no spare full replica, that lose one although they were not selected, or
// that use tiered storage.
func (pr *Protection) noteSideEffects(fragile, unselected, tiered []string) {
	if len(fragile) > 0 {
		pr.Change.Note("There is no spare full replica, so a restart interrupts writes to %s.", textutil.JoinFirst(fragile))
	}
	if len(unselected) > 0 {
		pr.Change.Note("The observer list also applies to %s, whose full replicas on these brokers become observers and "+
			"are not replaced. Protect all topics to avoid that.", textutil.JoinFirst(unselected))
	}
	if len(tiered) > 0 {
		pr.Change.Note("%s", advice.TieredRisk(textutil.JoinAnd(tiered)))
	}
}

// result returns the partitions of the protected topics, as they are once their moves are complete.
func (pr Protection) result(after *kafka.Snapshot) (partitions []health.Partition) {
	moves := lo.KeyBy(pr.Moves, func(m Move) kafka.PartitionID { return m.PartitionID })
	for _, topic := range pr.Topics {
		for _, p := range health.PartitionsOf(after, after.Topic(topic)) {
			if move, found := moves[p.PartitionID()]; found {
				p = p.AssignedTo(move.To)
			}
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// KeepRequestedReplicas makes updates that demote a broker also store the shapes of the topics that Kafka has placed on
// it. Afterwards, a replication factor of 4 could look like three full replicas and an observer. A layout that is
// damaged or too large is left alone, because the change of roles matters more.
func KeepRequestedReplicas(s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	after := *s
	after.Observers = s.Observers.With(updates)
	planner, err := layout.NewPlanner(&after)
	if err != nil {
		return
	}

	planner.Before = s
	changed := false
	for _, topic := range losingReplicas(s, &after, nil) {
		changed = planner.KeepRequested(s.Topic(topic)) || changed
	}
	if shapes, err := planner.Updates(&after); err == nil && changed {
		maps.Copy(updates, shapes)
	}
}

// losingReplicas returns the topics, other than the given ones, in which a change turns a full replica into an
// observer.
func losingReplicas(before, after *kafka.Snapshot, except []string) (topics []string) {
	for p := range health.Partitions(before) {
		for _, broker := range p.Replicas {
			if !p.IsObserver(broker) && p.Under(after.Observers).IsObserver(broker) {
				topics = append(topics, p.Topic.Name)
			}
		}
	}
	return lo.Without(slices.Compact(topics), except...)
}

// replacements returns the assignments that give partitions their full replicas while the brokers that become observers
// are still full replicas themselves. If the demotion came first, one restart during the copy would stop writes. No
// observer is added yet, because it would join the ISR.
func replacements(before, after *kafka.Snapshot, moves []Move) (assignments []layout.Assignment) {
	for _, m := range moves {
		var full, observers []int32 // the future full replicas, and the present replicas that will be observers
		demotes := false
		for _, broker := range m.To {
			if !after.Listed(m.Topic, broker) {
				full = append(full, broker)
			}
		}
		for _, broker := range m.From {
			if after.Listed(m.Topic, broker) {
				observers = append(observers, broker)
				demotes = demotes || !before.Listed(m.Topic, broker)
			}
		}

		if demotes && !lo.Every(before.Partition(m.Topic, m.Partition).ISR, full) {
			replicas := slices.Concat(full, observers)
			assignments = append(assignments, layout.Assignment{Topic: m.Topic, Partition: m.Partition, Replicas: replicas})
		}
	}
	return assignments
}

// checkRolesKnown refuses if a replica's role is unknown, because an observer could be counted as a full replica.
func checkRolesKnown(partitions []health.Partition) error {
	for _, p := range partitions {
		if id, found := lo.Find(p.Replicas, p.RoleUnknown); found {
			return advice.Refusef("%s: the role of offline broker %d is unknown, because observers are listed by rack; "+
				"start it, or replace it with %s", p.Name(), id, DrainRequest{Brokers: []int32{id}}.Step())
		}
	}
	return nil
}

// updateShape applies the request to the topic's shape in the layout, and returns the new shape.
func (r ProtectRequest) updateShape(planner *layout.Planner, t *kafka.Topic) layout.Shape {
	shape := planner.ShapeOf(t)
	before := shape.Counts()
	// Keep the rack constraints of a placement file, unless the count changes.
	if r.Replicas > 0 && r.Replicas != shape.Counts().Full {
		shape.Replicas = layout.AnyRack(r.Replicas)
	}
	if r.Count.Known && r.Count.Value != shape.Counts().Observers {
		shape.Observers = layout.AnyRack(r.Count.Value)
	}

	// If the operator has chosen the number of full replicas, the planner must not increase it later.
	shape.Exact = shape.Exact || r.Replicas > 0

	// The replica counts that an unfinished drain has recorded do not apply to the new shape.
	if shape.Counts() != before {
		planner.Drain.Forget(t)
	}

	switch {
	case r.Count == kafka.Known(0):
		planner.Forget(t)
	case r.Count.Known || r.Replicas > 0 || !planner.Has(t):
		planner.Set(t, shape)
	default:
		planner.MarkShaped(t)
	}
	return shape
}

// assign returns the assignments of the partitions that must change, or whose earlier move has not finished.
func (r ProtectRequest) assign(
	partitions []health.Partition, pool layout.Pool, shape layout.Shape,
) (changed []layout.Assignment, err error) {
	for _, p := range partitions {
		from := p.Target()
		to := from
		alreadyUnprotected := r.Count == kafka.Known(0) && r.Replicas <= 0 && !p.HasObserver()
		switch {
		case r.AddOnly:
			to, err = pool.Extend(from, shape.Counts())
		case !alreadyUnprotected:
			to, err = pool.Assign(from, shape, lagging(p, from)...)
		}
		if err != nil {
			return nil, err
		}

		// A move that only puts the observers last can wait while a replica is offline, because [Moves] would refuse it.
		onlyReordered := len(to) == len(from) && lo.Every(to, from)
		if onlyReordered && slices.ContainsFunc(from, p.IsOffline) {
			to = from
		}

		resumed := slices.ContainsFunc(p.Replicas, func(broker int32) bool { return isUnfinished(p, broker, r.Unthrottled) })
		if resumed || !slices.Equal(to, from) {
			changed = append(changed, layout.Assignment{Topic: p.Topic.Name, Partition: p.ID, Replicas: to})
		}
	}
	return changed, nil
}

// isUnfinished reports whether an interrupted command may have added the replica, which has yet to catch up.
func isUnfinished(p health.Partition, broker int32, unthrottled bool) bool {
	return p.IsCopying(broker) || unthrottled && p.IsObserver(broker) && p.IsCatchingUp(broker)
}

// protectionConfig plans the demotion that r asks for. For the topics that the operator has specified, it also sets or
// deletes observer.count=0, which declares a topic intentionally unprotected.
func protectionConfig(s *kafka.Snapshot, r ProtectRequest) (c Change, err error) {
	c = NewChange()
	if len(r.Demote.Brokers)+len(r.Demote.Racks) > 0 {
		if s.Features().Overrides { // otherwise, the brokers become observers for the whole cluster
			r.Demote.Topics = r.Topics.Named
		}
		r.Demote.IgnoreFile = !r.Distributes
		if c, err = PlanDemotion(s, r.Demote); err != nil {
			return c, err
		}
	}

	unprotect := r.Count == kafka.Known(0)
	if unprotect && !s.Features().Overrides {
		return c, advice.Refusef("--count 0 works neither with ZooKeeper nor with the minimal profile; " +
			"pass --ignore-topic to status, protect and watch instead")
	}

	for _, topic := range r.Topics.Named {
		switch key := kafka.SettingCount.Key(topic); {
		case unprotect == s.Observers.Exempt(topic): // already as requested
		case unprotect:
			c.Updates[key] = new("0")
			c.Note("set %s=0", key)
		default:
			c.Updates[key] = nil
			c.Note("delete %s", key)
		}
	}
	return c, nil
}

// Verify returns an error unless every partition of the protected topics has an observer that keeps up.
func (pr Protection) Verify(s *kafka.Snapshot) error {
	var unprotected []string
	for p := range health.Partitions(s) {
		_, selected := slices.BinarySearch(pr.Topics, p.Topic.Name)
		if selected && p.Protection() != health.Protected {
			unprotected = append(unprotected, p.Name())
		}
	}

	if len(unprotected) > 0 {
		return advice.Errorf("no observer keeps up with %s; %s shows why. If one is permanently lost, replace it with %s",
			textutil.JoinFirst(unprotected), advice.Step{Kind: advice.Status}, advice.Step{Kind: advice.Drain})
	}
	return CheckPatch(s)
}
