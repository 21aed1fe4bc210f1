package watch

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// pendingTimeout is how long to wait for a request with an unknown outcome to appear in the cluster's configuration.
const pendingTimeout = 15 * time.Second

type verb string

const (
	promote verb = "promote"
	demote  verb = "demote"
	protect verb = "protect"
)

// policies maps scopes to their values of observer.promotion. A scope is a topic name or [kafka.ClusterDefault]. An
// empty value means that the scope has none.
type policies map[string]kafka.Policy

func storedPolicies(s *kafka.Snapshot) policies {
	stored := policies{}
	for _, scope := range append(s.Observers.Overrides(), kafka.ClusterDefault) {
		if policy := s.Observers.Own(scope).Promotion; policy != "" {
			stored[scope] = policy
		}
	}
	return stored
}

// updates returns the changes to the cluster's configuration that store the policies.
func (p policies) updates() kafka.ConfigUpdates {
	updates := kafka.ConfigUpdates{}
	for scope, policy := range p {
		key := kafka.SettingPromotion.Key(scope)
		updates[key] = nil
		if policy != "" {
			updates[key] = new(string(policy))
		}
	}
	return updates
}

// only returns the policies of the given scopes.
func (p policies) only(scopes []string) policies {
	return lo.PickBy(p, func(scope string, _ kafka.Policy) bool { return slices.Contains(scopes, scope) })
}

// without returns the policies of all other scopes.
func (p policies) without(scopes []string) policies { return p.only(lo.Without(lo.Keys(p), scopes...)) }

// action is one atomic change of promotion policies. A promotion turns them on, and a demotion restores them.
type action struct {
	Verb verb `json:"verb"`
	// Observers lists the brokers that a promotion is for.
	Observers []int32 `json:"observers,omitempty"`
	Reason    string  `json:"reason"`
	// Policies and Previous contain the changed policies, after and before the action.
	Policies policies `json:"policies"`
	Previous policies `json:"previous"`
}

func (a action) attrs() (attrs []any) {
	if len(a.Observers) > 0 {
		attrs = []any{"observers", a.Observers}
	}
	attrs = append(attrs, "reason", a.Reason)
	if len(a.Policies) > 0 {
		attrs = append(attrs, "config", a.Policies.updates(), "previous", a.Previous.updates())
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
	eventPromoted = "promoted"
	eventDemoted  = "demoted"
	eventFailed   = "failed"
	eventReleased = "released"
)

// state is what a watcher remembers across restarts. Its methods return modified copies.
type state struct {
	Cluster string `json:"cluster"`
	// Racks maps each broker to its last known rack. Before Kafka 4.0, the cluster omits the racks of offline brokers.
	Racks map[int32]string `json:"racks"`
	// Pending is the action that was submitted at PendingSince, until its outcome is known.
	Pending      *action   `json:"pending,omitempty"`
	PendingSince time.Time `json:"pendingSince,omitzero"`
	// Replaced has the earlier value of each policy that the watcher has turned on, and is going to restore.
	Replaced policies `json:"replaced,omitempty"`
	// PromotedAt is the time of the last promotion, which starts [Options.Cooldown].
	PromotedAt time.Time `json:"promotedAt,omitzero"`
	// Joined lists the observers that are in an ISR because of these policies.
	Joined []int32 `json:"joined,omitempty"`
	// Overridden lists the scopes in which an operator has turned promotion off while one of the watcher's was in effect.
	// They are left alone until the incident ends, or until another one begins with the loss of a further broker.
	Overridden []string `json:"overridden,omitempty"`
	// Policies and Offline are the policies and the offline brokers of the last scan.
	Policies policies `json:"policies,omitempty"`
	Offline  []int32  `json:"offline,omitempty"`
}

// promotedPartitions iterates over the partitions that observers may join because of the watcher's promotion.
func (st state) promotedPartitions(s *kafka.Snapshot) iter.Seq[health.Partition] {
	return func(yield func(health.Partition) bool) {
		if len(st.Replaced) == 0 {
			return
		}
		for p := range health.Partitions(s) {
			if lo.HasKey(st.Replaced, scopeOf(p)) && followsPolicy(p) && !yield(p) {
				return
			}
		}
	}
}

func (st state) begin(a action, now time.Time) state {
	st.Pending = &a
	st.PendingSince = now
	return st
}

// reconcile resolves the pending action, follows the changes that operators have made, and notices the observers that
// have joined an ISR. It fails if the state belongs to another cluster.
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

	wasPromoting := st.Pending != nil || len(st.Replaced) > 0
	if st.Pending != nil {
		mayStillApply := now.Sub(st.PendingSince) < pendingTimeout
		if mayStillApply && !s.Observers.Reflects(st.Pending.Policies.updates()) {
			return st, nil, nil
		}
		st, events = st.resolve(s, now)
	}

	st, released := st.release(s)
	st = st.trackOverrides(s, wasPromoting)
	st, joined := st.trackJoins(s)
	return st, slices.Concat(events, released, joined), nil
}

// resolve records the outcome of the pending action.
func (st state) resolve(s *kafka.Snapshot, now time.Time) (_ state, events []event) {
	a := *st.Pending
	st.Pending, st.PendingSince = nil, time.Time{}
	if a.Verb == promote {
		// The note shows what is left of the promotion, even if an operator has changed a part of it since.
		st.Replaced = lo.Assign(st.Replaced, a.Previous.only(operate.TemporaryPolicies(s)))
		st.PromotedAt = now
	}
	if !s.Observers.Reflects(a.Policies.updates()) {
		a.Reason = "the configuration does not reflect the request"
		return st, []event{{name: eventFailed, action: a}}
	}

	st.Policies = lo.Assign(st.Policies, a.Policies)
	if a.Verb == demote {
		st.Replaced = st.Replaced.without(lo.Keys(a.Policies))
		events = []event{{name: eventDemoted, action: a}}
	}
	return st, events
}

// release gives up the policies that somebody else has set, whatever the value, so that the watcher does not restore
// them.
func (st state) release(s *kafka.Snapshot) (state, []event) {
	released := st.Replaced.without(operate.TemporaryPolicies(s))
	if len(released) == 0 {
		return st, nil
	}

	st.Replaced = st.Replaced.without(lo.Keys(released))
	a := action{Verb: promote, Reason: "somebody else has set the policy", Policies: policies{}, Previous: released}
	for scope := range released {
		a.Policies[scope] = s.Observers.Own(scope).Promotion
	}
	return st, []event{{name: eventReleased, action: a}}
}

// trackOverrides updates st.Overridden. wasPromoting tells whether a promotion was pending or in effect before s.
func (st state) trackOverrides(s *kafka.Snapshot, wasPromoting bool) state {
	stored := storedPolicies(s)
	offline := s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive })
	turnedOff := lo.Filter(lo.Keys(st.Policies, stored), func(scope string, _ int) bool {
		return wasPromoting && stored[scope] != st.Policies[scope] && s.Observers.Of(scope).Promotion == kafka.Manual
	})
	candidates := lo.Union(st.Overridden, turnedOff)
	isSameIncident := lo.Every(st.Offline, offline)

	st.Policies, st.Offline, st.Overridden = stored, offline, nil
	for _, scope := range candidates {
		if isSameIncident && inIncident(s, scope) {
			st.Overridden = append(st.Overridden, scope)
		}
	}
	return st
}

// inIncident reports whether a partition in the scope may need an observer.
func inIncident(s *kafka.Snapshot, scope string) bool {
	for p := range health.Partitions(s) {
		if appliesTo(p)(scope) && followsPolicy(p) && lacksFullReplicas(p) {
			return true
		}
	}
	return false
}

// trackJoins updates st.Joined, and returns an event for the observers that are new in it. While a policy is on,
// observers can join without a further action.
func (st state) trackJoins(s *kafka.Snapshot) (state, []event) {
	var joined []int32
	partitions := 0
	for p := range st.promotedPartitions(s) {
		observers := lo.Filter(p.ISR, func(b int32, _ int) bool { return p.TreatsAsObserver(b) })
		joined = append(joined, observers...)
		if !lo.Every(st.Joined, observers) {
			partitions++
		}
	}
	joined = slices.Compact(slices.Sorted(slices.Values(joined)))

	a := action{Verb: promote, Observers: lo.Without(joined, st.Joined...)}
	st.Joined = joined
	if len(a.Observers) == 0 {
		return st, nil
	}
	a.Reason = textutil.Count(partitions, "partition") + " had too few full replicas in sync"
	return st, []event{{name: eventPromoted, action: a}}
}
