package watch

import (
	"fmt"
	"maps"
	"slices"
	"time"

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

// action is one atomic change to the observer lists.
type action struct {
	Verb   verb   `json:"verb"`
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
	// Updates and Previous contain the broker IDs and racks of each changed list, after and before the action.
	Updates  kafka.ConfigUpdates `json:"updates"`
	Previous kafka.ConfigUpdates `json:"previous"`
	// Reverts is the index in state.Promotions of the promotion that a demotion reverts.
	Reverts int `json:"reverts,omitempty"`
}

func (a action) attrs() []any {
	return []any{"broker", a.Broker, "reason", a.Reason, "config", a.Updates, "previous", a.Previous}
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
	eventFailed       = "failed"
	eventReleased     = "released"
	eventRedistribute = "redistribute"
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
	// LastAction maps each broker to the time of its last promotion or demotion, which starts [Options.Cooldown].
	LastAction map[int32]time.Time `json:"lastAction"`
	// Overridden lists the brokers whose promotion an operator changed. They are left alone until the incident ends.
	Overridden []int32 `json:"overridden"`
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

// complete records that the pending action took effect.
func (st state) complete(now time.Time) (state, event) {
	a := *st.Pending
	st.Pending = nil
	st.PendingSince = time.Time{}
	st.Promotions = slices.Clone(st.Promotions)
	if a.Verb == promote {
		st.Promotions = append(st.Promotions, a)
	} else {
		st.Promotions = slices.Delete(st.Promotions, a.Reverts, a.Reverts+1)
	}

	last := map[int32]time.Time{}
	maps.Copy(last, st.LastAction)
	last[a.Broker] = now
	st.LastAction = last
	return st, event{name: string(a.Verb) + "d", action: a}
}

// reconcile resolves the pending action, and drops the promotions that someone else has changed. It fails if the state
// belongs to another cluster.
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

	s = st.ignoringStaleFiles(s)
	switch {
	case st.Pending == nil:
	case s.Observers.Reflects(st.Pending.Updates):
		var completed event
		st, completed = st.complete(now)
		events = append(events, completed)
	case s.NoController || now.Sub(st.PendingSince) < pendingTimeout: // a new controller may still commit the request
		return st, nil, nil
	default:
		a := *st.Pending
		st.Pending = nil
		a.Reason = "the configuration does not reflect the request"
		events = append(events, event{name: eventFailed, action: a})
		if !s.Observers.Reflects(a.Previous) && !s.Observers.FilesDiffer() { // somebody else has changed the list
			st.Overridden = append(slices.Clip(st.Overridden), a.Broker)
		}
	}

	// Undo the promotions on a copy of the configuration, newest first. If the copy does not match a promotion, somebody
	// else has changed that list, and the watcher will no longer revert that promotion.
	config := s.Observers
	for i, a := range slices.Backward(st.Promotions) {
		if config.Reflects(a.Updates) {
			config = config.With(a.Previous)
			continue
		}
		st.Promotions = slices.Delete(slices.Clone(st.Promotions), i, i+1)
		st.Overridden = append(slices.Clip(st.Overridden), a.Broker)
		a.Reason = "somebody else has changed the observer list"
		events = append(events, event{name: eventReleased, action: a})
	}
	st.Overridden = slices.DeleteFunc(slices.Clone(st.Overridden), func(b int32) bool { return !inIncident(s, b) })
	return st, events, nil
}
