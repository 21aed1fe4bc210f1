package operate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// This file says which brokers and topics a promotion or a demotion applies to.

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

// CheckRequest validates the request's topics. It refuses brokers and racks that are neither in the cluster nor on the
// given observer list.
func CheckRequest(s *kafka.Snapshot, r Request, extra kafka.ObserverList) error {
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
