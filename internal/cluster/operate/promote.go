package operate

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/textutil"
)

// PlanPromotion plans the removal of brokers from observer lists. It returns an [errkind.Refused] error if a named
// broker is unknown or offline with replicas, or if a full replica keeps records that its leader has lost.
func PlanPromotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := CheckRequest(s, r, s.Observers.Union()); err != nil {
		return Change{}, err
	}

	for _, b := range r.Brokers {
		if !s.Broker(b).Alive && hasReplicas(s, b, r.Topics) {
			return Change{}, advice.Refusef("broker %d is not running; start it, or move its replicas to another broker with %s",
				b, DrainRequest{Brokers: []int32{b}}.Step())
		}
	}

	topics := scopes(r.Topics)
	if len(r.Topics) == 0 && !r.DefaultOnly {
		topics = append(topics, overridesWhere(s, func(kafka.ObserverList) bool { return true })...)
	}

	c := NewChange()
	isListed := func(b int32, _ int) bool { return s.Observers.Union().MayContain(s.Broker(b)) }
	if unlisted := lo.Reject(r.Brokers, isListed); len(unlisted) > 0 { // no error, because the command may be repeated
		c.Note("Not on the observer list: %s.", textutil.Brokers(unlisted))
	}

	// While the files differ, the new list demotes each broker that it retains on the nodes that have omitted it so far.
	if len(r.Topics) == 0 {
		needed, _ := neededDespite(s, kafka.FileUpdates(s.Observers.ListOf(kafka.ClusterDefault).Value))
		r.Brokers = lo.Union(r.Brokers, needed)
	}

	for _, topic := range topics {
		if !s.Observers.HasList(topic) { // there are no observers
			c.Edits = append(c.Edits, Edit{Topic: topic})
			continue
		}
		if err := c.unlist(s, topic, r); err != nil {
			return Change{}, advice.Refusef("%s. Start the offline brokers, or promote the whole rack with --rack", err)
		}
	}

	c.resolve(s, topics, r)
	offline := s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && slices.Contains(r.Racks, b.Rack) })
	if len(offline) > 0 {
		c.Note("Not waiting for offline %s.", textutil.Brokers(offline))
	}

	c.notePromotionRisks(s)
	return c, nil
}

// notePromotionRisks says what a promotion gives up, and warns about the partitions that lose records if a promoted
// observer becomes their leader.
func (c *Change) notePromotionRisks(s *kafka.Snapshot) {
	var uncleanTopics []string
	var latePartitions []string
	var lateBrokers []int32
	var promotes bool
	isPromoted := func(p health.Partition, b int32) bool { return p.IsObserver(b) && c.joins(p, b) }
	for p := range health.Partitions(s) {
		promoted := lo.Filter(p.Replicas, func(b int32, _ int) bool { return isPromoted(p, b) })
		promotes = promotes || len(promoted) > 0
		if p.Topic.UncleanElection && len(promoted) > 0 {
			uncleanTopics = append(uncleanTopics, p.Topic.Name)
		}
		if late := lo.Filter(promoted, func(b int32, _ int) bool { return p.Log(b).StartsLate }); len(late) > 0 {
			latePartitions = append(latePartitions, p.Name())
			lateBrokers = lo.Union(lateBrokers, late)
		}
	}

	if promotes {
		note := "A broker that is off the list is an ordinary replica, and Kafka places new topics on it. "
		if after := s.Observers.With(c.Updates); !s.GuardsAllReplicas() || !after.EnablesGuard() {
			note += "It has no truncation guard, and its followers are not guarded against it. "
		}
		c.Note("%s%s promotes it where needed, and keeps the list.", note,
			advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on"}})
	}
	c.Notes = append(c.Notes, retentionRisks(s, isPromoted)...)

	uncleanTopics = slices.Compact(uncleanTopics)
	if len(uncleanTopics) > 0 {
		c.Note("%s", advice.UncleanPromotionRisk(textutil.JoinFirst(uncleanTopics)))
	}
	if len(lateBrokers) > 0 {
		slices.Sort(lateBrokers)
		c.Note("%s", advice.LateStartRisk(textutil.JoinFirst(latePartitions), textutil.Brokers(lateBrokers)))
	}
}

// unlist removes the selected brokers from the topic's list. A rack that is only partly promoted is replaced by the IDs
// of its other brokers, which fails while any broker's rack is unknown.
func (c *Change) unlist(s *kafka.Snapshot, topic string, r Request) error {
	before := s.Observers.Of(topic).List.Value
	unknown := s.BrokersWhere(kafka.Broker.RackUnknown)
	ids := slices.Clone(before.IDs)
	var racks []string
	for _, rack := range lo.Without(before.Racks, r.Racks...) {
		members := s.BrokersWhere(func(b kafka.Broker) bool { return b.Rack == rack })
		named := lo.Filter(members, func(b int32, _ int) bool { return slices.Contains(r.Brokers, b) })
		switch {
		case len(named) == 0:
			racks = append(racks, rack)
		case len(unknown) > 0:
			return fmt.Errorf("cannot promote only broker %d: all of rack %q is on the observer list, and "+
				"the cluster does not report the rack of offline %s", named[0], rack, textutil.Brokers(unknown))
		default:
			ids = append(ids, members...)
			c.Note("Rack %s is no longer listed: brokers that join it will not be observers.", rack)
		}
	}

	ids = slices.DeleteFunc(ids, func(b int32) bool { return r.selects(s.Broker(b)) })
	kept := lo.Filter(ids, func(b int32, _ int) bool { return s.Broker(b).RackUnknown() })
	if len(r.Racks) > 0 && len(kept) > 0 {
		c.Note("Still on the observer list, because the rack is unknown: offline %s.", textutil.Brokers(kept))
	}

	after := kafka.NewObserverList(ids, racks)
	c.store(s, topic, after, r)
	c.addUndo(s, topic, advice.Demote, Request{
		Brokers: lo.Without(before.IDs, after.IDs...),
		Racks:   lo.Without(before.Racks, after.Racks...),
	})
	return nil
}

// store records a new list for the topic. A topic whose effective list does not change keeps inheriting.
func (c *Change) store(s *kafka.Snapshot, topic string, list kafka.ObserverList, r Request) {
	before := s.Observers.Of(topic).List
	c.Edits = append(c.Edits, Edit{Topic: topic, Before: before.Value, After: list})
	if r.editsFile(s, topic) { // even if the list stays the same, because a controller's file may differ
		maps.Copy(c.Updates, kafka.FileUpdates(list))
		if s.Observers.FilesDiffer() {
			c.Note("The files differ now. Every broker in the new list becomes an observer on all nodes.")
		}
		return
	}
	if before.Stored && before.Value.Equal(list) {
		return
	}

	maps.Copy(c.Updates, s.Observers.ListUpdates(topic, list))
	if !before.Stored && s.Observers.UsesFile() {
		c.Note("The list is stored in the cluster, and takes the place of the observer.ids files.")
	}
	if Inherits(s, topic) {
		c.Note("A topic with its own list no longer follows the cluster default.")
		c.addReset(topic)
	}
}

// addReset adds the topic to the undo step that removes per-topic lists. All topics share one such step.
func (c *Change) addReset(topic string) {
	i := slices.IndexFunc(c.Undo, func(step advice.Step) bool { return step.Kind == advice.ResetLists })
	if i < 0 {
		i = len(c.Undo)
		c.Undo = append(c.Undo, advice.Step{Kind: advice.ResetLists})
	}
	c.Undo[i].Targets.Topics = append(c.Undo[i].Targets.Topics, topic)
}

// addUndo records a step that reverts an edit of an existing list, unless it selects no brokers.
func (c *Change) addUndo(s *kafka.Snapshot, topic string, kind advice.Kind, r Request) {
	if Inherits(s, topic) || len(r.Brokers)+len(r.Racks) == 0 {
		return
	}
	if topic != kafka.ClusterDefault {
		r.Topics = []string{topic}
	}
	c.Undo = append(c.Undo, r.Step(kind))
}

// uselessNotes returns the notes that 'policy reset --invalid' deletes with the minimal profile: those that are
// damaged, or that only a command of the full profile can act on.
func uselessNotes(s *kafka.Snapshot) []string {
	election, electionErr := LoadElection(s)
	_, layoutErr := layout.Load(s)
	_, promotionsErr := LoadPromotions(s)
	_, commitsErr := LoadLostCommits(s)
	candidates := []string{FailbackNote, "switchover", "report", "settled"}
	if election == nil {
		candidates = append(candidates, kafka.ElectedNote)
	}
	for _, err := range []error{electionErr, layoutErr, promotionsErr, commitsErr} {
		if damaged, ok := errors.AsType[*kafka.NoteError](err); ok {
			candidates = append(candidates, damaged.Name)
		}
	}
	return lo.Filter(candidates, func(name string, _ int) bool {
		return s.Observers.ForgetStep(name).Kind == advice.ResetInvalid
	})
}
