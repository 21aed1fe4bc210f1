package watch

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// pendingTimeout is how long to wait for a request with an unknown outcome to appear in the cluster's configuration.
const pendingTimeout = 15 * time.Second

type verb string

const (
	promote verb = "promote"
	demote  verb = "demote"
	protect verb = "protect"
)

// action is one atomic change to the cluster's observer settings.
type action struct {
	Verb   verb   `json:"verb"`
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
	// Updates and Previous contain each changed list or promotion policy, after and before the action.
	Updates  kafka.ConfigUpdates `json:"updates"`
	Previous kafka.ConfigUpdates `json:"previous"`
	// UncleanTopics is [operate.Change.UncleanTopics].
	UncleanTopics []string `json:"uncleanTopics,omitempty"`
	// Reverts is the index in state.Promotions of the promotion that a demotion reverts.
	Reverts int `json:"reverts,omitempty"`
}

func (a action) attrs() []any {
	attrs := []any{"broker", a.Broker, "reason", a.Reason, "config", a.Updates, "previous", a.Previous}
	if len(a.UncleanTopics) > 0 {
		attrs = append(attrs, "uncleanTopics", a.UncleanTopics)
	}
	return attrs
}

// event is a record of the audit log.
type event struct {
	name string
	action
	// topics and moves are set instead of action in events about protecting new topics.
	topics []string
	moves  []operate.Move
}

func (e event) attrs() []any {
	switch {
	case e.Verb != "":
		return e.action.attrs()
	case e.Reason != "":
		return []any{"topics", e.topics, "reason", e.Reason}
	case len(e.moves) > 0:
		return []any{"topics", e.topics, "moves", e.moves}
	}
	return []any{"topics", e.topics}
}

const (
	eventFailed   = "failed"
	eventReleased = "released"
)

// state is what a watcher remembers across restarts. Its methods return modified copies.
type state struct {
	Cluster string `json:"cluster"`
	// Racks maps each broker to its last known rack. Before Kafka 4.0, the cluster omits the racks of offline brokers.
	Racks map[int32]string `json:"racks"`
	// Promotions are those that the watcher made and may revert, oldest first.
	Promotions []action `json:"promotions"`
	// Pending is the action that was submitted at PendingSince, until its outcome is known.
	Pending      *action   `json:"pending,omitempty"`
	PendingSince time.Time `json:"pendingSince,omitzero"`
	// Unconfirmed lists the last action on each broker, from when it is stored until the ISRs have changed.
	Unconfirmed []action `json:"unconfirmed,omitempty"`
	// LastAction maps each broker to the time of its last promotion or demotion, which starts [Options.Cooldown].
	LastAction map[int32]time.Time `json:"lastAction"`
	// Overridden lists the brokers whose promotion an operator changed. They are left alone until the incident ends, or
	// until another one begins with the loss of a broker that is not in Offline.
	Overridden []int32 `json:"overridden"`
	Offline    []int32 `json:"offline,omitempty"`
}

// revertsUnknownPromotion reports whether the pending action is a demotion whose index is out of range.
func (st state) revertsUnknownPromotion() bool {
	if st.Pending == nil || st.Pending.Verb == promote {
		return false
	}
	return st.Pending.Reverts < 0 || st.Pending.Reverts >= len(st.Promotions)
}

func (st state) begin(a action, now time.Time) state {
	st.Pending = &a
	st.PendingSince = now
	return st
}

// complete records that the pending action is now in the cluster's configuration.
func (st state) complete(now time.Time) state {
	a := *st.Pending
	st.Pending, st.PendingSince = nil, time.Time{}

	st.Promotions = slices.Clone(st.Promotions)
	if a.Verb == promote {
		st.Promotions = append(st.Promotions, a)
	} else {
		st.Promotions = slices.Delete(st.Promotions, a.Reverts, a.Reverts+1)
	}
	st.Unconfirmed = append(withoutBroker(st.Unconfirmed, a.Broker), a)

	last := map[int32]time.Time{}
	maps.Copy(last, st.LastAction)
	last[a.Broker] = now
	st.LastAction = last
	return st
}

func withoutBroker(actions []action, broker int32) []action {
	return slices.DeleteFunc(slices.Clone(actions), func(a action) bool { return a.Broker == broker })
}

// reconcile resolves the pending action, follows the changes that operators have made, and confirms the actions that
// have taken effect. It fails if the state belongs to another cluster.
func (st state) reconcile(s *kafka.Snapshot, now time.Time) (_ state, events []event, err error) {
	if st.Cluster != "" && st.Cluster != s.ClusterID {
		return st, nil, fmt.Errorf("the state directory belongs to cluster %s, but this is %s; use one per cluster",
			st.Cluster, s.ClusterID)
	}

	st.Cluster = s.ClusterID
	st.Racks = map[int32]string{}
	for _, b := range s.Brokers {
		st.Racks[b.ID] = b.Rack
	}
	if configUnsettled(s) != nil {
		return st, nil, nil
	}

	offline := s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive })
	if !lo.Every(st.Offline, offline) {
		st.Overridden = nil
	}
	st.Offline = offline

	switch {
	case st.Pending == nil:
	case s.Observers.Reflects(st.Pending.Updates):
		st = st.complete(now)
	case s.NoController || now.Sub(st.PendingSince) < pendingTimeout: // a new controller may still commit the request
		return st, nil, nil
	default:
		a := *st.Pending
		st.Pending = nil
		a.Reason = "the configuration does not reflect the request"
		events = append(events, event{name: eventFailed, action: a})
		if !s.Observers.Reflects(a.Previous) { // somebody else has changed the list
			st.Overridden = append(slices.Clip(st.Overridden), a.Broker)
		}
	}

	st, released := st.release(s)
	st, confirmed := st.confirm(s)
	return st, slices.Concat(events, released, confirmed), nil
}

// release drops the promotions that somebody else has changed, so that the watcher no longer reverts them. To find
// them, it undoes the promotions on a copy of the configuration, newest first.
func (st state) release(s *kafka.Snapshot) (_ state, events []event) {
	config := s.Observers
	for i, a := range slices.Backward(st.Promotions) {
		isInEffect := config.Reflects(a.Updates)
		if isInEffect && !isAdopted(s, a) {
			config = config.With(a.Previous)
			continue
		}
		st.Promotions = slices.Delete(slices.Clone(st.Promotions), i, i+1)
		st.Unconfirmed = withoutBroker(st.Unconfirmed, a.Broker)
		a.Reason = "the policy is no longer marked as temporary"
		if !isInEffect {
			st.Overridden = append(slices.Clip(st.Overridden), a.Broker)
			a.Reason = "somebody else has changed the observer list"
		}
		events = append(events, event{name: eventReleased, action: a})
	}
	st.Overridden = slices.DeleteFunc(slices.Clone(st.Overridden), func(b int32) bool { return !inIncident(s, b) })
	return st, events
}

// isAdopted reports whether an operator has also asked for a policy that the promotion has turned on.
func isAdopted(s *kafka.Snapshot, promotion action) bool {
	others := lo.Without(lo.Keys(promotion.Updates), operate.TemporaryPolicies(s)...)
	return slices.ContainsFunc(others, func(key string) bool { return kafka.SettingOf(key) == kafka.SettingPromotion })
}

// confirm returns the events "promoted" and "demoted" for the actions that have changed the ISRs.
func (st state) confirm(s *kafka.Snapshot) (_ state, events []event) {
	confirmed, rest := lo.FilterReject(st.Unconfirmed, func(a action, _ int) bool {
		if a.Verb == promote {
			return hasJoined(s, a)
		}
		return hasLeft(s, a.Broker)
	})
	for _, a := range confirmed {
		st.Unconfirmed = rest
		events = append(events, event{name: string(a.Verb) + "d", action: a})
	}
	return st, events
}

// hasJoined reports whether a promoted broker is in an ISR that excluded it before, and no writes still wait for it.
func hasJoined(s *kafka.Snapshot, promotion action) (joined bool) {
	before := s.Observers.With(promotion.Previous)
	for p := range health.Partitions(s) {
		if p.State() == health.BelowMinISR && isKeptOut(p, promotion.Broker) {
			return false
		}
		if !joined && p.HasLeader() && p.InISR(promotion.Broker) {
			earlier := p.Under(before)
			joined = earlier.IsObserver(promotion.Broker) && !earlier.AutoPromotes()
		}
	}
	return joined
}

// isKeptOut reports whether the broker has a replica that should join the ISR now.
func isKeptOut(p health.Partition, broker int32) bool {
	isAdmitted := !p.IsObserver(broker) || p.AutoPromotes() && p.State() == health.BelowMinISR
	return slices.Contains(p.Replicas, broker) && isAdmitted && p.Replica(broker).Condition == health.CaughtUp
}

// hasLeft reports whether an observer has left all ISRs that do not need it.
func hasLeft(s *kafka.Snapshot, broker int32) bool {
	for p := range health.Partitions(s) {
		if p.IsSurplus(broker) {
			return false
		}
	}
	return true
}
