package operate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Request selects the brokers and topics of a promotion or demotion.
type Request struct {
	Brokers []int32
	Racks   []string
	// Topics limits the change to overrides of these topics. If empty, the cluster default changes, and a promotion
	// also changes every override unless DefaultOnly is set.
	Topics      []string
	DefaultOnly bool
	// IgnoreFile stores the default list in the cluster's configuration, although it comes from the observer.ids files.
	// Brokers then stop reading those files.
	IgnoreFile bool
}

// Step returns the request as a suggested command. kind is [advice.Promote] or [advice.Demote].
func (r Request) Step(kind advice.Kind) advice.Step {
	return advice.Step{Kind: kind, Targets: r.Targets()}
}

// Targets returns the request as the targets of a step.
func (r Request) Targets() advice.Targets {
	return advice.Targets{
		Brokers:     r.Brokers,
		Racks:       r.Racks,
		Topics:      r.Topics,
		DefaultOnly: r.DefaultOnly,
		IgnoreFile:  r.IgnoreFile,
	}
}

func (r Request) selects(b kafka.Broker) bool {
	return kafka.ObserverList{IDs: r.Brokers, Racks: r.Racks}.Contains(b)
}

// editsFile reports whether the request changes the given scope's list in the observer.ids files.
func (r Request) editsFile(s *kafka.Snapshot, scope string) bool {
	return scope == kafka.ClusterDefault && s.Observers.UsesFile() && !r.IgnoreFile
}

// scopes returns the sorted, distinct topics, or only [kafka.ClusterDefault] if there are none. A scope is the level at
// which an observer list is stored: a topic or the cluster default.
func scopes(topics []string) []string {
	if len(topics) == 0 {
		return []string{kafka.ClusterDefault}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// governs reports whether the observer list of the given scope applies to the topic.
func governs(s *kafka.Snapshot, scope, topic string) bool {
	return scope == topic || scope == kafka.ClusterDefault && Inherits(s, topic)
}

// Inherits reports whether the topic follows the default list.
func Inherits(s *kafka.Snapshot, topic string) bool {
	return topic != kafka.ClusterDefault && !s.Observers.Own(topic).List.Stored
}

// overridesWhere returns the topics that have their own observer list and whose list satisfies f.
func overridesWhere(s *kafka.Snapshot, f func(kafka.ObserverList) bool) []string {
	return lo.Filter(s.Observers.Overrides(), func(topic string, _ int) bool {
		own := s.Observers.Own(topic).List
		return own.Stored && f(own.Value)
	})
}

// PlanPromotion plans the removal of brokers from observer lists. It returns an [errkind.Refused] error if a named
// broker is unknown or offline with replicas, or if a full replica keeps records that its leader has lost.
func PlanPromotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := checkRequest(s, r, s.Observers.Union()); err != nil {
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

	c := newChange()
	isListed := func(b int32, _ int) bool { return s.Observers.Union().MayContain(s.Broker(b)) }
	if unlisted := lo.Reject(r.Brokers, isListed); len(unlisted) > 0 { // no error, because the command may be repeated
		c.note("Not on the observer list: %s.", textutil.Brokers(unlisted))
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
		c.note("Not waiting for offline %s.", textutil.Brokers(offline))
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
		c.note("%s%s promotes it where needed, and keeps the list.", note,
			advice.Step{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on"}})
	}
	c.Notes = append(c.Notes, retentionRisks(s, isPromoted)...)

	uncleanTopics = slices.Compact(uncleanTopics)
	if len(uncleanTopics) > 0 {
		c.note("%s", advice.UncleanPromotionRisk(textutil.JoinFirst(uncleanTopics)))
	}
	if len(lateBrokers) > 0 {
		slices.Sort(lateBrokers)
		c.note("%s", advice.LateStartRisk(textutil.JoinFirst(latePartitions), textutil.Brokers(lateBrokers)))
	}
}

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
		c.note("Writes to %s depend on %s, and an observer would not rejoin the ISR after a restart. After this repair, "+
			"run %s.", textutil.JoinFirst(partitions), textutil.Brokers(brokers), promote)
	}
	return nil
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
			c.note("Rack %s is no longer listed: brokers that join it will not be observers.", rack)
		}
	}

	ids = slices.DeleteFunc(ids, func(b int32) bool { return r.selects(s.Broker(b)) })
	kept := lo.Filter(ids, func(b int32, _ int) bool { return s.Broker(b).RackUnknown() })
	if len(r.Racks) > 0 && len(kept) > 0 {
		c.note("Still on the observer list, because the rack is unknown: offline %s.", textutil.Brokers(kept))
	}

	after := kafka.NewObserverList(ids, racks)
	c.store(s, topic, after, r)
	c.addUndo(s, topic, advice.Demote, Request{
		Brokers: lo.Without(before.IDs, after.IDs...),
		Racks:   lo.Without(before.Racks, after.Racks...),
	})
	return nil
}

// PlanDemotion plans the addition of brokers to observer lists. It returns an [errkind.Refused] error if a broker, a
// rack or the configuration is unknown, if only observers would remain online, or if a partition without automatic
// promotion needs one of the brokers to reach min.insync.replicas.
func PlanDemotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := checkRequest(s, r, kafka.ObserverList{}); err != nil {
		return Change{}, err
	}

	c := newChange()
	if len(r.Racks) > 0 && (!hasOverrides(s) || r.editsFile(s, scopes(r.Topics)[0])) {
		r.Brokers, r.Racks = s.BrokersWhere(r.selects), nil
		if unknown := lo.Without(s.BrokersWhere(kafka.Broker.RackUnknown), r.Brokers...); len(unknown) > 0 {
			return Change{}, advice.Refusef("this list holds only broker IDs, and the rack of offline %s is unknown; specify "+
				"%s instead, and any offline brokers of that rack", textutil.Brokers(unknown), textutil.Brokers(r.Brokers))
		}
		c.note("This list holds only broker IDs: brokers that join the rack later will not be observers.")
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
		c.note("Topics with their own list change only with --topic: %s.", textutil.JoinFirst(exempt))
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

// store records a new list for the topic. A topic whose effective list does not change keeps inheriting.
func (c *Change) store(s *kafka.Snapshot, topic string, list kafka.ObserverList, r Request) {
	before := s.Observers.Of(topic).List
	c.Edits = append(c.Edits, Edit{Topic: topic, Before: before.Value, After: list})
	if r.editsFile(s, topic) { // even if the list stays the same, because a controller's file may differ
		maps.Copy(c.Updates, kafka.FileUpdates(list))
		if s.Observers.FilesDiffer() {
			c.note("The files differ now. Every broker in the new list becomes an observer on all nodes.")
		}
		return
	}
	if before.Stored && before.Value.Equal(list) {
		return
	}

	maps.Copy(c.Updates, s.Observers.ListUpdates(topic, list))
	if !before.Stored && s.Observers.UsesFile() {
		c.note("The list is stored in the cluster, and takes the place of the observer.ids files.")
	}
	if Inherits(s, topic) {
		c.note("A topic with its own list no longer follows the cluster default.")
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

// PlanReset plans the deletion of the topics' overrides of the given settings. If the last argument is true, it also
// deletes the observer settings that brokers ignore, because they are invalid or need the full profile, and the notes
// that are of no use.
func PlanReset(s *kafka.Snapshot, topics []string, settings []kafka.Setting, invalid bool) (Change, error) {
	if err := CheckTopics(s, topics); err != nil {
		return Change{}, err
	}

	c := newChange()
	for _, topic := range topics {
		for _, setting := range settings {
			if _, stored := s.Observers.Configs[setting.Key(topic)]; stored {
				c.Updates[setting.Key(topic)] = nil
			}
		}
	}

	if invalid {
		for key := range s.Observers.Invalid {
			c.Updates[key] = nil
		}
		for _, name := range uselessNotes(s) {
			for key := range s.Observers.NoteConfigs(name) {
				c.Updates[key] = nil
			}
		}
	}

	for _, key := range slices.Sorted(maps.Keys(c.Updates)) {
		c.note("delete %q", key+"="+s.Observers.Configs[key])
	}

	if invalid {
		for _, key := range s.IgnoredSettings {
			c.Updates[key] = nil
			c.note("delete %q", key)
		}
	}

	if len(c.Updates) == 0 {
		c.note("nothing to delete")
	}

	c.resolve(s, nil, Request{})
	for _, topic := range topics {
		before := s.Observers.Of(topic).List
		after := c.After.Of(topic).List
		c.Edits = append(c.Edits, Edit{Topic: topic, Before: before.Value, After: after.Value})
		if before.Stored && !after.Stored && s.Observers.UsesFile() {
			c.note("No default list is stored, so the observer.ids files apply.")
		}
	}
	err := c.checkDemotionUnlessRepair(s)
	return c, err
}

// CheckTopics returns an error unless the observer configuration is readable, and can have overrides for the topics.
// Each topic must exist or have an override already.
func CheckTopics(s *kafka.Snapshot, topics []string) error {
	if s.Observers.Unknown {
		return advice.Refusef("the current list of observers cannot be read, and would be lost: %s",
			strings.Join(s.Missing, "; "))
	}
	if err := checkFullProfile(s, "--topic (and policy's --rack)"); err != nil && len(topics) > 0 {
		return err
	}
	if len(topics) > 0 && s.Observers.ZooKeeper {
		return advice.Refusef("overrides per topic require KRaft; omit --topic to address all topics")
	}

	for _, topic := range lo.Without(topics, s.Observers.Overrides()...) {
		if s.Topic(topic) == nil {
			return errkind.Invalid.Wrap(&kafka.NoTopicError{Topic: topic})
		}
	}
	return nil
}

// checkRequest validates the request's topics. It refuses brokers and racks that are neither in the cluster nor on the
// given observer list.
func checkRequest(s *kafka.Snapshot, r Request, extra kafka.ObserverList) error {
	if err := CheckTopics(s, r.Topics); err != nil {
		return err
	}

	ids := s.BrokersWhere(func(kafka.Broker) bool { return true })
	if missing := lo.Without(r.Brokers, slices.Concat(ids, extra.IDs)...); len(missing) > 0 {
		return advice.Refusef("there is no broker %d; the cluster has %s", missing[0], textutil.JoinIDs(ids))
	}
	if missing := lo.Without(r.Racks, slices.Concat(s.Racks(), extra.Racks)...); len(missing) > 0 {
		return advice.Refusef("no broker is known to be in rack %q; the cluster reports %s", missing[0],
			cmp.Or(textutil.JoinAnd(s.Racks()), "no racks"))
	}
	return nil
}

// hasReplicas reports whether the broker hosts any of the topics, or any topic at all if none is given.
func hasReplicas(s *kafka.Snapshot, broker int32, topics []string) bool {
	for p := range health.Partitions(s) {
		isSelected := len(topics) == 0 || slices.Contains(topics, p.Topic.Name)
		if slices.Contains(p.Replicas, broker) && isSelected {
			return true
		}
	}
	return false
}

// uselessNotes returns the notes that 'policy reset --invalid' deletes with the minimal profile: those that are
// damaged, or that only a command of the full profile can act on.
func uselessNotes(s *kafka.Snapshot) []string {
	election, electionErr := LoadElection(s)
	_, layoutErr := layout.Load(s)
	_, promotionsErr := LoadPromotions(s)
	candidates := []string{failbackNote, switchoverNote, "report", "settled"}
	if election == nil {
		candidates = append(candidates, kafka.ElectedNote)
	}
	for _, err := range []error{electionErr, layoutErr, promotionsErr} {
		if damaged, ok := errors.AsType[*kafka.NoteError](err); ok {
			candidates = append(candidates, damaged.Name)
		}
	}
	return lo.Filter(candidates, func(name string, _ int) bool {
		return s.Observers.ForgetStep(name).Kind == advice.ResetInvalid
	})
}
