package operate

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// neededDespite returns the brokers that the updates demote although partitions need them to reach min.insync.replicas,
// and the names of those partitions. Turning automatic promotion off demotes the observers that it has promoted.
func neededDespite(s *kafka.Snapshot, updates kafka.ConfigUpdates) (brokers []int32, partitions []string) {
	var disputed []int32
	if _, changesFiles := updates.File(); changesFiles {
		disputed = s.Observers.Disputed()
	}

	after := *s
	after.Observers = s.Observers.With(updates)
	for p := range health.Partitions(&after) {
		demoted := lo.Filter(p.Replicas, func(b int32, _ int) bool {
			before := p
			before.Snapshot = s
			isPromoted := !s.Observer(p.Topic, p.Partition, b) || p.InISR(b) && before.AutoPromotes()
			if len(s.Observers.Ambiguous) > 0 { // only the ISR shows the roles
				isPromoted = p.InISR(b)
			}
			return p.IsObserver(b) && (isPromoted || slices.Contains(disputed, b))
		})
		if len(demoted) > 0 && p.AwaitsPromotion() {
			brokers = lo.Union(brokers, demoted)
			partitions = append(partitions, p.Name())
		}
	}
	slices.Sort(brokers)
	return brokers, partitions
}

// checkDemotion refuses updates that demote a broker which a partition needs. The leader would keep it in the ISR for
// now, but would not admit it again after a restart.
func checkDemotion(s *kafka.Snapshot, updates kafka.ConfigUpdates) error {
	brokers, partitions := neededDespite(s, updates)
	if len(brokers) == 0 {
		return nil
	}
	return advice.Refusef("writes to %s depend on %s, because too few other replicas are in sync, and an observer "+
		"would not rejoin the ISR after a restart. First restore the other replicas; %s shows how",
		textutil.JoinFirst(partitions), textutil.Brokers(brokers), advice.Step{Kind: advice.Status})
}

// checkDemotionUnlessRepair is like [checkDemotion], but only adds a warning while a list or a policy is invalid. No
// other change is possible until then, so an outage must not block the repair.
func (c *Change) checkDemotionUnlessRepair(s *kafka.Snapshot) error {
	if len(s.Observers.Ambiguous) == 0 {
		return checkDemotion(s, c.Updates)
	}
	if brokers, partitions := neededDespite(s, c.Updates); len(brokers) > 0 {
		promote := Request{Brokers: brokers}.Step(advice.Promote)
		c.Note("Writes to %s depend on %s, and an observer would not rejoin the ISR after a restart. After this repair, "+
			"run %s.", textutil.JoinFirst(partitions), textutil.Brokers(brokers), promote)
	}
	return nil
}

// PlanDemotion plans the addition of brokers to observer lists. It returns an [errkind.Refused] error if a broker, a
// rack or the configuration is unknown, if only observers would remain online, or if a partition without automatic
// promotion needs one of the brokers to reach min.insync.replicas.
func PlanDemotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := CheckRequest(s, r, kafka.ObserverList{}); err != nil {
		return Change{}, err
	}

	c := NewChange()
	if len(r.Racks) > 0 && (!s.Features().Overrides || r.editsFile(s, scopes(r.Topics)[0])) {
		r.Brokers, r.Racks = s.BrokersWhere(r.selects), nil
		if unknown := lo.Without(s.BrokersWhere(kafka.Broker.RackUnknown), r.Brokers...); len(unknown) > 0 {
			return Change{}, advice.Refusef("this list holds only broker IDs, and the rack of offline %s is unknown; specify "+
				"%s instead, and any offline brokers of that rack", textutil.Brokers(unknown), textutil.Brokers(r.Brokers))
		}
		c.Note("This list holds only broker IDs: brokers that join the rack later will not be observers.")
	}

	for _, topic := range scopes(r.Topics) {
		if err := c.list(s, topic, r); err != nil {
			return Change{}, err
		}
	}

	exempt := overridesWhere(s, func(l kafka.ObserverList) bool {
		return slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return r.selects(b) && !l.Contains(b) })
	})
	if len(r.Topics) == 0 && len(exempt) > 0 {
		c.Note("Topics with their own list change only with --topic: %s.", textutil.JoinFirst(exempt))
	}

	c.resolve(s, scopes(r.Topics), r)
	for _, e := range c.Edits {
		if !c.After.Of(e.Topic).List.Value.Equal(e.After) {
			return Change{}, advice.Refusef("%q cannot be stored: rack names must not contain commas, brackets or "+
				"surrounding spaces; specify the brokers by ID", e.After)
		}
	}
	err := c.checkDemotionUnlessRepair(s)
	return c, err
}

// list adds the selected brokers to the topic's observer list. Adding a rack removes the IDs of its brokers.
func (c *Change) list(s *kafka.Snapshot, topic string, r Request) error {
	before := s.Observers.Of(topic).List.Value
	newRacks := lo.Without(r.Racks, before.Racks...)
	newIDs := lo.Reject(r.Brokers, func(b int32, _ int) bool { return before.Contains(s.Broker(b)) })
	ids := slices.Concat(before.IDs, newIDs)
	ids = slices.DeleteFunc(ids, func(b int32) bool { return slices.Contains(newRacks, s.Broker(b).Rack) })
	after := kafka.NewObserverList(ids, slices.Concat(before.Racks, newRacks))
	staysFull := func(b kafka.Broker) bool { return b.Alive && !after.Contains(b) }
	if !after.Equal(before) && !slices.ContainsFunc(s.Brokers, staysFull) {
		return advice.Refusef("this would make every running broker an observer")
	}
	c.store(s, topic, after, r)

	ownLists := overridesWhere(s, func(l kafka.ObserverList) bool { return len(l.IDs)+len(l.Racks) > 0 })
	c.addUndo(s, topic, advice.Promote, Request{
		Brokers:     lo.Without(after.IDs, before.IDs...),
		Racks:       newRacks,
		DefaultOnly: topic == kafka.ClusterDefault && len(ownLists) > 0,
	})

	// The undo step above promotes the new racks, which also removes their brokers' IDs from the list. Add back the IDs
	// that were listed before, including brokers whose rack is unknown now.
	subsumed := lo.Filter(before.IDs, func(b int32, _ int) bool {
		return !slices.Contains(after.IDs, b) || len(newRacks) > 0 && s.Broker(b).RackUnknown()
	})
	c.addUndo(s, topic, advice.Demote, Request{Brokers: subsumed})
	return nil
}
