package operate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

const fileApplies = "No default list is set. If the brokers read an observer.ids file, that file applies."

// Request selects the brokers and topics of a promotion or demotion.
type Request struct {
	Brokers []int32
	Racks   []string
	// Topics limits the change to overrides of these topics. If empty, the cluster default changes, and a promotion
	// also changes every override unless DefaultOnly is set.
	Topics      []string
	DefaultOnly bool
	// IgnoreFile allows a first list to supersede the brokers' observer.ids file, whichever observers that names.
	IgnoreFile bool
}

// Command returns the shell-quoted command line for the request, such as "observer-patch promote 4 --topic orders".
func (r Request) Command(verb string) string {
	line := "observer-patch " + verb
	for _, id := range r.Brokers {
		line += fmt.Sprintf(" %d", id)
	}
	for _, rack := range r.Racks {
		line += " --rack " + textutil.ShellQuote(rack)
	}
	if len(r.Topics) > 0 {
		line += " --topic " + textutil.ShellQuote(strings.Join(r.Topics, ","))
	}
	if r.DefaultOnly {
		line += " --default-only"
	}
	if r.IgnoreFile {
		line += " --ignore-file"
	}
	return line
}

func (r Request) selects(b kafka.Broker) bool {
	return kafka.ObserverList{IDs: r.Brokers, Racks: r.Racks}.Contains(b)
}

// scopes returns the distinct topics in order, or only [kafka.ClusterDefault] if there are none.
func scopes(topics []string) []string {
	if len(topics) == 0 {
		return []string{kafka.ClusterDefault}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// governs reports whether a list that is stored for scope applies to the topic.
func governs(s *kafka.Snapshot, scope, topic string) bool {
	return scope == topic || scope == kafka.ClusterDefault && inherits(s, topic)
}

// inherits reports whether the topic follows the default list.
func inherits(s *kafka.Snapshot, topic string) bool {
	return topic != kafka.ClusterDefault && !s.Observers.Own(topic).List.Known
}

// overridesWhere returns the topics that have their own list, if it satisfies f.
func overridesWhere(s *kafka.Snapshot, f func(kafka.ObserverList) bool) []string {
	return filter(s.Observers.Overrides(), func(topic string) bool {
		own := s.Observers.Own(topic).List
		return own.Known && f(own.Value)
	})
}

// PlanPromotion plans the removal of brokers from observer lists. It returns an [errkind.Refused] error if a named
// broker is unknown or offline with replicas, or if other observers might be promoted too.
func PlanPromotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := checkRequest(s, r, s.Observers.Union()); err != nil {
		return Change{}, err
	}
	for _, b := range r.Brokers {
		if !s.Broker(b).Alive && hasReplicas(s, b, r.Topics) {
			return Change{}, refuse(
				"broker %d is not running; start it, or move its replicas to another broker with 'observer-patch reassign'", b)
		}
	}
	topics := scopes(r.Topics)
	if len(r.Topics) == 0 && !r.DefaultOnly {
		topics = append(topics, overridesWhere(s, func(kafka.ObserverList) bool { return true })...)
	}
	c := newChange()
	for _, topic := range topics {
		if !s.Observers.Of(topic).List.Known && !r.IgnoreFile {
			if ids := possibleFileObservers(s, topic, r.selects); len(ids) > 0 {
				return Change{}, refuse("no observer list is set, so %s may be listed in the brokers' observer.ids file, "+
					"which clients cannot read. Edit that file; or first replace it by naming all of its brokers in "+
					"'observer-patch demote --ignore-file'; or add --ignore-file to promote all of them", textutil.Brokers(ids))
			}
			c.note(fileApplies)
			continue
		}
		if err := c.unlist(s, topic, r); err != nil {
			return Change{}, refuse("%s. Start the offline brokers, or promote the whole rack with --rack", err)
		}
	}
	c.resolve(s, topics, r)
	if offline := s.BrokersWhere(func(b kafka.Broker) bool {
		return !b.Alive && slices.Contains(r.Racks, b.Rack)
	}); len(offline) > 0 {
		c.note("Not waiting for offline %s.", textutil.Brokers(offline))
	}
	return c, nil
}

// unlist removes the selected brokers from the topic's list. A rack that is only partly promoted is replaced by the IDs
// of its other brokers, which fails while any broker's rack is unknown.
func (c *Change) unlist(s *kafka.Snapshot, topic string, r Request) error {
	before := s.Observers.Of(topic).List.Value
	unknown := s.BrokersWhere(kafka.Broker.RackUnknown)
	ids := slices.Clone(before.IDs)
	racks := []string(nil)
	for _, rack := range without(before.Racks, r.Racks) {
		members := s.BrokersWhere(func(b kafka.Broker) bool { return b.Rack == rack })
		switch named := filter(members, func(b int32) bool { return slices.Contains(r.Brokers, b) }); {
		case len(named) == 0:
			racks = append(racks, rack)
		case len(unknown) > 0:
			return fmt.Errorf("broker %d is an observer through rack %q, whose other brokers cannot be listed instead: "+
				"the cluster does not report the rack of offline %s", named[0], rack, textutil.Brokers(unknown))
		default:
			ids = append(ids, members...)
			c.note("Rack %s is no longer listed: brokers that join it will not be observers.", rack)
		}
	}
	ids = slices.DeleteFunc(ids, func(b int32) bool { return r.selects(s.Broker(b)) })
	if kept := filter(ids, func(b int32) bool { return s.Broker(b).RackUnknown() }); len(r.Racks) > 0 && len(kept) > 0 {
		c.note("Still listed, because the rack is unknown: offline %s.", textutil.Brokers(kept))
	}
	after := kafka.NewObserverList(ids, racks)
	c.store(s, topic, after)
	c.addUndo(s, topic, "demote",
		Request{Brokers: without(before.IDs, after.IDs), Racks: without(before.Racks, after.Racks)})
	return nil
}

// PlanDemotion plans the addition of brokers to observer lists. It returns an [errkind.Refused] error if a broker, a
// rack or the configuration is unknown, if only observers would remain online, or if a first list might promote
// observers of the observer.ids file.
func PlanDemotion(s *kafka.Snapshot, r Request) (Change, error) {
	if err := checkRequest(s, r, kafka.ObserverList{}); err != nil {
		return Change{}, err
	}
	if len(r.Racks) > 0 && s.Observers.ZooKeeper {
		return Change{}, refuse("listing a rack requires KRaft; name its brokers instead, including any offline ones: '%s'",
			Request{Brokers: s.BrokersWhere(r.selects)}.Command("demote"))
	}
	c := newChange()
	c.demotion = true
	for _, topic := range scopes(r.Topics) {
		if err := c.list(s, topic, r); err != nil {
			return Change{}, err
		}
	}
	if exempt := overridesWhere(s, func(l kafka.ObserverList) bool {
		return slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return r.selects(b) && !l.Contains(b) })
	}); len(r.Topics) == 0 && len(exempt) > 0 {
		c.note("Topics with their own list change only with --topic: %s.", textutil.JoinFirst(exempt))
	}
	c.resolve(s, scopes(r.Topics), r)
	for _, e := range c.Edits {
		if !c.After.Of(e.Topic).List.Value.Equal(e.After) {
			return Change{}, refuse("%q cannot be stored: rack names must not have commas, brackets or outer blanks; "+
				"name the brokers by id", e.After)
		}
	}
	return c, nil
}

// list adds the selected brokers to the topic's list. A new rack subsumes the IDs of its brokers.
func (c *Change) list(s *kafka.Snapshot, topic string, r Request) error {
	before := s.Observers.Of(topic).List
	if !before.Known && !r.IgnoreFile {
		if ids := possibleFileObservers(s, topic, func(b kafka.Broker) bool { return !r.selects(b) }); len(ids) > 0 {
			return refuse("the first observer list supersedes the brokers' observer.ids file, which clients cannot read, "+
				"and the ISRs suggest that it may list %s. Name all brokers of that file too, if there is one, "+
				"and add --ignore-file",
				textutil.Brokers(ids))
		}
	}
	newRacks := without(r.Racks, before.Value.Racks)
	ids := slices.Concat(before.Value.IDs, filter(r.Brokers, func(b int32) bool { return !before.Value.Contains(s.Broker(b)) }))
	ids = slices.DeleteFunc(ids, func(b int32) bool { return slices.Contains(newRacks, s.Broker(b).Rack) })
	after := kafka.NewObserverList(ids, slices.Concat(before.Value.Racks, newRacks))
	if !slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Alive && !after.Contains(b) }) {
		return refuse("no other broker is running that is not an observer")
	}
	undo := Request{Brokers: without(after.IDs, before.Value.IDs), Racks: newRacks}
	undo.DefaultOnly = topic == kafka.ClusterDefault && len(overridesWhere(s, func(l kafka.ObserverList) bool {
		return len(l.IDs)+len(l.Racks) > 0
	})) > 0
	c.store(s, topic, after)
	c.addUndo(s, topic, "promote", undo)
	c.addUndo(s, topic, "demote", Request{Brokers: filter(before.Value.IDs, func(b int32) bool {
		return !slices.Contains(after.IDs, b) || len(newRacks) > 0 && s.Broker(b).RackUnknown()
	})})
	return nil
}

// store records a new list for the topic. A topic whose effective list does not change keeps inheriting.
func (c *Change) store(s *kafka.Snapshot, topic string, list kafka.ObserverList) {
	before := s.Observers.Of(topic).List
	c.Edits = append(c.Edits, Edit{topic, before.Value, list})
	if before.Known && before.Value.Equal(list) {
		return
	}
	maps.Copy(c.Updates, s.Observers.ListUpdates(topic, list))
	if !before.Known {
		c.note("No observer list was set. The new one supersedes any observer.ids file on the brokers.")
	}
	if inherits(s, topic) {
		c.note("A topic with its own list no longer follows the cluster default.")
		const reset = "observer-patch reset --only list --topic "
		if i := slices.IndexFunc(c.Undo, func(line string) bool { return strings.HasPrefix(line, reset) }); i >= 0 {
			c.Undo[i] += "," + topic
		} else {
			c.Undo = append(c.Undo, reset+topic)
		}
	}
}

// addUndo records a command that reverts an edit of an existing list, unless it selects no brokers.
func (c *Change) addUndo(s *kafka.Snapshot, topic, verb string, r Request) {
	if inherits(s, topic) || len(r.Brokers)+len(r.Racks) == 0 {
		return
	}
	if topic != kafka.ClusterDefault {
		r.Topics = []string{topic}
	}
	c.Undo = append(c.Undo, r.Command(verb))
}

// PlanReset plans the deletion of the topics' overrides of the given settings and, if invalid is set, of all keys that
// brokers ignore.
func PlanReset(s *kafka.Snapshot, topics []string, settings []kafka.Setting, invalid bool) (Change, error) {
	if err := cmp.Or(CheckTopics(s, topics), CheckPatched(s)); err != nil {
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
	}
	for _, key := range slices.Sorted(maps.Keys(c.Updates)) {
		c.note("delete %q", key+"="+s.Observers.Configs[key])
	}
	if len(c.Updates) == 0 {
		c.note("nothing to delete")
	}
	c.resolve(s, nil, Request{})
	for _, topic := range topics {
		c.Edits = append(c.Edits, Edit{topic, s.Observers.Of(topic).List.Value, c.After.Of(topic).List.Value})
		if s.Observers.Of(topic).List.Known && !c.After.Of(topic).List.Known {
			c.note(fileApplies)
		}
	}
	return c, nil
}

// possibleFileObservers returns the brokers that satisfy f and behave like observers in the topics that scope governs:
// they are outside an ISR, or may be in it through automatic promotion.
func possibleFileObservers(s *kafka.Snapshot, scope string, f func(kafka.Broker) bool) []int32 {
	possible := map[int32]bool{}
	for t, p := range s.Partitions() {
		if len(p.ISR) == len(p.Replicas) || !governs(s, scope, t.Name) {
			continue
		}
		for _, b := range p.Replicas {
			if !slices.Contains(p.ISR, b) || s.Observers.Of(t.Name).Promotion != kafka.Manual {
				possible[b] = true
			}
		}
	}
	return s.BrokersWhere(func(b kafka.Broker) bool { return possible[b.ID] && f(b) })
}

// CheckTopics returns an error unless the observer configuration is readable, and can have overrides for the topics.
// Each topic must exist or have an override already.
func CheckTopics(s *kafka.Snapshot, topics []string) error {
	if s.Observers.Unknown {
		return refuse("the current list of observers cannot be read, and would be lost: %s", strings.Join(s.Missing, "; "))
	}
	if len(topics) > 0 && s.Observers.ZooKeeper {
		return refuse("overrides per topic require KRaft; omit --topic to address all topics")
	}
	for _, topic := range without(topics, s.Observers.Overrides()) {
		if s.Topic(topic) == nil {
			return errkind.Invalid.Wrap(&kafka.NoTopicError{Topic: topic})
		}
	}
	return nil
}

// checkRequest validates the topics, and refuses brokers and racks that are neither in the cluster nor in extra.
func checkRequest(s *kafka.Snapshot, r Request, extra kafka.ObserverList) error {
	if err := CheckTopics(s, r.Topics); err != nil {
		return err
	}
	ids := s.BrokersWhere(func(kafka.Broker) bool { return true })
	if missing := without(r.Brokers, slices.Concat(ids, extra.IDs)); len(missing) > 0 {
		return refuse("there is no broker %d; the cluster has %s", missing[0], textutil.JoinIDs(ids))
	}
	if missing := without(r.Racks, slices.Concat(s.Racks(), extra.Racks)); len(missing) > 0 {
		return refuse("no broker is known to be in rack %q; the cluster reports %s", missing[0],
			cmp.Or(textutil.JoinAnd(s.Racks()), "no racks"))
	}
	return nil
}

// hasReplicas reports whether the broker hosts any of the topics, or any topic at all if none is given.
func hasReplicas(s *kafka.Snapshot, broker int32, topics []string) bool {
	for t, p := range s.Partitions() {
		if slices.Contains(p.Replicas, broker) && (len(topics) == 0 || slices.Contains(topics, t.Name)) {
			return true
		}
	}
	return false
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

func without[T comparable](all, drop []T) []T {
	return filter(all, func(v T) bool { return !slices.Contains(drop, v) })
}
